#include "daemon/messaging/groups/groups.h"

#include <algorithm>
#include <utility>

#include "api/names.h"

namespace hearsay::host {
namespace {

std::string count_of_jobs(std::uint64_t count) {
    return std::to_string(count) + (count == 1 ? " job" : " jobs");
}

ApiError no_role_for(const std::string& group) {
    return {"no_role",
            "an ACL restricts " + group_key(group) +
                " to other roles, so this host cannot join the group: see `hearsay network rules`"};
}

}  // namespace

// ---- joining and leaving ------------------------------------------------------------------------

std::optional<ApiError> QueueGroups::refuse_request(const WorkRequest& request,
                                                    const Program& client) const {
    const std::string& name = request.group;
    if (const WorkerConnection* const worker = worker_of(client);
        worker != nullptr && worker->group() != name)
        return ApiError{"bad_request", "this connection works in the group " + worker->group() +
                                           ": use one connection for each group"};
    if (!may_join(node_.keeping(), node_.identity().id, name)) return no_role_for(name);
    const auto known = groups_.find(name);
    if (known == groups_.end() && !has_room_for(client))
        return ApiError{"too_many_groups",
                        "this host is already in " + std::to_string(groups_.size()) +
                            " groups, and this user may add none; leave one with `hearsay groups "
                            "--leave NAME`"};
    if (known != groups_.end() &&
        known->second.patterns().size() + request.topics.size() > kPatternsMax)
        return ApiError{"too_many_topics", "a group has at most 1024 patterns on one host"};
    return std::nullopt;
}

bool QueueGroups::has_room_for(const Program& client) const {
    const bool is_restricted = !client.may(ApiRight::crowd, "");
    // Who has joined a group is not stored. An allow list still says whose it can have been.
    const auto is_own = [&](const auto& entry) {
        const auto user = users_.find(entry.first);
        if (user != users_.end()) return user->second == client.user();
        return is_restricted && client.may(ApiRight::answer, group_key(entry.first));
    };
    const auto own = static_cast<std::size_t>(std::ranges::count_if(groups_, is_own));
    if (is_restricted && own >= kRestrictedMax) return false;
    const std::size_t reserved = kReserved + (client.is_service("") ? kShare : 0);
    return groups_.size() < kCountMax + (own < kShare ? reserved : 0);
}

std::optional<ApiError> QueueGroups::join(const WorkRequest& request) {
    const std::string& name = request.group;
    const Rosters rosters = read_rosters(node_);
    const Duration since = std::min(request.since.value_or(Duration{}), kJobTimeMax);
    WallTime began = now().wall;
    if (!rosters.by_group.contains(name))
        began.ms -=
            std::min(began.ms, static_cast<std::uint64_t>(since / std::chrono::milliseconds(1)));
    LocalGroup& group = groups_.try_emplace(name, node_, name, began, left_, now()).first->second;
    group.reader().note_catching_up(others_known_at_ + kCatchUpTime, now());
    group.add_patterns(request.topics, now());
    group.follow(rosters, others_known_at_, now());
    are_rosters_stale_ = true;
    // Without a network the group waits for one, as a subscriber does.
    const auto refusal = group.announce(now());
    if (!refusal || *refusal == refusals::kNoNetwork) return std::nullopt;
    groups_.erase(name);
    return error_of(*refusal);
}

std::optional<ApiError> QueueGroups::subscribe(const WorkRequest& request, Program& client) {
    const std::string& name = request.group;
    const bool is_new = !groups_.contains(name);
    TopicPatterns topics =
        worker_of(client) == nullptr ? TopicPatterns() : worker_of(client)->topics;
    auto error = refuse_request(request, client);
    if (!error) error = add_patterns(topics, request.topics);
    if (!error && is_new) error = join(request);
    if (error) return error;

    users_.try_emplace(name, client.user());
    LocalGroup& group = groups_.at(name);
    WorkerConnection& worker =
        workers_.try_emplace(&client, client, name, group.reader()).first->second;
    worker.topics = std::move(topics);
    worker.options = {request.limit.value_or(worker.options.limit),
                      request.timeout.value_or(worker.options.timeout),
                      request.attempts.value_or(worker.options.attempts)};
    worker.is_unsaved = group.add_patterns(request.topics, now()) || is_new;
    enter(worker);
    if (worker.is_unsaved) feed_.note_patterns_changed();
    return std::nullopt;
}

void QueueGroups::when_saved(const Program& client, OnSaved on_saved) {
    WorkerConnection& worker = workers_.at(&client);
    confirmations().add([this, &worker, alive = worker.lifetime(),
                         on_saved = std::move(on_saved)](const std::string& problem) {
        on_saved(problem);
        if (alive.expired()) return;
        worker.is_unsaved = false;
        enter(worker);
    });
}

void QueueGroups::enter(WorkerConnection& worker) {
    const auto on_withheld = [this, group = worker.group(), user = worker.program().user()](
                                 const std::string& topic) { note_withheld(group, user, topic); };
    if (!has_left_) worker.enter(groups_.at(worker.group()).group().workers(), on_withheld);
    is_changed_ = true;
}

void QueueGroups::note_withheld(const std::string& group, uid_t user, const std::string& topic) {
    if (withheld_.contains(group)) return;
    withheld_[group] = "the worker of uid " + std::to_string(user) +
                       " may not read what is sealed on " + topic +
                       ": name its user in `read` of an [[api.topic]] or [[api.account]] table";
    if (warn) warn("group " + group + ": a sealed job waits, and " + withheld_[group]);
}

std::string QueueGroups::why_withheld(const std::string& group) const {
    const auto found = withheld_.find(group);
    return found == withheld_.end() ? "" : found->second;
}

void QueueGroups::unsubscribe(const std::optional<std::vector<std::string>>& patterns,
                              const Program& client) {
    WorkerConnection& worker = workers_.at(&client);
    if (!patterns) worker.topics.clear();
    for (const std::string& pattern : patterns.value_or(std::vector<std::string>()))
        worker.topics.remove(pattern);
    enter(worker);
}

// Jobs that wait stay in the stores, so the group's other hosts still do them.
std::optional<ApiError> QueueGroups::leave_group(const std::string& name, std::string& warning) {
    const auto found = groups_.find(name);
    if (found == groups_.end())
        return ApiError{"no_such_group", "this host is not in the group " + name};
    if (std::ranges::any_of(workers_, [&](const auto& one) { return one.second.group() == name; }))
        return ApiError{"group_in_use",
                        "the group " + name + " has workers on this host; stop them first"};
    if (const std::uint64_t count = found->second.count_jobs_of_its_own(); count > 0)
        warning =
            "group " + name + ": " + count_of_jobs(count) +
            " may never be done: the group has no other host, or they were addressed to this one";
    if (!warning.empty() && warn) warn(warning);
    found->second.leave(false, now());
    erase(name);
    return std::nullopt;
}

void QueueGroups::erase(const std::string& name) {
    node_.unset_value(group_key(name));
    // The sum of all revisions must not fall.
    revision_ += groups_.at(name).group().jobs().revision() + 1;
    groups_.erase(name);
    users_.erase(name);
    withheld_.erase(name);
    ++left_;
    feed_.note_patterns_changed();
}

void QueueGroups::stop_listening(const Program& client) {
    const auto found = workers_.find(&client);
    if (found == workers_.end()) return;
    found->second.topics.clear();
    enter(found->second);
}

void QueueGroups::remove(const Program& client) {
    const auto found = workers_.find(&client);
    if (found == workers_.end()) return;
    groups_.at(found->second.group()).group().workers().remove(found->second, now());
    workers_.erase(found);
    is_changed_ = true;
}

void QueueGroups::remove_if_drained(const Program& client) {
    const auto found = workers_.find(&client);
    if (found != workers_.end() && found->second.topics.empty() &&
        !groups_.at(found->second.group()).group().workers().holds_jobs(found->second))
        remove(client);
}

const WorkerConnection* QueueGroups::worker_of(const Program& client) const {
    const auto found = workers_.find(&client);
    return found == workers_.end() ? nullptr : &found->second;
}

bool QueueGroups::is_barred(const Program& client) const {
    const WorkerConnection* const worker = worker_of(client);
    return worker != nullptr && !worker->topics.empty() &&
           !may_join(node_.keeping(), node_.identity().id, worker->group());
}

// ---- what workers say about their jobs ----------------------------------------------------------

template <typename Act>
bool QueueGroups::act_on_job(const Program& client, const Act& act) {
    WorkerConnection& worker = workers_.at(&client);
    is_changed_ = true;
    return act(groups_.at(worker.group()).group().workers(), worker);
}

bool QueueGroups::confirm(const JobId& job, const Program& client) {
    return act_on_job(
        client, [&](Workers& all, WorkerPort& worker) { return all.confirm(worker, job, now()); });
}

bool QueueGroups::extend(const JobId& job, const Program& client) {
    return act_on_job(
        client, [&](Workers& all, WorkerPort& worker) { return all.extend(worker, job, now()); });
}

bool QueueGroups::release(const JobId& job, Duration delay, bool has_failed,
                          const Program& client) {
    return act_on_job(client, [&](Workers& all, WorkerPort& worker) {
        return all.release(worker, job, delay, has_failed, now());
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
    found->second.handle_update(delivery, now());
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
        if (event.kind == decided || event.kind == admitted || event.kind == overruled)
            local.note_decision();
        if (event.kind == value_changed && event.name == group_key(name))
            local.handle_value_of(event.member, now());
        if (event.kind == messages_missed) local.group().note_loss(event.member);
    }
    are_rosters_stale_ = is_changed_ = true;
}

void QueueGroups::handle_reload() {
    withheld_.clear();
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
    const bool expects_others = !rosters.is_alone || !node_.config().discovery.seeds.empty() ||
                                std::ranges::any_of(node_.remembered_hosts(),
                                                    [self = node_.identity().id](const auto& host) {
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
        const gossip::Gap gap = group.serve(may_read(), now());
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
void QueueGroups::tell_gap(const std::string& name, LocalGroup& group, gossip::Gap gap) {
    if (gap) group.untold_gap = {gap.reason, group.untold_gap.missed + gap.missed};
    if (!group.untold_gap || group.group().workers().count() == 0) return;
    gap = std::exchange(group.untold_gap, {});
    for (auto& [client, worker] : workers_) {
        if (worker.group() != name || worker.is_unsaved) continue;
        if (gap.reason == gossip::ReplayGap::never_came)
            worker.program().add_loss(gap.missed);
        else
            worker.program().add_gap(gap.reason, gap.missed);
        worker.program().wake();
    }
}

void QueueGroups::report_losses(const std::string& name, LocalGroup& group) {
    JobTable& jobs = group.group().jobs();
    if (!jobs.failed.empty()) on_report(name, "job_failed", std::exchange(jobs.failed, {}));
    if (!jobs.expired.empty()) on_report(name, "job_expired", std::exchange(jobs.expired, {}));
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

// ---- over a restart -----------------------------------------------------------------------------

std::optional<Instant> QueueGroups::save_due() const {
    if (!confirmations().empty()) return Instant{};
    if (revision() != saved_revision_) return save_from_;
    return has_saved_ ? std::optional(save_from_ + kSavePauseMax) : std::nullopt;
}

Bytes QueueGroups::begin_saving() {
    Bytes content;
    ByteWriter writer(content);
    for (const auto& [name, group] : groups_) {
        writer.u8(static_cast<std::uint8_t>(name.size()));
        writer.bytes(bytes_of(name));
        group.save(writer);
    }
    saved_revision_ = revision();
    save_from_ = now().monotonic + kSavePauseMin +
                 std::chrono::seconds(content.size() / kSavedBytesPerSecond);
    has_saved_ = !content.empty();
    confirmations().begin_saving();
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
