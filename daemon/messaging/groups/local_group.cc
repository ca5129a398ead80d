#include "daemon/messaging/groups/local_group.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "daemon/messaging/durable/beginning.h"

namespace hearsay::host {
namespace {

constexpr unsigned kSavedGapRestarted = 1;
constexpr unsigned kSavedGapNeverCame = 2;
// Neighbours' clocks are compared with each heartbeat, so several times within this.
constexpr Duration kClocksComparedWithin = std::chrono::seconds(1);

}  // namespace

LocalGroup::LocalGroup(NodePort& node, std::string name, JobBudget& budget, WallTime began,
                       std::uint64_t left, Now now)
    : node_(node),
      began_(began),
      own_began_(began),
      member_(node, {std::move(name)}, budget, left),
      value_(node, {member_.name().key(), ""}, LocalMember::kAnnouncePause),
      state_value_(node, {state_key(member_.name()), "", 0, true, true}, kStatePause),
      made_at_(now) {}

bool LocalGroup::add_patterns(const std::vector<std::string>& patterns, const Program& worker,
                              Now now) {
    const std::size_t count = patterns_.size();
    const ProgramAccount account = worker.account();
    for (const std::string& pattern : patterns) {
        if (used_at_.insert_or_assign(pattern, now.wall).second) patterns_.push_back(pattern);
        givers_[pattern].try_emplace(account.key, account.hidden_within);
    }
    track_patterns(now);
    return patterns_.size() != count;
}

void LocalGroup::track_patterns(Now now) {
    std::set<std::string> all = announced_patterns_;
    all.insert(patterns_.begin(), patterns_.end());
    const bool has_more = !std::ranges::includes(tracked_, all);
    tracked_.assign(all.begin(), all.end());
    hidden_ = {};
    for (const auto& [pattern, givers] : givers_)
        for (const auto& [key, hidden_within] : givers)
            hidden_.add(pattern, hidden_within(pattern));
    HiddenTopics hidden = announced_hidden_;
    for (const std::string& pattern : patterns_) hidden.add(pattern, hidden_.of(pattern));
    if (reader_.leave_out(hidden) || has_more) reader_.rewind(tracked_, began_, now);
}

bool LocalGroup::keep_patterns(const std::set<std::string>& in_use, WallTime now) {
    const Duration keep = in_use.empty() ? kKeep : kKeepBesideOthers;
    for (const std::string& pattern : in_use) used_at_[pattern] = now;
    // However long the daemon was away, its workers have time to come back.
    if (std::chrono::milliseconds(now.ms - std::min(made_at_.wall, now).ms) < kKeepBesideOthers)
        return false;
    return std::erase_if(patterns_, [&](const std::string& pattern) {
               const std::chrono::milliseconds unused(now.ms - std::min(used_at_[pattern], now).ms);
               if (unused > keep) givers_.erase(pattern);
               return unused > keep && used_at_.erase(pattern) > 0;
           }) > 0;
}

// ---- the value and the members ------------------------------------------------------------------

std::optional<Refusal> LocalGroup::announce(Now now) {
    api::GroupRecord record{member_.epoch(),          member_.left(), announced_began_.ms,
                            group_.workers().count(), patterns_,      hidden_.entries()};
    record.takes_star = true;
    std::string text = api::to_json(record);
    for (; value_.key().size() + text.size() > gossip::Value::kSizeMax; text = api::to_json(record))
        record.except.empty() ? record.topics.pop_back() : record.except.pop_back();
    return value_.set(std::move(text), now.monotonic);
}

// A host may boot with its clock behind. Until the neighbours' clocks confirm it, the group's age
// is kept by the monotonic clock.
void LocalGroup::follow_beginning(const Rosters& rosters, Now now) {
    constexpr auto kMs = std::chrono::milliseconds(1);
    const WallTime of_roster = rosters.of(member_.name()).began;
    clock_lag_ms_ = std::max<std::int64_t>(rosters.snapshot.clock_offset_ms.value_or(0), 0);
    bool has_moved = of_roster < began_;
    // Another host has begun the group earlier, so what this one had may be jobs after all.
    if (of_roster < announced_began_ && std::exchange(reader_.cut().older, {})) {
        has_moved = has_dropped_cut_ = true;
        reader_.cut().made_by = Instant::max();
        lacks_own_cut_ = true;
        cut_due_ = now.monotonic + kCutWait;
    }
    began_ = std::min(began_, of_roster);
    announced_began_ = std::min(announced_began_, of_roster);
    if (!is_clock_confirmed_) {
        const std::int64_t step_ms = gossip::clock_step_ms(made_at_, now);
        const bool was_set = std::abs(step_ms) > gossip::kClockErrorMs;
        const auto own_plus = [&](std::int64_t ms) {
            if (!own_began_) return began_;
            ms += static_cast<std::int64_t>(own_began_->ms) + (was_set ? step_ms : 0);
            return WallTime{static_cast<std::uint64_t>(std::max<std::int64_t>(ms, 0))};
        };
        std::optional<std::int64_t> lag_ms = rosters.snapshot.clock_offset_ms;
        // The clock may have been set back since that was measured.
        const NodeIdentity self = node_.identity();
        const std::int64_t set_back_ms =
            -gossip::clock_step_ms({self.started, self.started_wall}, now);
        if (lag_ms && set_back_ms > gossip::kClockErrorMs &&
            now.monotonic < made_at_.monotonic + kClocksComparedWithin)
            lag_ms = std::max(*lag_ms, set_back_ms);
        const gossip::SyncStage stage = node_.sync().values;
        is_clock_confirmed_ =
            lag_ms ? std::abs(*lag_ms) <= gossip::kClockErrorMs
                   : stage == gossip::SyncStage::current && rosters.snapshot.links.empty();
        // The first neighbour may have booted with a wrong clock too.
        const std::int64_t doubt_ms = lag_ms && !is_catching_up(stage)
                                          ? std::max<std::int64_t>(*lag_ms, 0)
                                          : node_.config().flood.clock_skew_max / kMs;
        is_lag_measured_ = lag_ms == rosters.snapshot.clock_offset_ms &&
                           (is_lag_measured_ || (lag_ms && !is_catching_up(stage)));
        announced_began_ = std::min(announced_began_, own_plus(doubt_ms));
        if (is_clock_confirmed_ && was_set) {
            began_ = std::min(own_plus(0), of_roster);
            // By the corrected clock it may be the first host after all.
            if (own_plus(0) <= of_roster && !reader_.cut().older) merge_own_cut();
            has_moved = true;
        }
    }
    if (is_clock_confirmed_) announced_began_ = began_;
    // Another host vouches for this beginning, so a crash must not put this clock's in its place.
    if (announced_began_ == of_roster &&
        (!value_.is_set() || rosters.of(member_.name()).members.size() > 1))
        is_lag_measured_ = true;
    reader_.cut().began = announced_began_;
    is_cut_changed_ |= has_moved;
    if (has_moved) reader_.rewind(tracked_, began_, now);
}

bool LocalGroup::merge_own_cut() {
    GroupCut& cut = reader_.cut();
    lacks_own_cut_ = false;
    return own_older_ && cut.merge({cut.began, own_older_, {}, made_at_.monotonic});
}

// A clock that has jumped ahead, or is behind the neighbours' clocks, may show a sleep that this
// host's uptime has not counted.
bool LocalGroup::may_have_begun_first(Now now) const {
    const std::chrono::milliseconds sleep(
        std::max<std::int64_t>(gossip::clock_step_ms(made_at_, now), 0) + clock_lag_ms_);
    return made_at_.monotonic - sleep <= reader_.cut().made_by;
}

// Whatever heads a host learns after the beginning, all that lies above them is newer than that.
void LocalGroup::follow_cut(Now now) {
    GroupCut& cut = reader_.cut();
    bool is_lowered = false;
    for (const Bytes& told : std::exchange(group_.told_cuts, {})) {
        auto other = GroupCut::decode(told, now.monotonic);
        if (other) is_lowered |= cut.merge(*other);
        if (other && other->older && other->began < cut.began) early_cut_ = std::move(other);
    }
    if (early_cut_ && early_cut_->began >= cut.began)
        is_lowered |= cut.merge(*std::exchange(early_cut_, {}));
    if (lacks_own_cut_ && cut.older && may_have_begun_first(now)) is_lowered |= merge_own_cut();
    if (is_lowered) reader_.rewind(tracked_, began_, now);
    is_cut_changed_ |= is_lowered;
    const bool is_young = now.wall.ms - std::min(began_, now.wall).ms < whole_ms(kCutToldFor);
    if (!is_young || has_heard_cut() || cut_due_ <= now.monotonic) cut_due_.reset();
    if (is_young && !has_taken_heads_ && node_.sync().overall() == gossip::SyncStage::current) {
        const auto heads = node_.begin_replay({.notes_present = true}).present().heads;
        has_taken_heads_ = heads.has_value();
        if (heads && heads->numbers.size() <= GroupCut::kStreamsMax)
            is_cut_changed_ |= cut.merge({cut.began, {}, heads});
    }
    group_.cut_to_tell = is_young ? &cut : nullptr;
    // The members drop their cut when the beginning moves, as after a clock is put right.
    if (is_young && cut.older && std::exchange(cut_told_for_, cut.began) > cut.began)
        group_.send_snapshot();
}

void LocalGroup::follow(const Rosters& rosters, Others others, Now now) {
    const Roster& roster = rosters.of(member_.name());
    follow_beginning(rosters, now);
    reader_.overtime().follow(roster, now.monotonic);
    announced_patterns_ = roster.topics;
    announced_hidden_ = roster.hidden;
    // After a restart only this host's own value remembers what its patterns leave out.
    for (const std::string& pattern : std::exchange(restored_patterns_, {}))
        givers_[pattern][""] = [hidden = roster.hidden.of(pattern)](auto) { return hidden; };
    track_patterns(now);
    if (member_.follow(rosters, others, now)) return;
    value_.forget();
    state_value_.forget();
    told_revision_ = UINT64_MAX;
}

// Counting takes time in the number of jobs, so it is done only when the value could be set.
void LocalGroup::tell_state(Now now) {
    tell_state_at_.reset();
    if (group_.view().members().empty() || group_.view().coordinator() != group_.view().self()) {
        if (state_value_.is_set()) state_value_.unset();
        told_revision_ = UINT64_MAX;
        return;
    }
    const bool has_loss = now.monotonic < lost_until_;
    const std::uint64_t revision =
        group_.jobs().revision() + (has_loss ? recently_lost_ + left_behind() : 0);
    if (has_loss) tell_state_at_ = lost_until_;
    if (revision == told_revision_) return;
    const bool is_told = now.monotonic >= state_value_.free_at() &&
                         !state_value_.set(api::to_json(count_jobs(now.monotonic)), now.monotonic);
    if (is_told)
        told_revision_ = revision;
    else
        tell_state_at_ = state_value_.free_at();
}

bool LocalGroup::misses_messages() const {
    return std::ranges::any_of(group_.jobs().open(),
                               [](const auto& entry) { return entry.second.message.is_missing(); });
}

// A worker would find out only when the retry is due, which can be minutes later.
void LocalGroup::report_lost_retries(Now now) {
    if (group_.workers().count() == 0 || now.monotonic < retries_checked_at_ + kStatePause) return;
    retries_checked_at_ = now.monotonic;
    JobTable& jobs = group_.jobs();
    for (const auto& [id, job] : jobs.open()) {
        const bool is_delayed = job.state.status == JobStatus::waiting &&
                                now.wall.ms < job.state.due_ms && job.state.due_ms < job.ends_ms;
        if (!is_delayed || !job.message.is_readable() || node_.has_batch(job.message.place))
            continue;
        JobMessage lost = job.message;
        lost.place = {};
        jobs.add(id, std::move(lost), job.ends_ms, now);
        ++jobs.dropped;
    }
}

void LocalGroup::end_refetch_if_due(Instant now) {
    if (!refetch_until_ || now < *refetch_until_) return;
    refetch_until_.reset();
    const bool has_regained = std::exchange(group_.jobs().regained, 0) > 0;
    if ((has_regained || reader_.is_behind()) && misses_messages())
        refetch_until_ = now + kRefetchTime;
    told_revision_ = UINT64_MAX;  // the counts may have changed
}

void LocalGroup::unset_values() {
    value_.unset();
    state_value_.unset();
}

// ---- one turn -----------------------------------------------------------------------------------

bool LocalGroup::can_tell_loss() const { return untold_loss_ && group_.workers().count() > 0; }

gossip::Gap LocalGroup::next_gap(bool may_read, Now now) {
    const gossip::Gap gap = may_read ? reader_.read(tracked_, now) : gossip::Gap{};
    if (gap && gap.reason != gossip::ReplayGap::never_came) return gap;
    untold_loss_.add(gap);
    return can_tell_loss() ? std::exchange(untold_loss_, {}) : gossip::Gap{};
}

gossip::Gap LocalGroup::serve(bool may_read, Now now) {
    if (std::exchange(has_new_rules_, false)) reader_.rewind(tracked_, began_, now);
    const bool activates = member_.active_at().value_or(Instant::max()) <= now.monotonic;
    if (activates) reader_.begin_broadcasts();
    // Before the jobs, since a farewell says which of them are done.
    reader_.read_broadcasts(value_.key(), [&](const gossip::Delivery& update) {
        has_predecessor_ = true;
        member_.handle_update(update, now);
    });
    follow_cut(now);
    if (activates) member_.activate(now);
    const gossip::Gap gap = next_gap(may_read && !cut_due_, now);
    has_unread_ = reader_.has_unread();
    if (std::exchange(skipped_by_date_, reader_.skipped_by_date()) < reader_.skipped_by_date())
        note_lost(0, now.monotonic);
    if (member_.has_left()) return gap;
    if (activates && std::exchange(seeks_predecessor_, false) && has_predecessor_ &&
        member_.members().size() == 1) {
        note_lost(0, now.monotonic);
        untold_left_behind_ = left_behind_ = reader_.count_left_behind(tracked_);
    }
    announce(now);
    reader_.forget_found();
    reader_.overtime().release_unneeded(now);
    farewell_due_ = member_.awaits_farewell(now.monotonic);
    group_.serve(now, reader_.awaits_broadcasts() || farewell_due_);
    report_lost_retries(now);
    end_refetch_if_due(now.monotonic);
    tell_state(now);
    return gap;
}

bool LocalGroup::has_work(bool may_read) const {
    return can_tell_loss() || reader_.has_more_broadcasts() ||
           (may_read && reader_.has_more() && (!cut_due_ || has_heard_cut()));
}

std::optional<Instant> LocalGroup::next_deadline() const {
    std::optional<Instant> next;
    for (const auto& due :
         {group_.next_deadline(), value_.due(), member_.active_at(), tell_dropped_at_,
          tell_state_at_, farewell_due_, refetch_until_, cut_due_})
        if (due && !member_.has_left()) next = next ? std::min(*next, *due) : *due;
    return next;
}

void LocalGroup::note_lost(std::uint64_t count, Instant now) {
    if (now >= std::exchange(lost_until_, now + kLossShownFor)) recently_lost_ = left_behind_ = 0;
    recently_lost_ += count;
}

void LocalGroup::look_for_predecessor(bool has_left_values) {
    seeks_predecessor_ = true;
    has_predecessor_ = has_left_values;
    cut_due_.reset();
    // With `since` it has begun in the past, which only dates can tell.
    if (began_.ms + 1 < made_at_.wall.ms) return;
    gossip::Cut seen = node_.begin_replay({.notes_present = true}).present().seen;
    if (seen.numbers.size() <= GroupCut::kStreamsMax) own_older_ = std::move(seen);
    merge_own_cut();
}

std::uint64_t LocalGroup::take_dropped(Instant now) {
    if (group_.jobs().dropped == 0) return 0;
    tell_dropped_at_ = tell_dropped_at_.value_or(now + kDropPause);
    if (now < *tell_dropped_at_ && !member_.has_left()) return 0;
    tell_dropped_at_.reset();
    return std::exchange(group_.jobs().dropped, 0);
}

std::uint64_t LocalGroup::count_jobs_of_its_own() const {
    const bool is_alone = group_.view().members().size() <= 1;
    return static_cast<std::uint64_t>(std::ranges::count_if(
        group_.jobs().open(),
        [&](const auto& entry) { return is_alone || entry.second.message.is_addressed; }));
}

// ---- on disk, and for people --------------------------------------------------------------------

// The next run announces this, so it has the measured lag of the clock, but no mere doubt.
WallTime LocalGroup::saved_beginning() const {
    return is_lag_measured_ ? announced_began_ : began_;
}

// The age is rounded down to a power of two, or the file would have to be written again each time.
Bytes LocalGroup::save_cut(Instant now) const {
    GroupCut cut = reader_.cut();
    cut.began = saved_beginning();
    const Duration age = std::min(now - std::min(cut.made_by, now), kCutToldFor);
    cut.made_by = now - std::chrono::milliseconds(std::bit_floor(whole_ms(age)));
    return cut.encode(now);
}

// The two files are stored apart, so the cut may be that of an earlier beginning of the group.
void LocalGroup::restore_cut(ByteView bytes, Instant now) {
    if (auto cut = GroupCut::decode(bytes, now); cut && cut->began == began_)
        reader_.cut() = std::move(*cut);
    // A host that has stopped before it was told the cut still has to wait for it.
    if (reader_.cut().older) cut_due_.reset();
}

void LocalGroup::save(ByteWriter& writer) const {
    writer.u64(saved_beginning().ms);
    const bool is_complete = member_.has_left() && !has_unread_ && !untold_gap;
    writer.u8(static_cast<std::uint8_t>((is_complete ? 0U : kSavedGapRestarted) |
                                        (untold_loss_ ? kSavedGapNeverCame : 0U)));
    writer.u16(static_cast<std::uint16_t>(used_at_.size()));
    for (const auto& [pattern, used_at] : used_at_) {
        writer.u8(static_cast<std::uint8_t>(pattern.size()));
        writer.bytes(bytes_of(pattern));
        writer.u64(used_at.ms);
    }
    group_.save(writer);
}

bool LocalGroup::restore(ByteReader& reader, Now now) {
    began_.ms = reader.u64();
    announced_began_ = began_;
    own_began_.reset();
    const unsigned gaps = reader.u8();
    if ((gaps & ~kSavedGapNeverCame) != 0) untold_gap.reason = gossip::ReplayGap::restarted;
    if ((gaps & kSavedGapNeverCame) != 0) untold_loss_.reason = gossip::ReplayGap::never_came;
    for (unsigned left = reader.u16(); left > 0 && reader.ok(); --left) {
        patterns_.emplace_back(text_of(reader.bytes(reader.u8())));
        used_at_[patterns_.back()] = WallTime{reader.u64()};
    }
    restored_patterns_ = patterns_;
    track_patterns(now);
    reader_.note_restored();
    if (!group_.restore(reader, now)) return false;
    if (misses_messages()) refetch_until_ = now.monotonic + kRefetchTime;
    return true;
}

api::GroupState LocalGroup::count_jobs(Instant now) const {
    const JobTable::Counts& counts = group_.jobs().counts();
    api::GroupState state{.held = group_.jobs().held_count(),
                          .confirmed = counts.confirmed,
                          .repeats = counts.repeats,
                          .failed = counts.failed,
                          .expired = counts.expired,
                          .recently_lost = now < lost_until_ ? recently_lost_ : 0,
                          .left_behind = now < lost_until_ ? left_behind() : 0};
    for (const auto& [id, job] : group_.jobs().open()) {
        if (job.state.is_set_aside()) continue;
        // One whose message has gone is only remembered so that it can be reported.
        const bool is_held = job.state.status == JobStatus::held;
        const bool may_come = has_unread_ || (refetch_until_ && !job.message.is_readable());
        if (!is_held && !job.message.topic.empty() && !may_come &&
            !node_.has_batch(job.message.place)) {
            ++state.recently_lost;
            continue;
        }
        state.waiting += is_held ? 0 : 1;
        if (job.message.created_ms != 0 &&
            (state.oldest_ms == 0 || job.message.created_ms < state.oldest_ms))
            state.oldest_ms = job.message.created_ms;
    }
    return state;
}

void LocalGroup::describe(api::Group& listed, Now now) const {
    fill_in_counts(listed, count_jobs(now.monotonic), now.wall);
    member_.count_held(listed.hosts);
}

void fill_in_counts(api::Group& listed, const api::GroupState& state, WallTime now) {
    listed.waiting = state.waiting;
    listed.held = state.held;
    if (state.oldest_ms != 0)
        listed.oldest_age = std::chrono::milliseconds(now.ms - std::min(now.ms, state.oldest_ms));
    listed.confirmed = state.confirmed;
    listed.repeats = state.repeats;
    listed.failed = state.failed;
    listed.expired = state.expired;
    listed.recently_lost = state.recently_lost;
    listed.left_behind = state.left_behind;
}

}  // namespace hearsay::host
