#include "daemon/api/programs/drain.h"

#include <algorithm>

#include "api/json/reader.h"
#include "daemon/api/answers/tags.h"
#include "daemon/messaging/hosts/draining.h"
#include "daemon/messaging/hosts/labels.h"

namespace hearsay::host {
namespace {

std::string counted(std::uint64_t count, const std::string& noun) {
    return std::to_string(count) + ' ' + noun + (count == 1 ? "" : "s");
}

api::DrainWait successor_wait(const std::string& task) {
    return {"successor", "another host that can " + task, true};
}

}  // namespace

std::optional<ApiError> HostDrain::set(bool is_on) {
    Tags tags = node_.tags();
    Tags persistent = node_.persistent_tags();
    const Tags& configured = node_.config().node.tags;
    if (is_on) {
        asked_at_ = now_().monotonic;
        const api::Texts tag{std::string(api::kDrainingTag) + "=true"};
        auto error = set_tags(tags, tag);
        if (!error) error = persist_tags(persistent, configured, tag);
        if (error) return ApiError{error->code, "draining takes a tag: " + error->message};
    } else if (has_draining_tag(configured)) {
        return ApiError{"bad_tag", "remove " + std::string(api::kDrainingTag) +
                                       " from node.tags in the configuration"};
    } else {
        for (Tags* const list : {&tags, &persistent})
            std::erase_if(*list,
                          [](const config::Tag& tag) { return tag.key == api::kDrainingTag; });
    }
    const auto refusal = node_.set_tags(std::move(tags), std::move(persistent));
    return refusal ? std::optional(error_of(*refusal)) : std::nullopt;
}

bool HostDrain::has_tag_changed() const {
    return has_draining_tag(node_.tags()) != since_.has_value();
}

void HostDrain::follow_tag() {
    if (!has_tag_changed()) return;
    since_ = since_ ? std::nullopt : std::optional(now_().monotonic);
    messaging_.set_draining(since_.has_value());
}

std::optional<api::Drain> HostDrain::describe(const Caller& caller) {
    if (!has_draining_tag(node_.tags())) return std::nullopt;
    const gossip::Snapshot snapshot = node_.snapshot();
    Waits waits;
    if (!since_ || now_().monotonic < *since_ + kQuietFor ||
        is_catching_up(node_.sync().overall()) || !has_heard_from_others(snapshot))
        waits.push_back({"sync", "the other hosts to learn that this one is draining"});
    add_requests(waits);
    add_jobs(waits);
    add_queues(snapshot, waits);
    add_duties(snapshot, waits);
    add_messages(snapshot, waits);
    if (caller.is_restricted())
        for (api::DrainWait& wait : waits) wait.text.clear();
    return api::Drain{std::move(waits)};
}

// A host that has just died or been cut off is still listed as alive, and would pass for a
// successor. Within seconds a silent link is dropped, and a suspicion is settled.
bool HostDrain::has_heard_from_others(const gossip::Snapshot& snapshot) const {
    const Duration asked_ago = now_().monotonic - std::max(asked_at_, since_.value_or(asked_at_));
    const auto is_heard = [&](const gossip::LinkSnapshot& link) { return link.idle <= asked_ago; };
    return std::ranges::all_of(snapshot.links, is_heard) &&
           std::ranges::count(snapshot.members, gossip::MemberState::suspect,
                              &gossip::MemberSnapshot::state) == 0;
}

// Requests for all hosts keep coming, so only those from before the drain count. Those of runs do
// not count at all, as the drain may itself be a run.
void HostDrain::add_requests(Waits& waits) const {
    const Instant now = now_().monotonic;
    const Instant known_at = since_.value_or(now) + kQuietFor;
    Questions& questions = messaging_.questions();
    std::uint64_t open = 0;
    const Instant last = questions.answering().last_for_one();
    bool are_coming = last > known_at && now < last + kQuietFor;
    questions.answering().for_each_open(
        [&](const Program&, const IncomingQuestion& question, Instant came) {
            if (question.until <= now || api::is_service_topic(question.topic)) return;
            open += came <= known_at ? 1 : 0;
            are_coming |= came > known_at && question.is_for_one;
        });
    if (open > 0) waits.push_back({"requests", "the replies to " + counted(open, "request")});
    const auto [only_here, failing] = questions.patterns_without_successor();
    if (!only_here.empty()) waits.push_back(successor_wait("answer " + some_of(only_here)));
    if (!failing.empty())
        waits.push_back(successor_wait("answer " + some_of(failing) +
                                       ", as the responders of the other hosts are failing"));
    if (only_here.empty() && failing.empty() && are_coming)
        waits.push_back(successor_wait("take the requests that still come here"));
}

// Workers without a successor keep getting jobs, so only those from before the drain count.
void HostDrain::add_jobs(Waits& waits) {
    const Instant began = since_.value_or(now_().monotonic);
    QueueGroups& groups = messaging_.groups();
    for (const auto& [group, open] : messaging_.workers().jobs_by_group()) {
        const bool goes_on = !group.is_queue && !groups.has_successor(group.name);
        if (open.count > 0 && (!goes_on || open.since.value_or(began) <= began))
            waits.push_back(
                {"jobs", counted(open.count, "running job") + " of the " + group.text()});
        if (goes_on) waits.push_back(successor_wait("work in the " + group.text()));
    }
    // They live in memory for a limited time, so this ends by itself.
    if (const std::string lone = groups.warn_of_leaving(); !lone.empty())
        waits.push_back({"successor", "the jobs of " + lone, true});
}

// Without another holder the backlog is out of reach. And only this one knows which jobs were done
// while the others were away, so those would run again.
void HostDrain::add_queues(const gossip::Snapshot& snapshot, Waits& waits) {
    const auto is_successor = [&](const api::QueueHolder& holder) {
        return holder.state == "ok" &&
               std::ranges::any_of(snapshot.members, [&](const gossip::MemberSnapshot& host) {
                   return can_take_over(host) && crypto::to_text(host.id) == holder.id;
               });
    };
    const std::string self = crypto::to_text(snapshot.self);
    for (const api::Queue& queue : messaging_.queues().list().queues) {
        if (queue.only_here > 0)
            waits.push_back({"only_here", "another host to store " +
                                              counted(queue.only_here, "job") + " of the queue " +
                                              queue.name});
        else if (std::ranges::count(queue.holders, self, &api::QueueHolder::id) > 0 &&
                 std::ranges::none_of(queue.holders, is_successor))
            waits.push_back(successor_wait("hold the queue " + queue.name));
    }
}

// docs/reference/API.md, "Services and duties", has these values. `hold` gives way by itself.
void HostDrain::add_duties(const gossip::Snapshot& snapshot, Waits& waits) const {
    const std::vector<const gossip::Value*> values = node_.values();
    for (const gossip::Value* const own : values) {
        if (own->host != snapshot.self || !own->is_held || !own->key.starts_with(api::kDutyPrefix))
            continue;
        const std::string rest = own->key.substr(api::kDutyPrefix.size());
        const std::string duty = "the duty " + rest.substr(0, rest.find('/'));
        const auto is_candidate = [&](const gossip::Value* other) {
            if (other->key != own->key || !other->is_held) return false;
            const auto host =
                std::ranges::find(snapshot.members, other->host, &gossip::MemberSnapshot::id);
            return host != snapshot.members.end() && can_take_over(*host);
        };
        if (rest.ends_with("/running"))
            waits.push_back({"duty", "the run of " + duty + " to end"});
        else if (number_at(own->text, "term") > 0)
            waits.push_back(std::ranges::any_of(values, is_candidate)
                                ? api::DrainWait{"duty", duty + " to be handed over"}
                                : successor_wait("hold " + duty));
    }
}

// Neighbours get a durable message at once. Those of a host that was cut off are compared first.
void HostDrain::add_messages(const gossip::Snapshot& snapshot, Waits& waits) const {
    std::uint64_t unsent = 0;
    for (const gossip::WaitingSnapshot::Topic& topic : snapshot.waiting.topics)
        unsent += topic.messages;
    if (snapshot.waiting.reason && unsent > 0)
        waits.push_back({"only_here", counted(unsent, "published message") + " to be sent"});
    if (snapshot.kept.own_messages > 0 && snapshot.links.empty())
        waits.push_back({"only_here", "another host to store " +
                                          counted(snapshot.kept.own_messages, "durable message")});
}

}  // namespace hearsay::host
