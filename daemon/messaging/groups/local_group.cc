#include "daemon/messaging/groups/local_group.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {
namespace {

constexpr unsigned kSavedGapRestarted = 1;
constexpr unsigned kSavedGapNeverCame = 2;
constexpr unsigned kSavedStartOpen = 4;
// No event says that a host has heard the heads, so an open start is tried so often.
constexpr Duration kClosePause = std::chrono::milliseconds(100);

}  // namespace

LocalGroup::LocalGroup(NodePort& node, std::string name, JobBudget& budget, std::uint64_t left,
                       Now now)
    : node_(node),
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
    if (reader_.leave_out(hidden) || has_more) reader_.rewind(tracked_, now);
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

// ---- where the group has begun ------------------------------------------------------------------

// The patterns come before the start can close, as it waits for the routes that they need.
void LocalGroup::begin(Duration since, WallTime named_date,
                       const std::vector<std::string>& patterns, const Program& worker, Now now) {
    gossip::Start& start = reader_.start();
    start.began = now.monotonic - since;
    start.opened.ms = now.wall.ms - std::min(now.wall.ms, whole_ms(since));
    if (named_date >= gossip::Start::kUndated)
        cuts_.lower = start.lower = node_.lower_cut(
            {.since = since > Duration{} ? std::optional(since) : std::nullopt}, true);
    own_start_ = start;
    adopt_date(named_date, now);
    add_patterns(patterns, worker, now);
    follow_start(now);
}

// Another host or an earlier daemon has begun the group at that date.
void LocalGroup::adopt_date(WallTime date, Now now) {
    gossip::Start& start = reader_.start();
    if (date >= start.date) return;
    if (start.lower) cut_due_ = now.monotonic + kCutWait;
    start.date = date;
    // No job is older than this, whatever the date.
    const auto age = std::chrono::milliseconds(std::min<std::uint64_t>(
        now.wall.ms - std::min(date, now.wall).ms, gossip::KeptMessage::kLifetimeMsMax));
    start.began = std::min(start.began, now.monotonic - age);
    reader_.note_older_start(node_.age_of(date), now.monotonic);
    apply_start();
    reader_.rewind(tracked_, now);
}

// Returns whether that has changed anything.
bool LocalGroup::merge_cuts(gossip::Start other) {
    if (!other.lower) other.date = gossip::Start::kUndated;
    return cuts_.merge(other);
}

// While the earliest beginning is known only by its date, what the later ones had may be jobs.
void LocalGroup::apply_start() {
    gossip::Start& start = reader_.start();
    start.date = std::min(start.date, cuts_.date);
    start.lower = cuts_.date == start.date ? cuts_.lower : std::nullopt;
    start.upper = cuts_.upper;
    is_cut_changed_ = true;
}

// If this host has a lower cut that does not count, its view may be from before it met the others.
bool LocalGroup::has_heard_cut() const {
    return reader_.start().lower ||
           (!cuts_.lower && !group_.view().members().empty() && group_.view().is_agreed());
}

void LocalGroup::follow_start(Now now) {
    gossip::Start& start = reader_.start();
    bool is_lowered = false;
    for (const Bytes& bytes : std::exchange(group_.told_cuts, {})) {
        auto told = gossip::Start::decode(bytes);
        if (!told) continue;
        // Only values move the date, since a farewell may be that of a former group of this name.
        if (told->date >= start.date)
            is_lowered |= merge_cuts(std::move(*told));
        else if (told->lower)
            early_cut_ = std::move(told);
    }
    if (early_cut_ && early_cut_->date >= start.date)
        is_lowered |= merge_cuts(*std::exchange(early_cut_, {}));
    if (is_lowered) reader_.note_older_start({}, now.monotonic);
    if (own_start_ && node_.close_start(*own_start_)) {
        if (cuts_.is_open())
            cuts_.lower.reset();  // it is this host's own, which closing has raised
        is_lowered |= merge_cuts(*std::exchange(own_start_, {}));
    }
    start.waits = own_start_ && own_start_->waits;
    close_due_ = start.waits ? std::optional(now.monotonic + kClosePause) : std::nullopt;
    if (is_lowered) {
        apply_start();
        reader_.rewind(tracked_, now);
    }
    const bool is_young = now.wall.ms - std::min(start.date, now.wall).ms < whole_ms(kCutToldFor);
    if (!is_young || has_heard_cut() || cut_due_ <= now.monotonic) cut_due_.reset();
    group_.cut_to_tell = is_young && !start.is_open() ? &start : nullptr;
    // The members wait for a lower cut when the date moves.
    if (is_young && start.lower && std::exchange(cut_told_for_, start.date) > start.date)
        group_.send_snapshot();
}

