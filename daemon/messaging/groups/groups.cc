#include "daemon/messaging/groups/groups.h"

#include <algorithm>
#include <utility>

#include "api/names.h"
#include "base/deadline.h"
#include "config/text/glob.h"
#include "daemon/messaging/hosts/draining.h"

namespace hearsay::host {
namespace {

std::string count_of_jobs(std::uint64_t count) {
    return std::to_string(count) + (count == 1 ? " job" : " jobs");
}

}  // namespace

// ---- joining and leaving ------------------------------------------------------------------------

std::optional<ApiError> QueueGroups::refuse_request(const WorkRequest& request,
                                                    const Program& client) const {
    if (auto error = workers_.refuse(request, client)) return error;
    const auto known = groups_.find(request.group.name);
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
        return is_restricted && client.may(ApiRight::answer, GroupName{entry.first}.key());
    };
    const auto own = static_cast<std::size_t>(std::ranges::count_if(groups_, is_own));
    if (is_restricted && own >= kRestrictedMax) return false;
    const std::size_t reserved = kReserved + (client.is_service("") ? kShare : 0);
    return groups_.size() < kCountMax + (own < kShare ? reserved : 0);
}

std::optional<ApiError> QueueGroups::join(const WorkRequest& request, const Program& client) {
    const std::string& name = request.group.name;
    const Rosters rosters = rosters_.read({name});
    const Duration since = std::min(request.since.value_or(Duration{}), kJobTimeMax);
    LocalGroup& group =
        groups_.try_emplace(name, node_, name, dispatch_.budget, left_, now()).first->second;
    const bool is_known = rosters.by_group.contains(name);
    if (!is_known) group.look_for_predecessor(rosters.abandoned.contains(request.group.key()));
    const Roster& roster = rosters.of(request.group);
    for (const GroupMember& member : roster.members)
        if (member.is_alive && member.workers > 0 && member.host != node_.identity().id)
            group.reader().note_read_elsewhere(roster.topics_by_host.at(member.host), roster.began);
    group.begin(is_known ? Duration{} : since, roster.began, request.topics, client, now());
    group.follow(rosters, Others::awaited, now());
    are_rosters_stale_ = true;
    // Without a network the group waits for one, as a subscriber does.
    const auto refusal = group.announce(now());
    if (!refusal || *refusal == refusals::kNoNetwork) return std::nullopt;
    groups_.erase(name);
    return error_of(*refusal);
}

std::optional<ApiError> QueueGroups::subscribe(const WorkRequest& request, Program& client) {
    const std::string& name = request.group.name;
    const bool is_new = !groups_.contains(name);
    auto error = refuse_request(request, client);
    if (!error && is_new) error = join(request, client);
    if (error) return error;
    users_.try_emplace(name, client.user());

    LocalGroup& group = groups_.at(name);
    const bool is_unsaved = group.add_patterns(request.topics, client, now()) || is_new;
    workers_.add(request, client, group.member(), group.reader(), is_unsaved);
    if (is_unsaved) feed_.note_patterns_changed();
    return std::nullopt;
}

std::string QueueGroups::warn_of_leaving(const std::optional<std::string>& only) const {
    std::string warning;
    for (const auto& [name, group] : groups_) {
        const std::uint64_t count = only.value_or(name) == name ? group.count_jobs_of_its_own() : 0;
        if (count > 0)
            warning +=
                (warning.empty() ? "group " : ", group ") + name + ": " + count_of_jobs(count);
    }
    if (warning.empty()) return "";
    return warning +
           " may never be done: the group has no other host, or they were addressed to this one";
}

// Jobs that wait stay in the stores, so the group's other hosts still do them.
std::optional<ApiError> QueueGroups::leave_group(const std::string& name, std::string& warning) {
    const auto found = groups_.find(name);
    if (found == groups_.end())
        return ApiError{"no_such_group", "this host is not in the group " + name};
    if (!workers_.in(found->second.member()).empty())
        return ApiError{"group_in_use",
                        "the group " + name + " has workers on this host; stop them first"};
    warning = warn_of_leaving(name);
    if (!warning.empty()) workers_.warn(warning);
    found->second.member().leave(false, now());
    erase(name);
    return std::nullopt;
}

void QueueGroups::erase(const std::string& name) {
    groups_.at(name).unset_values();
    workers_.expel_all(groups_.at(name).member());
    // The sum of all revisions must not fall.
    revision_ += groups_.at(name).group().jobs().revision() + 1;
    groups_.erase(name);
    users_.erase(name);
    rests_until_.erase(name);
    with_new_values_.erase(name);
    with_successor_.erase(name);
    ++left_;
    feed_.note_patterns_changed();
}

