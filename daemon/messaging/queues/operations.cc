// What programs and operators ask of the queues.
#include <algorithm>

#include "config/text/glob.h"
#include "daemon/messaging/queues/job_batch.h"
#include "daemon/messaging/queues/queues.h"

namespace hearsay::host {
namespace {

ApiError no_such_queue(const std::string& name) {
    return {"no_such_queue", "there is no queue " + name + ": see `hearsay queue list`"};
}

bool covers_pattern(const api::QueueRecord& record, const std::string& pattern) {
    return std::ranges::any_of(record.topics, [&](const auto& topic) {
        return config::glob_covers(topic.first, pattern);
    });
}

// A new pattern counts from `since_ms` on.
std::optional<ApiError> add_topics(api::QueueRecord& record, const api::Texts& topics,
                                   std::uint64_t since_ms) {
    TopicPatterns valid;
    if (auto error = add_patterns(valid, topics)) return error;
    for (const std::string& pattern : topics) {
        if (config::glob_covers(api::kOwnTopics, pattern))
            return ApiError{"bad_topic", "the topics under hearsay/ are never jobs of a queue"};
        if (!covers_pattern(record, pattern)) record.topics.emplace_back(pattern, since_ms);
    }
    std::sort(record.topics.begin(), record.topics.end());
    if (record.topics.empty()) return ApiError{"bad_topic", "a topic pattern is needed"};
    if (api::to_json(record).size() > DurableQueues::kRecordSizeMax)
        return ApiError{"too_many_topics",
                        "the patterns of a queue take about 400 bytes at most: use a wildcard"};
    return std::nullopt;
}

std::optional<ApiError> name_holders(api::QueueRecord& record, const GroupName& queue,
                                     const std::vector<crypto::NodeId>& hosts,
                                     const Rosters& rosters) {
    api::Texts names;
    for (const crypto::NodeId& host : hosts) {
        const gossip::MemberSnapshot* const member = rosters.member(host);
        const std::string label = member == nullptr ? crypto::short_text(host) : member->name;
        if (member != nullptr && !member->is_gone() && !member->knows_queues)
            return ApiError{"bad_request", label + " has a hearsay before 0.4.0, without queues"};
        if (rosters.retired.contains(host) || !may_join(rosters.keeping, host, queue))
            return ApiError{"no_role", label + " is retired, or has no role for " + queue.key()};
        if (std::ranges::count(names, holder_name(host)) == 0) names.push_back(holder_name(host));
    }
    if (record.is_named == !names.empty() && (names.empty() || names == record.holders))
        return std::nullopt;
    ++record.choice;
    record.is_named = !names.empty();
    if (record.is_named) set_holders(record, std::move(names), rosters.snapshot.self);
    return std::nullopt;
}

}  // namespace

// ---- creating and deleting ----------------------------------------------------------------------

std::optional<ApiError> DurableQueues::refuse_change(const std::string& name,
                                                     const Rosters& rosters) const {
    if (network_.is_zero()) return error_of(refusals::kNoNetwork);
    if (has_stopped_) return error_of(refusals::kLeaving);
    if (rosters.keeping.own != gossip::Standing::in) return error_of(refusals::kNotIn);
    const GroupName queue{name, true};
    if (may_join(rosters.keeping, rosters.snapshot.self, queue)) return std::nullopt;
    return ApiError{"no_role", "an ACL restricts " + queue.key() +
                                   " to other roles: see `hearsay network rules`"};
}

std::optional<ApiError> DurableQueues::create(const QueueOrder& order) {
    const Rosters rosters = refresh();
    if (auto error = refuse_change(order.name, rosters)) return error;
    const auto known = entries_.find(order.name);
    api::QueueRecord record = known == entries_.end() ? api::QueueRecord{} : known->second.record;
    std::uint64_t since_ms = now().wall.ms;
    if (!record.exists()) {
        if (living_.size() >= kCountMax)
            return ApiError{"too_many_queues", "a network has at most 64 queues: delete one first"};
        record.created = std::max(since_ms, record.deleted + 1);
        const Duration since = std::min(order.since.value_or(Duration{}), QueueGroups::kJobTimeMax);
        since_ms -=
            std::min(since_ms, static_cast<std::uint64_t>(since / std::chrono::milliseconds(1)));
    }
    const auto limits = std::pair(order.max_jobs.value_or(record.max_jobs),
                                  order.max_bytes.value_or(record.max_bytes));
    if (limits != std::pair(record.max_jobs, record.max_bytes)) ++record.limits_version;
    std::tie(record.max_jobs, record.max_bytes) = limits;
    auto error = add_topics(record, order.topics, since_ms);
    if (!error && order.holders)
        error = name_holders(record, {order.name, true}, *order.holders, rosters);
    if (error) return error;
    Entry& entry = entry_of(order.name);
    set_record(order.name, entry, record);
    entry.passes_on_from = now().monotonic;
    return std::nullopt;
}

std::optional<ApiError> DurableQueues::remove(const std::string& name) {
    const Rosters rosters = refresh();
    if (find(name) == nullptr) return no_such_queue(name);
    if (auto error = refuse_change(name, rosters)) return error;
    Entry& entry = entries_.at(name);
    api::Queue listed;
    entry.queue->describe(listed, rosters);
    if (listed.workers > 0)
        return ApiError{"queue_in_use", "the queue " + name + " has workers on " +
                                            listed.hosts.front().label + "; stop them first"};
    set_record(name, entry, {entry.record.created, entry.record.created});
    entry.passes_on_from = now().monotonic;
    entry.passes_on_until = now().monotonic + kDeletionShownFor;
    return std::nullopt;
}

bool DurableQueues::would_change(const WorkRequest& request) const {
    return find(request.group.name) == nullptr ||
           std::ranges::any_of(request.topics, [&](const std::string& pattern) {
               return !covers_pattern(entries_.at(request.group.name).record, pattern);
           });
}

std::optional<ApiError> DurableQueues::subscribe(const WorkRequest& request, Program& client) {
    if (has_stopped_) return error_of(refusals::kLeaving);
    const bool is_change = would_change(request);
    auto error = services_.dispatch.workers.refuse(request, client);
    if (!error && is_change) error = create({request.group.name, request.topics, request.since});
    if (error) return error;
    LocalQueue& queue = *entries_.at(request.group.name).queue;
    is_stale_ |= queue.seat() == nullptr;
    LocalQueue::Seat& seat = queue.join();
    services_.dispatch.workers.add(request, client, seat.member, seat.window, is_change);
    return std::nullopt;
}

// ---- publishing ---------------------------------------------------------------------------------

bool DurableQueues::takes(std::string_view topic) {
    if (has_changed_network()) follow_network();
    return std::ranges::any_of(
        living_, [&](const Entry* entry) { return jobs_since(entry->record, topic).has_value(); });
}

std::optional<ApiError> DurableQueues::refuse_job(std::string_view topic, std::size_t size,
                                                  std::uint64_t copies) const {
    for (const Entry* const entry : living_)
        if (jobs_since(entry->record, topic))
            if (auto error = entry->queue->refuse(size, copies)) return error;
    return std::nullopt;
}

void DurableQueues::expect_job(std::string_view topic, std::size_t size) {
    for (Entry* const entry : living_)
        if (jobs_since(entry->record, topic)) entry->queue->own_jobs().expect(size);
}

void DurableQueues::handle_accepted(const gossip::Event& accepted) {
    if (!accepted.batch.empty()) accepted_.push_back({accepted.id.uid, accepted.batch});
}

void DurableQueues::when_stored(const crypto::Uid& batch,
                                std::function<void(const StoredJobs&)> on_stored) {
    if (accepted_.empty() || accepted_.back().uid != batch) accepted_.push_back({batch, {}});
    accepted_.back().on_stored.push_back(std::move(on_stored));
}

void DurableQueues::store(Accepted accepted) {
    struct Progress {
        StoredJobs stored{{}, UINT64_MAX};
        std::size_t open = 1;  // the queues that have yet to answer, and this function
        std::vector<std::function<void(const StoredJobs&)>> on_stored;
    };
    const auto progress = std::make_shared<Progress>();
    progress->on_stored = std::move(accepted.on_stored);
    const auto note = [progress](const JobCopies& copies) {
        if (copies.count < progress->stored.copies) {
            progress->stored.copies = copies.count;
            progress->stored.problem = copies.problem;
        }
        if (--progress->open > 0) return;
        for (const auto& on_stored : progress->on_stored) on_stored(progress->stored);
    };
    const auto opened = services_.node.open_batch(std::move(accepted.batch), false);
    for (Entry* const entry : opened == nullptr ? std::vector<Entry*>() : living_) {
        auto batch = jobs_in(*opened, [&](const gossip::Delivery& message) {
            return jobs_since(entry->record, message.topic).has_value();
        });
        if (!batch) continue;
        ++progress->open;
        progress->stored.queues.push_back(entry->queue->name());
        progress->stored.has_company = entry->queue->has_company();
        entry->queue->own_jobs().add(std::move(*batch), !opened->letter.to.empty(), note,
                                     now().monotonic);
    }
    note(progress->open > 1 ? JobCopies{UINT64_MAX} : JobCopies{0, "the queue has been deleted"});
}

// ---- for operators ------------------------------------------------------------------------------

api::Queues DurableQueues::list() {
    api::Queues listed;
    const Rosters rosters = refresh();
    listed.is_retired = rosters.retired.contains(rosters.snapshot.self);
    for (const auto& [name, entry] : entries_)
        if (entry.queue) entry.queue->describe(listed.queues.emplace_back(), rosters);
    return listed;
}

std::optional<ApiError> DurableQueues::ask(const std::string& name, JobCommand command,
                                           JobCommands::OnResult on_result) {
    const Rosters rosters = refresh();
    if (find(name) == nullptr) return no_such_queue(name);
    if (command.verb != JobCommand::Verb::list)
        if (auto error = refuse_change(name, rosters)) return error;
    return entries_.at(name).queue->ask(std::move(command), std::move(on_result));
}

std::optional<ApiError> DurableQueues::retire(bool is_on, std::uint64_t& jobs) {
    const Rosters rosters = refresh();
    const bool is_retired = rosters.retired.contains(rosters.snapshot.self);
    if (!is_on && is_retired) services_.node.unset_value(api::kRetiredKey);
    if (!is_on) return std::nullopt;
    for (const Entry* const entry : living_) {
        const LocalQueue& queue = *entry->queue;
        const std::uint64_t left = queue.count_to_hand_over();
        jobs += left;
        if (queue.holders().has_self && entry->record.is_named)
            return ApiError{"no_holder", "this host is a named holder of the queue " +
                                             queue.name() +
                                             ": name others with `hearsay queue create`"};
        if (left > 0 && queue.holders().are_known && !queue.has_candidates(rosters))
            return ApiError{"no_holder", "no other living host can hold the queue " + queue.name()};
    }
    if (is_retired) return std::nullopt;
    const auto refusal = services_.node.set_value({api::kRetiredKey, "true", 0, false, true});
    return refusal ? std::optional(error_of(*refusal)) : std::nullopt;
}

std::string DurableQueues::warn_of_losing(const crypto::NodeId& host) {
    if (living_.empty()) return "";
    const bool is_self = host == services_.node.identity().id;
    std::string names;
    for (const api::Queue& queue : list().queues) {
        const auto is_it = [&](const auto& one) {
            return crypto::to_text(host).starts_with(one.id);
        };
        const auto is_offline = [](const auto& one) { return one.state == "offline"; };
        if (is_self ? queue.only_here > 0
                    : std::ranges::any_of(queue.holders, is_it) &&
                          std::ranges::all_of(queue.holders, is_offline))
            names += (names.empty() ? "" : ", ") + queue.name;
    }
    if (names.empty()) return "";
    if (!is_self) return "that host may have the only copy of jobs of the queue " + names;
    return "this host has the only copy of jobs of the queue " + names +
           "; they stay on its disk, and are done only if it joins that network again";
}

}  // namespace hearsay::host