// ---- the value and the members ------------------------------------------------------------------

std::optional<Refusal> LocalGroup::announce(Now now) {
    api::GroupRecord record{member_.epoch(),          member_.left(), reader_.start().date.ms,
                            group_.workers().count(), patterns_,      hidden_.entries()};
    record.takes_star = true;
    std::string text = api::to_json(record);
    for (; value_.key().size() + text.size() > gossip::Value::kSizeMax; text = api::to_json(record))
        record.except.empty() ? record.topics.pop_back() : record.except.pop_back();
    return value_.set(std::move(text), now.monotonic);
}

void LocalGroup::follow(const Rosters& rosters, Others others, Now now) {
    const Roster& roster = rosters.of(member_.name());
    adopt_date(roster.began, now);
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
    if (std::exchange(has_new_rules_, false)) reader_.rewind(tracked_, now);
    const bool activates = member_.active_at().value_or(Instant::max()) <= now.monotonic;
    if (activates) reader_.begin_broadcasts();
    // Before the jobs, since a farewell says which of them are done.
    reader_.read_broadcasts(value_.key(), [&](const gossip::Delivery& update) {
        has_predecessor_ = true;
        member_.handle_update(update, now);
    });
    follow_start(now);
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
          tell_state_at_, farewell_due_, refetch_until_, cut_due_, close_due_})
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

// The date of an open start is unchecked, so all messages are stored as lying above its upper cut.
Bytes LocalGroup::save_cut() const {
    gossip::Start start = reader_.start();
    if (start.is_open()) start.upper.emplace();
    return start.encode();
}

// The two files are stored apart, so the cut may be that of an earlier beginning of the group.
void LocalGroup::restore_cut(ByteView bytes) {
    const auto stored = gossip::Start::decode(bytes);
    if (!stored || stored->date != reader_.start().date) return;
    merge_cuts(*stored);
    apply_start();
    if (own_start_->lower && stored->lower) own_start_->lower = stored->lower;
    if (!own_start_->lower && stored->upper) own_start_.reset();
    // A host that has stopped before it was told the cut still has to wait for it.
    if (stored->lower) cut_due_.reset();
}

void LocalGroup::save(ByteWriter& writer) const {
    writer.u64(reader_.start().best_date().ms);
    const bool is_complete = member_.has_left() && !has_unread_ && !untold_gap;
    writer.u8(static_cast<std::uint8_t>((is_complete ? 0U : kSavedGapRestarted) |
                                        (untold_loss_ ? kSavedGapNeverCame : 0U) |
                                        (own_start_ && own_start_->lower ? kSavedStartOpen : 0U)));
    writer.u16(static_cast<std::uint16_t>(used_at_.size()));
    for (const auto& [pattern, used_at] : used_at_) {
        writer.u8(static_cast<std::uint8_t>(pattern.size()));
        writer.bytes(bytes_of(pattern));
        writer.u64(used_at.ms);
    }
    group_.save(writer);
}

bool LocalGroup::restore(ByteReader& reader, Now now) {
    const WallTime date{reader.u64()};
    const unsigned flags = reader.u8();
    reader_.start().opened = date;
    adopt_date(date, now);
    // The group is older than this daemon. So a start that was open closes no later than that,
    // however far ahead the clock was that has given it the stored date.
    own_start_ = {.began = now.monotonic, .is_shared = true};
    if ((flags & kSavedStartOpen) != 0) own_start_->lower.emplace();
    if ((flags & ~(kSavedGapNeverCame | kSavedStartOpen)) != 0)
        untold_gap.reason = gossip::ReplayGap::restarted;
    if ((flags & kSavedGapNeverCame) != 0) untold_loss_.reason = gossip::ReplayGap::never_came;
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