std::vector<api::Group> QueueGroups::list(bool only_own) {
    if (only_own && groups_.empty()) return {};
    Rosters rosters = rosters_.read_all();
    for (const auto& [name, group] : groups_)
        rosters.by_group[name].topics.insert(group.patterns().begin(), group.patterns().end());
    std::vector<api::Group> listed;
    for (const auto& [name, roster] : rosters.by_group) {
        const auto own = groups_.find(name);
        if (only_own && own == groups_.end()) continue;
        api::Group& group = listed.emplace_back();
        group.name = name;
        group.topics.assign(roster.topics.begin(), roster.topics.end());
        const bool is_own = own != groups_.end();
        group.hosts = list_hosts(
            roster, rosters.snapshot.self,
            is_own ? std::optional(own->second.group().workers().count()) : std::nullopt, names_);
        for (const api::GroupHost& host : group.hosts) group.workers += host.workers;
        if (is_own)
            own->second.describe(group, now());
        else if (!roster.states.empty())
            fill_in_counts(group,
                           api::read_leniently<api::GroupState>(roster.states.begin()->second),
                           now().wall);
    }
    return listed;
}

// ---- what the node says -------------------------------------------------------------------------

bool QueueGroups::take(const gossip::Delivery& delivery) {
    if (!delivery.topic.starts_with(api::kGroupPrefix)) return false;
    const auto found = groups_.find(std::string(delivery.topic.substr(api::kGroupPrefix.size())));
    if (found == groups_.end()) return true;
    found->second.member().handle_update(delivery, now());
    is_changed_ = true;
    return true;
}

void QueueGroups::handle_event(const gossip::Event& event) {
    using enum gossip::EventKind;
    if (event.kind == sync_changed) follow_sync();
    if (event.kind == link_lost || event.kind == slow_link || event.kind == member_suspected)
        return;
    if (event.kind == value_changed &&
        (!event.name.starts_with(api::kGroupPrefix) || event.name.ends_with(api::kStateSuffix)))
        return;
    for (auto& [name, local] : groups_) {
        if (event.kind == withdrawn) local.group().jobs().cancel(event.id, now());
        if (event.kind == decided || event.kind == admitted || event.kind == overruled)
            local.note_decision();
        local.member().handle_event(event, now());
    }
    is_changed_ = true;
    if (event.kind != value_changed)
        are_rosters_stale_ = true;
    else if (const auto name = event.name.substr(api::kGroupPrefix.size()); groups_.contains(name))
        with_new_values_.insert(name);
}

void QueueGroups::handle_reload() {
    for (auto& [name, group] : groups_) group.handle_reload(now());
    is_changed_ = true;
}

