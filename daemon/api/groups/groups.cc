#include "daemon/api/groups/groups.h"

#include <algorithm>
#include <utility>

#include "api/names.h"
#include "daemon/api/subscriptions/subscriber.h"

namespace hearsay::host {
namespace {

constexpr Duration kJobTimeMax = std::chrono::milliseconds(gossip::KeptMessage::kLifetimeMsMax);

ApiError bad_request(std::string message) { return {"bad_request", std::move(message)}; }

std::string count_of_jobs(std::uint64_t count) {
    return std::to_string(count) + (count == 1 ? " job" : " jobs");
}

ApiError no_role_for(const std::string& group) {
    return {"no_role",
            "an ACL restricts " + group_key(group) +
                " to other roles, so this host cannot join the group: see `hearsay network rules`"};
}

std::optional<ApiError> refuse_options(const ApiRequest& request) {
    if (!NamedReaders::is_valid_name(*request.group))
        return ApiError{"bad_name", "the name of a group has 1 to 64 letters, digits and . _ - @"};
    if (request.topics->empty()) return ApiError{"bad_topic", "a topic pattern is needed"};
    if (request.name || request.keep || request.ordered || request.since_id)
        return bad_request(
            R"("group" does not go with "name", "keep", "ordered" or an id as "since")");
    if (request.since && *request.since < Duration::zero())
        return bad_request(R"("since" must not be negative)");
    if (request.limit && (*request.limit == 0 || *request.limit > QueueGroups::kLimitMax))
        return bad_request(R"("limit" is from 1 to 8192 jobs)");
    if (request.timeout && (*request.timeout <= Duration::zero() || *request.timeout > kJobTimeMax))
        return bad_request(R"("timeout" is more than 0 seconds and at most 30 days)");
    if (request.attempts == 0) return bad_request(R"("attempts" is at least 1)");
    return std::nullopt;
}

}  // namespace

// ---- joining and leaving ------------------------------------------------------------------------

std::optional<ApiError> QueueGroups::refuse_request(const ApiRequest& request,
                                                    const Output& client) const {
    const std::string& name = *request.group;
    if (auto error = refuse_options(request)) return error;
    if (const WorkerConnection* const worker = worker_of(client);
        worker != nullptr && worker->group() != name)
        return bad_request("this connection works in the group " + worker->group() +
                           ": use one connection for each group");
    if (auto why = client.caller().refuse(request, ApiRight::answer, group_key(name)))
        return ApiError{"forbidden", std::move(*why)};
    if (!may_join(node_.keeping(), node_.status().id, name)) return no_role_for(name);
    const auto known = groups_.find(name);
    if (known == groups_.end() && groups_.size() >= kCountMax)
        return ApiError{
            "too_many_groups",
            "this host is already in 64 groups; leave one with `hearsay groups --leave NAME`"};
    if (known != groups_.end() &&
        known->second.patterns().size() + request.topics->size() > kPatternsMax)
        return ApiError{"too_many_topics", "a group has at most 1024 patterns on one host"};
    return std::nullopt;
}

std::optional<ApiError> QueueGroups::join(const ApiRequest& request) {
    const std::string& name = *request.group;
    const Rosters rosters = read_rosters(node_);
    const Duration since = std::min(request.since.value_or(Duration{}), kJobTimeMax);
    WallTime began = now().wall;
    if (!rosters.by_group.contains(name))
        began.ms -=
            std::min(began.ms, static_cast<std::uint64_t>(since / std::chrono::milliseconds(1)));
    LocalGroup& group = groups_.try_emplace(name, node_, name, began, left_, now()).first->second;
    group.reader().note_catching_up(others_known_at_ + kCatchUpTime, now());
    group.add_patterns(*request.topics, now());
    group.follow(rosters, others_known_at_, now());
    are_rosters_stale_ = true;
    // Without a network the group waits for one, as a subscriber does.
    const auto refusal = group.announce(now());
    if (!refusal || *refusal == refusals::kNoNetwork) return std::nullopt;
    groups_.erase(name);
    return error_of(*refusal);
}

void QueueGroups::subscribe(const ApiRequest& request, Output& client) {
    const std::string& name = *request.group;
    const bool is_new = !groups_.contains(name);
    TopicPatterns topics =
        worker_of(client) == nullptr ? TopicPatterns() : worker_of(client)->topics;
    auto error = refuse_request(request, client);
    if (!error) error = add_patterns(topics, *request.topics);
    if (!error && is_new) error = join(request);
    if (error) return client.reply_error(request, *error);

    LocalGroup& group = groups_.at(name);
    WorkerConnection& worker =
        workers_.try_emplace(&client, feed_, client, name, group.reader()).first->second;
    worker.topics = std::move(topics);
    worker.options = {request.limit.value_or(worker.options.limit),
                      request.timeout.value_or(worker.options.timeout),
                      request.attempts.value_or(worker.options.attempts)};
    worker.is_unsaved = group.add_patterns(*request.topics, now()) || is_new;
    enter(worker);
    std::string line = subscribed_reply(request, feed_, client);
    if (!worker.is_unsaved) return client.reply(line);
    feed_.note_patterns_changed();
    awaiting_disk_.add([this, &worker, alive = client.lifetime(), send = client.defer(),
                        line = std::move(line)](const std::string& problem) mutable {
        if (alive.expired()) return;
        if (!problem.empty()) add_warning(line, unsaved_error(problem).message);
        send(line);
        worker.is_unsaved = false;
        enter(worker);
    });
}

void QueueGroups::enter(WorkerConnection& worker) {
    if (!has_left_) worker.enter(groups_.at(worker.group()).group().workers());
    is_changed_ = true;
}

void QueueGroups::unsubscribe(const ApiRequest& request, Output& client) {
    WorkerConnection& worker = workers_.at(&client);
    if (!request.topics) worker.topics.clear();
    for (const std::string& pattern : request.topics.value_or(std::vector<std::string>()))
        worker.topics.remove(pattern);
    enter(worker);
    client.flush_batch();  // no job may follow the reply
    client.reply_result(request);
}

// Jobs that wait stay in the stores, so the group's other hosts still do them.
void QueueGroups::leave_group(const ApiRequest& request, Output& client) {
    const std::string& name = *request.group;
    const auto found = groups_.find(name);
    if (found == groups_.end())
        return client.reply_error(request,
                                  {"no_such_group", "this host is not in the group " + name});
    if (std::ranges::any_of(workers_, [&](const auto& one) { return one.second.group() == name; }))
        return client.reply_error(
            request,
            {"group_in_use", "the group " + name + " has workers on this host; stop them first"});
    std::string warning;
    if (const std::uint64_t count = found->second.count_jobs_of_its_own(); count > 0)
        warning =
            "group " + name + ": " + count_of_jobs(count) +
            " may never be done: the group has no other host, or they were addressed to this one";
    if (!warning.empty() && warn) warn(warning);
    found->second.leave(false, now());
    erase(name);
    const auto send = client.defer();
    awaiting_disk_.add([id = request.id, send, warning](const std::string& problem) {
        std::string line;
        problem.empty() ? append_ok(line, id) : append_error(line, id, unsaved_error(problem));
        if (problem.empty() && !warning.empty()) add_warning(line, warning);
        send(line);
    });
}

void QueueGroups::erase(const std::string& name) {
    node_.unset_value(group_key(name));
    // The sum of all revisions must not fall.
    revision_ += groups_.at(name).group().jobs().revision() + 1;
    groups_.erase(name);
    ++left_;
    feed_.note_patterns_changed();
}

void QueueGroups::stop_listening(const Output& client) {
    const auto found = workers_.find(&client);
    if (found == workers_.end()) return;
    found->second.topics.clear();
    enter(found->second);
}

void QueueGroups::remove(const Output& client) {
    const auto found = workers_.find(&client);
    if (found == workers_.end()) return;
    groups_.at(found->second.group()).group().workers().remove(found->second, now());
    workers_.erase(found);
    is_changed_ = true;
}

void QueueGroups::remove_if_drained(const Output& client) {
    const auto found = workers_.find(&client);
    if (found != workers_.end() && found->second.topics.empty() &&
        !groups_.at(found->second.group()).group().workers().holds_jobs(found->second))
        remove(client);
}

const WorkerConnection* QueueGroups::worker_of(const Output& client) const {
    const auto found = workers_.find(&client);
    return found == workers_.end() ? nullptr : &found->second;
}

bool QueueGroups::is_barred(const Output& client) const {
    const WorkerConnection* const worker = worker_of(client);
    return worker != nullptr && !worker->topics.empty() &&
           !may_join(node_.keeping(), node_.status().id, worker->group());
}

// ---- what workers say about their jobs ----------------------------------------------------------

// The request takes effect on all its jobs that are valid, even if the reply is an error.
template <typename Act>
void QueueGroups::for_each_job(const ApiRequest& request, Output& client, const Act& act) {
    const auto found = workers_.find(&client);
    if (found == workers_.end())
        return client.reply_error(
            request, bad_request(R"(this is no worker: send `subscribe` with a "group" first)"));
    if (request.message.has_value() == request.messages.has_value() ||
        (request.messages && request.messages->size() > kIdsMax))
        return client.reply_error(
            request, bad_request(std::string(request.op->name) +
                                 R"( needs "message", or "messages" with at most 1024 ids)"));
    Workers& workers = groups_.at(found->second.group()).group().workers();
    const Now at = now();
    const std::string* unknown = nullptr;
    for (const std::string& text :
         request.messages ? std::span(*request.messages) : std::span(&*request.message, 1)) {
        const auto id = message_id_from(text);
        if ((!id || !act(workers, found->second, *id, at)) && unknown == nullptr) unknown = &text;
    }
    is_changed_ = true;
    if (unknown == nullptr) return client.reply_result(request);
    client.reply_error(request,
                       {"no_such_message", "this worker does not hold the job " + *unknown +
                                               "; its time to confirm may be over"});
}

void QueueGroups::confirm(const ApiRequest& request, Output& client) {
    for_each_job(request, client, std::mem_fn(&Workers::confirm));
}

void QueueGroups::extend(const ApiRequest& request, Output& client) {
    for_each_job(request, client, std::mem_fn(&Workers::extend));
}

void QueueGroups::release(const ApiRequest& request, Output& client) {
    const Duration delay = request.delay.value_or(Duration{});
    if (delay < Duration::zero() || delay > kJobTimeMax)
        return client.reply_error(request, bad_request(R"("delay" is from 0 seconds to 30 days)"));
    for_each_job(request, client, [&](Workers& workers, WorkerPort& port, const JobId& id, Now at) {
        return workers.release(port, id, delay, request.failed, at);
    });
}

std::vector<api::Group> QueueGroups::list(bool only_own) {
    if (only_own && groups_.empty()) return {};
    Rosters rosters = read_rosters(node_);
    for (const auto& [name, group] : groups_)
        rosters.by_group[name].topics.insert(group.patterns().begin(), group.patterns().end());
    std::vector<api::Group> listed;
    for (const auto& [name, roster] : rosters.by_group) {
        const auto own = groups_.find(name);
        if (only_own && own == groups_.end()) continue;
        api::Group& group = listed.emplace_back();
        group.name = name;
        group.topics.assign(roster.topics.begin(), roster.topics.end());
        for (const GroupMember& member : roster.members) {
            if (!member.is_alive) continue;
            // This host's value may lag behind a worker that has just come or gone.
            const bool is_here = member.host == rosters.self && own != groups_.end();
            const std::uint64_t workers =
                is_here ? own->second.group().workers().count() : member.workers;
            group.hosts.push_back(
                {crypto::to_text(member.host), names_.of(member.host).label, workers});
            group.workers += workers;
        }
        std::ranges::sort(group.hosts, {}, &api::GroupHost::label);
        if (own != groups_.end()) own->second.describe(group, now().wall);
    }
    return listed;
}

// ---- what the node says -------------------------------------------------------------------------

bool QueueGroups::take(const gossip::Delivery& delivery) {
    if (!delivery.topic.starts_with(api::kGroupPrefix)) return false;
    const auto found = groups_.find(std::string(delivery.topic.substr(api::kGroupPrefix.size())));
    if (found == groups_.end()) return true;
    found->second.group().handle_update(delivery.payload, now());
    is_changed_ = true;
    return true;
}

void QueueGroups::handle_event(const gossip::Event& event) {
    using enum gossip::EventKind;
    if (event.kind == link_up && links_.empty()) others_known_at_ = now().monotonic + kLearnTime;
    if (event.kind == link_up) links_.insert(event.member);
    if (event.kind == link_lost) links_.erase(event.member);
    if (event.kind == link_lost || event.kind == member_suspected) return;
    if (event.kind == value_changed && !event.name.starts_with(api::kGroupPrefix)) return;
    for (auto& [name, local] : groups_) {
        if (event.kind == withdrawn) local.group().jobs().cancel(event.id, now());
        if (event.kind == messages_missed) local.group().note_loss(event.member);
    }
    are_rosters_stale_ = is_changed_ = true;
}

void QueueGroups::handle_reload() {
    for (auto& [client, worker] : workers_) enter(worker);
}

void QueueGroups::forget_unused() {
    std::vector<std::string> unused;
    for (auto& [name, group] : groups_) {
        std::set<std::string> in_use;
        bool has_connection = false;
        for (const auto& [client, worker] : workers_) {
            if (worker.group() != name) continue;
            has_connection = true;
            for (std::string& pattern : worker.topics.texts()) in_use.insert(std::move(pattern));
        }
        if (group.keep_patterns(in_use, now().wall)) ++revision_;
        if (!has_connection && group.patterns().empty()) unused.push_back(name);
    }
    for (const std::string& name : unused) erase(name);
    // A restart of another host and a change of network are not always events.
    are_rosters_stale_ = is_changed_ = true;
}

void QueueGroups::add_patterns_to(std::set<std::string>& patterns) const {
    for (const auto& [name, group] : groups_)
        patterns.insert(group.patterns().begin(), group.patterns().end());
}

// ---- one turn -----------------------------------------------------------------------------------

// A first link brings old jobs, and only a moment later the news that others have done them.
bool QueueGroups::may_read() const {
    return links_.empty() || has_left_ || now().monotonic >= others_known_at_;
}

bool QueueGroups::has_work() const {
    if (groups_.empty()) return false;
    return is_changed_ ||
           std::ranges::any_of(workers_,
                               [](const auto& entry) {
                                   return !entry.second.had_room && entry.second.has_room();
                               }) ||
           std::ranges::any_of(groups_, [may_read = may_read()](const auto& entry) {
               return entry.second.has_work(may_read);
           });
}

void QueueGroups::follow_rosters() {
    const Rosters rosters = read_rosters(node_);
    const bool expects_others =
        !rosters.is_alone || !node_.config().discovery.seeds.empty() ||
        std::ranges::any_of(node_.remembered_hosts(), [self = node_.status().id](const auto& host) {
            return host.member.id != self;
        });
    for (auto& [name, group] : groups_)
        group.follow(rosters, expects_others ? std::optional(others_known_at_) : std::nullopt,
                     now());
}

void QueueGroups::serve() {
    if (groups_.empty()) return;
    is_changed_ = false;
    if (std::exchange(are_rosters_stale_, false) && !has_left_) follow_rosters();
    for (auto& [name, group] : groups_) {
        tell_gap(name, group, {});
        if (const Instant until = others_known_at_ + kCatchUpTime; now().monotonic < until)
            group.reader().note_catching_up(until, now());
        const JobReader::Gap gap = group.serve(may_read(), now());
        if (gap.reason == gossip::ReplayGap::dropped && warn)
            warn("group " + name +
                 ": messages left the store before they were read, and some may have been jobs");
        tell_gap(name, group, gap);
        report_losses(name, group);
    }
    for (auto& [client, worker] : workers_) worker.had_room = worker.has_room();
}

std::optional<Instant> QueueGroups::next_deadline() const {
    std::optional<Instant> next;
    if (!groups_.empty() && !may_read()) next = others_known_at_;
    for (const auto& [name, group] : groups_)
        if (const auto due = group.next_deadline()) next = next ? std::min(*next, *due) : *due;
    return next;
}

void QueueGroups::leave() {
    has_left_ = is_changed_ = true;
    for (auto& [name, group] : groups_) group.leave(true, now());
}

// A gap waits for the next worker if there is none.
void QueueGroups::tell_gap(const std::string& name, LocalGroup& group, JobReader::Gap gap) {
    if (gap.reason != gossip::ReplayGap::none)
        group.untold_gap = {gap.reason, group.untold_gap.missed + gap.missed};
    if (group.untold_gap.reason == gossip::ReplayGap::none || group.group().workers().count() == 0)
        return;
    gap = std::exchange(group.untold_gap, {});
    for (auto& [client, worker] : workers_) {
        if (worker.group() != name || worker.is_unsaved) continue;
        if (gap.reason == gossip::ReplayGap::never_came)
            worker.output().add_loss(gap.missed);
        else
            worker.output().add_gap(gap.reason, gap.missed);
        worker.output().wake();
    }
}

void QueueGroups::report_losses(const std::string& name, LocalGroup& group) {
    JobTable& jobs = group.group().jobs();
    report(name, "job_failed", std::exchange(jobs.failed, {}));
    report(name, "job_expired", std::exchange(jobs.expired, {}));
    const auto tell = [&](std::uint64_t count, gossip::ReplayGap reason, const char* what) {
        if (count == 0) return;
        if (warn) warn("group " + name + ": " + count_of_jobs(count) + " " + what);
        tell_gap(name, group, {reason, count});
    };
    tell(group.take_dropped(now().monotonic), gossip::ReplayGap::dropped,
         "did not fit into this host's memory, and can only be done elsewhere; see limits.store");
    tell(std::exchange(jobs.forgotten, 0), gossip::ReplayGap::restarted,
         "expired while this daemon was stopped, and may not have been done");
}

void QueueGroups::report(const std::string& group, std::string_view kind,
                         std::vector<JobTable::Lost> jobs) {
    if (jobs.empty()) return;
    for (std::size_t i = 0; i < std::min(jobs.size(), kReportsMax + 1) && on_report; ++i) {
        std::string line;
        JsonWriter json(line);
        json.begin_object().key("event").text(kind).key("at").time(now().wall);
        // Programs expect these keys of every event.
        json.key("member").null().key("name").text("").key("label").text("");
        json.key("by").null().key("by_label").text("").key("address").null();
        json.key("group").text(group).key("message").text(message_id_text(jobs[i].id));
        if (i == kReportsMax && jobs.size() > i + 1)
            json.key("count").number(std::uint64_t{jobs.size() - i});
        json.key("text").text(jobs[i].topic).end_object();
        on_report(group, line + '\n');
    }
    if (!warn) return;
    const JobTable::Lost& first = jobs.front();
    warn("group " + group + ": the job " + message_id_text(first.id) +
         (first.topic.empty() ? "" : " on " + first.topic) +
         (kind == "job_failed" ? " was given up after its last attempt"
                               : " expired before it was done") +
         (jobs.size() > 1 ? ", and " + std::to_string(jobs.size() - 1) + " more" : ""));
}

// ---- over a restart -----------------------------------------------------------------------------

Bytes QueueGroups::encode() const {
    Bytes content;
    ByteWriter writer(content);
    for (const auto& [name, group] : groups_) {
        writer.u8(static_cast<std::uint8_t>(name.size()));
        writer.bytes(bytes_of(name));
        group.save(writer);
    }
    return content;
}

bool QueueGroups::decode(ByteView content) {
    for (ByteReader reader(content); !reader.at_end();) {
        const std::string name(text_of(reader.bytes(reader.u8())));
        LocalGroup& group =
            groups_.try_emplace(name, node_, name, now().wall, left_, now()).first->second;
        if (NamedReaders::is_valid_name(name) && group.restore(reader, now())) continue;
        groups_.clear();
        return false;
    }
    // The file says that the daemon has stopped, which must not stand if it crashes.
    if (!groups_.empty()) ++revision_;
    return true;
}

std::uint64_t QueueGroups::revision() const {
    std::uint64_t sum = revision_;
    for (const auto& [name, group] : groups_) sum += group.group().jobs().revision();
    return sum;
}

}  // namespace hearsay::host