void QueueGroups::forget_unused() {
    std::vector<std::string> unused;
    for (auto& [name, group] : groups_) {
        std::set<std::string> in_use;
        const auto workers = workers_.in(group.member());
        for (const WorkerConnection* const worker : workers)
            for (std::string& pattern : worker->topics.texts()) in_use.insert(std::move(pattern));
        if (group.keep_patterns(in_use, now().wall)) ++revision_;
        if (workers.empty() && group.patterns().empty()) unused.push_back(name);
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

// Syncing begins with a first link.
void QueueGroups::follow_sync() {
    const bool is_syncing = node_.sync().values == gossip::SyncStage::syncing;
    if (!std::exchange(was_syncing_, is_syncing) && is_syncing)
        farewells_due_ = now().monotonic + kFarewellDelay;
}

void QueueGroups::hold_needed(const gossip::LeavingBatches& leaving) {
    for (const auto& batch : leaving)
        for (auto& [name, group] : groups_) group.reader().overtime().offer(batch, now().monotonic);
}

bool QueueGroups::may_read() const {
    return has_left_ || (node_.sync().values != gossip::SyncStage::syncing && !farewells_due_);
}

bool QueueGroups::has_work() const {
    if (groups_.empty()) return false;
    return is_changed_ || std::ranges::any_of(groups_, [may_read = may_read()](const auto& entry) {
               return entry.second.has_work(may_read);
           });
}

void QueueGroups::follow_rosters(const std::set<std::string>& names) {
    const Rosters rosters = rosters_.read(names);
    const Others others = farewells_due_ ? Others::awaited : others_of(node_, rosters);
    for (const std::string& name : names) {
        LocalGroup& group = groups_.at(name);
        const Roster& roster = rosters.of(group.member().name());
        rests_until_[name] = now().monotonic + roster.pause();
        with_new_values_.erase(name);
        with_successor_.erase(name);
        group.follow(rosters, others, now());
        const auto is_done_elsewhere = [&](const std::string& own) {
            const auto covers = [&](const std::string& other) {
                return config::glob_covers(other, own);
            };
            return std::ranges::any_of(roster.members, [&](const GroupMember& member) {
                return member.is_alive && member.workers > 0 &&
                       can_take_over(*rosters.member(member.host)) &&
                       std::ranges::any_of(roster.topics_by_host.at(member.host), covers);
            });
        };
        if (std::ranges::all_of(group.patterns(), is_done_elsewhere)) with_successor_.insert(name);
    }
}

bool QueueGroups::has_successor(const std::string& name) const {
    const auto group = groups_.find(name);
    if (group == groups_.end() || !with_successor_.contains(name)) return false;
    // Workers that fail every job are no successors, unless those of this host do the same.
    const auto& shared = group->second.group();
    return (shared.view().has_healthy_workers() || !shared.workers().has_healthy()) &&
           group->second.count_jobs_of_its_own() == 0;
}

void QueueGroups::serve() {
    if (groups_.empty()) return;
    is_changed_ = false;
    if (farewells_due_ && *farewells_due_ <= now().monotonic) {
        farewells_due_.reset();
        are_rosters_stale_ = true;
    }
    std::set<std::string> due;
    for (const auto& [name, group] : groups_)
        if (are_rosters_stale_ ||
            (with_new_values_.contains(name) && rests_until_[name] <= now().monotonic))
            due.insert(name);
    are_rosters_stale_ = false;
    if (!due.empty() && !has_left_) follow_rosters(due);
    for (auto& [name, group] : groups_) {
        dispatch_.pauses.inform(group.group());
        group.group().workers().set_paused(dispatch_.is_draining && has_successor(name));
        tell_gap(group, {});
        const gossip::Gap gap = group.serve(may_read(), now());
        if (gap.reason == gossip::ReplayGap::dropped) {
            workers_.warn("group " + name +
                          ": messages left the store before they were read, and " +
                          "some may have been jobs" + kQueueHint);
            group.note_lost(gap.missed, now().monotonic);
        }
        tell_gap(group, gap);
        report_losses(name, group);
        if (group.take_cut_changed()) ++revision_;
    }
}

std::optional<Instant> QueueGroups::next_deadline() const {
    std::optional<Instant> next;
    if (!groups_.empty()) next = farewells_due_;
    for (const auto& [name, rests_until] : rests_until_)
        if (with_new_values_.contains(name) && !has_left_) next = earliest(rests_until, next);
    for (const auto& [name, group] : groups_)
        if (const auto due = group.next_deadline()) next = next ? std::min(*next, *due) : *due;
    return next;
}

void QueueGroups::leave() {
    has_left_ = is_changed_ = true;
    for (auto& [name, group] : groups_) group.member().leave(true, now());
}

// A gap waits for the next worker if there is none.
void QueueGroups::tell_gap(LocalGroup& group, gossip::Gap gap) {
    if (gap) group.untold_gap = {gap.reason, group.untold_gap.missed + gap.missed};
    if (!group.untold_gap || group.group().workers().count() == 0) return;
    gap = std::exchange(group.untold_gap, {});
    for (const WorkerConnection* const worker : workers_.in(group.member())) {
        if (worker->is_unsaved) continue;
        if (gap.reason == gossip::ReplayGap::never_came)
            worker->program().add_loss(gap.missed);
        else
            worker->program().add_gap(gap.reason, gap.missed);
        worker->program().wake();
    }
}

void QueueGroups::report_losses(const std::string& name, LocalGroup& group) {
    JobTable& jobs = group.group().jobs();
    const auto report = [&](std::string_view kind, const std::vector<JobTable::Lost>& lost) {
        if (lost.empty()) return;
        group.note_lost(lost.size(), now().monotonic);
        workers_.on_report({name}, kind, lost);
    };
    report("job_failed", std::exchange(jobs.failed, {}));
    report("job_expired", std::exchange(jobs.expired, {}));
    if (const std::uint64_t count = group.take_left_behind(); count > 0)
        workers_.warn("group " + name + " has begun anew, so " + count_of_jobs(count) +
                      " that its former hosts have left will not be done" + kQueueHint);
    const auto tell = [&](std::uint64_t count, gossip::ReplayGap reason, const char* what) {
        if (count == 0) return;
        workers_.warn("group " + name + ": " + count_of_jobs(count) + " " + what + kQueueHint);
        group.note_lost(count, now().monotonic);
        tell_gap(group, {reason, count});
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
            groups_.try_emplace(name, node_, name, dispatch_.budget, left_, now()).first->second;
        if (NamedReaders::is_valid_name(name) && group.restore(reader, now())) continue;
        groups_.clear();
        return false;
    }
    // The file says that the daemon has stopped, which must not stand if it crashes.
    if (!groups_.empty()) ++revision_;
    return true;
}

std::optional<Bytes> QueueGroups::take_second_file() {
    Bytes content;
    ByteWriter writer(content);
    for (const auto& [name, group] : groups_) {
        const Bytes cut = group.save_cut();
        write_short_text(writer, name);
        writer.u16(static_cast<std::uint16_t>(cut.size()));
        writer.bytes(cut);
    }
    if (content == saved_cuts_) return std::nullopt;
    return saved_cuts_ = std::move(content);
}

void QueueGroups::decode_second_file(ByteView content) {
    saved_cuts_.assign(content.begin(), content.end());
    for (ByteReader reader(content); reader.ok() && !reader.at_end();) {
        const auto group = groups_.find(std::string(text_of(reader.bytes(reader.u8()))));
        const ByteView cut = reader.bytes(reader.u16());
        if (group != groups_.end()) group->second.restore_cut(cut);
    }
}

std::uint64_t QueueGroups::revision() const {
    std::uint64_t sum = revision_;
    for (const auto& [name, group] : groups_) sum += group.group().jobs().revision();
    return sum;
}

}  // namespace hearsay::host
