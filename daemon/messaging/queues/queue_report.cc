#include "daemon/messaging/queues/queue_report.h"

#include <algorithm>

#include "daemon/messaging/queues/absent_workers.h"

namespace hearsay::host {
namespace {

// Takes one step towards a state that fits a value.
void shorten(api::HolderState& state) {
    constexpr std::size_t kShortKeySize = 60;
    std::optional<api::BlockedKeys>& blocked = state.counts.blocked;
    if (!state.counts.causes.empty())
        state.counts.causes.pop_back();
    else if (blocked && blocked->key.size() > kShortKeySize)
        blocked->key = error_line(blocked->key, kShortKeySize - 3) + "...";
    else
        state.problem = "see its log";
}

// Returns the state as text, without the figures that change with each job that passes through.
std::string text_without_flow(api::HolderState state) {
    state.counts.waiting = state.counts.bytes = state.counts.done = state.running = 0;
    state.open_bytes.reset();
    std::erase_if(state.lags, [](const auto& lag) { return lag.second == 0; });
    return api::to_json(state);
}

}  // namespace

void QueueReport::count_done() {
    std::map<crypto::NodeId, std::optional<std::uint64_t>> counts;
    for (const Holders::Holder& holder : holders_.all) {
        // While a holder fills, it also ends jobs that were done long ago.
        if (holder.is_self ? replicator_.is_filling() || replicator_.is_catching_up()
                           : holder.state && holder.state->is_filling)
            continue;
        std::optional<std::uint64_t>& count = counts[holder.id];
        if (holder.is_self && database_.is_known() && !database_.has_failed())
            count = database_.status().counts.done;
        else if (holder.is_other() && holder.state && !holder.state->is_broken)
            count = holder.state->counts.done;
    }
    done_.follow(counts);
}

QueueReport::Running QueueReport::count_running() const {
    const LocalMember* const member = condition_().member;
    if (member == nullptr) return {};
    const Group& group = member->group();
    const WallTime now = now_().wall;
    const Group::Running count = group.count_running(now);
    if (count.delayed == 0) return {count};
    return {count, stalled_jobs_of(group, names_, now)};
}

api::HolderState QueueReport::own_state(const Running& running) const {
    const Condition own = condition_();
    api::HolderState state{.counts = database_.status().counts,
                           .is_filling = replicator_.is_filling() || replicator_.is_catching_up(),
                           .is_failing = database_.is_failing() || own.is_disk_stalled,
                           .problem = error_line(own.disk_problem, 320),
                           .is_stalled = own.is_disk_stalled,
                           .is_broken = database_.has_failed(),
                           .running = running.running,
                           .refused_size = own.refused_size,
                           .open_bytes = database_.status().open_bytes};
    const std::uint64_t parked = std::min(running.delayed, state.counts.delayed);
    state.counts.delayed -= parked;
    state.counts.waiting += parked;
    state.counts.stalled = running.stalled;
    if (state.problem.empty()) state.problem = own.order_problem;
    if (blocked_ && state.counts.failed > 0)
        state.counts.blocked = {
            blocked_->count, blocked_->key,
            crypto::to_hex(blocked_->job.uid.view()) + '/' + std::to_string(blocked_->job.index)};
    if (state.counts.delayed + state.counts.failed > 0) state.counts.causes = causes_;
    state.counts.retrying = std::min(retries_.jobs, state.counts.delayed);
    if (state.counts.retrying > 0) state.counts.failed_attempts = retries_.attempts;
    for (const Holders::Holder& holder : holders_.all)
        if (const auto lag = replicator_.lag_of(holder))
            state.lags.emplace_back(holder.name, whole_ms(*lag) / 1000);
    return state;
}

std::optional<api::HolderState> QueueReport::state_of(
    const std::optional<crypto::NodeId>& source) const {
    const auto holder = std::ranges::find(holders_.all, source, &Holders::Holder::id);
    if (holder == holders_.all.end() || (holder->is_self && !database_.is_known()))
        return std::nullopt;
    return holder->is_self ? own_state(count_running()) : holder->state;
}

void QueueReport::set_host_count(std::size_t count) {
    flow_pause_ = std::min(kFlowPausePerHost * static_cast<Duration::rep>(count), kFlowPauseMax);
}

// Returns whether jobs have only passed through since the last value, and still do. So the other
// hosts hear as soon as ever of a backlog, a failure or a fault, and of the end of the work.
bool QueueReport::can_wait(const api::HolderState& state, Instant now) {
    constexpr std::uint64_t kFewJobs = 8;
    const auto [fewer, more] = std::minmax(state.counts.waiting, told_.counts.waiting);
    return std::exchange(seen_done_, state.counts.done) < state.counts.done &&
           state_value_.is_set() && now < state_value_.free_at() - kStatePause + flow_pause_ &&
           state.counts.oldest_ms == 0 && more <= 2 * fewer + kFewJobs &&
           text_without_flow(state) == text_without_flow(told_);
}

void QueueReport::tell_state(Instant now, Alarm& alarm) {
    if (const Instant due = std::max(state_value_.free_at(), put_off_until_); now < due)
        return alarm.set(due);
    if (!node_.allows(node_.identity().id, name_.key())) return;
    // That walks through the table, so it is not for every turn.
    if (const Instant due = running_counted_at_ + kStatePause / 8; now < due) {
        alarm.set(due);
    } else {
        running_ = count_running();
        running_counted_at_ = now;
    }
    api::HolderState state = own_state(running_);
    // In a value that stands for long, a job that has just come would seem to grow old.
    if (flow_pause_ > kStatePause && state.counts.oldest_ms != 0) {
        const WallTime old_at{state.counts.oldest_ms + whole_ms(kStatePause)};
        if (now_().wall < old_at) {
            state.counts.oldest_ms = 0;
            alarm.set(now + kStatePause / 2);
        }
    }
    if (can_wait(state, now)) return alarm.set(put_off_until_ = now + kStatePause / 2);
    told_ = state;
    std::string text = api::to_json(state);
    for (; state_value_.key().size() + text.size() > gossip::Value::kSizeMax;
         text = api::to_json(state))
        shorten(state);
    state_value_.set(std::move(text), now);
    if (now < state_value_.free_at()) alarm.set(state_value_.free_at());
}

void QueueReport::survey(Instant now, Alarm& alarm) {
    if (!database_.exists()) return;
    const auto [after, until] = replicator_.uncopied();
    // Alone it has all of them, which needs no counting.
    const std::uint64_t last = holders_.count_able_others() == 0 ? 0 : until;
    const auto inputs = std::tuple(database_.status().revision, after, last);
    if (inputs == surveyed_ || !survey_from_) return;
    if (now < *survey_from_) return alarm.set(*survey_from_);
    surveyed_ = inputs;
    survey_from_.reset();
    database_.query(
        [first = after, last](JobStore& store) {
            return std::tuple(store.causes(), store.retries(), store.count_jobs(first, last),
                              store.blocked_lines());
        },
        [this](auto found) {
            survey_from_ = now_().monotonic + kStatePause / 4;
            if (found) std::tie(causes_, retries_, uncopied_jobs_, blocked_) = std::move(*found);
        });
}

// ---- for operators ------------------------------------------------------------------------------

api::Queue QueueReport::describe(const Rosters& rosters,
                                 const std::optional<crypto::NodeId>& source) const {
    const Condition own = condition_();
    api::Queue listed;
    const WallTime now = now_().wall;
    listed.name = name_.name;
    for (const auto& [pattern, since] : record_.topics) listed.topics.push_back(pattern);
    static_cast<api::QueueSettings&>(listed) = record_;
    listed.is_paused = record_.is_paused();
    listed.cancelled = record_.cancelled;
    listed.done_total = done_.total();
    listed.hosts =
        list_hosts(rosters.of(name_), rosters.snapshot.self,
                   std::optional<std::uint64_t>(
                       own.member != nullptr ? own.member->group().workers().count() : 0),
                   names_);
    std::erase_if(listed.hosts, [](const api::GroupHost& host) { return host.workers == 0; });
    if (own.member != nullptr) own.member->count_held(listed.hosts);
    for (const api::GroupHost& host : listed.hosts) listed.workers += host.workers;

    if (const auto state = state_of(source)) {
        listed.counts = state->counts;
        listed.running = own.member != nullptr ? count_running().running : state->running;
    }
    if (listed.counts && listed.counts->oldest_ms != 0)
        listed.oldest_age =
            std::chrono::milliseconds(now.ms - std::min(now.ms, listed.counts->oldest_ms));
    listed.only_here = count_only_here();
    listed.problem = own.disk_problem;
    list_holders(listed, rosters);
    count_copies(listed, rosters);
    return listed;
}

std::uint64_t QueueReport::count_only_here() const {
    const std::uint64_t jobs = database_.status().counts.jobs();
    const auto [after, until] = replicator_.uncopied();
    if (holders_.count_able_others() == 0) return jobs;
    return after < until ? std::min(jobs, uncopied_jobs_) : 0;
}

api::QueueHolder QueueReport::describe(const Holders::Holder& holder) const {
    const api::HolderState state =
        holder.is_self ? own_state({}) : holder.state.value_or(api::HolderState{{}, true});
    const std::optional<Duration> lag = replicator_.lag_of(holder);
    const bool is_behind = std::max(lag, holder.reported_lag) == Replicator::kLagMax;
    const std::string label = names_.of(holder.id).label;
    api::QueueHolder listed{holder.id.is_zero() ? holder.name : crypto::to_text(holder.id),
                            label.empty() ? holder.name : label,
                            !holder.is_alive                ? "offline"
                            : state.is_failing              ? "failing"
                            : state.is_filling || is_behind ? "filling"
                                                            : "ok",
                            state.problem};
    if (lag) listed.lag = *lag + std::chrono::milliseconds(1);
    // A report is rounded down to seconds, up to kStatePause old, and takes a moment to be read.
    if (holder.reported_lag && holder.is_alive)
        listed.lag = std::max(listed.lag, *holder.reported_lag + 2 * kStatePause);
    return listed;
}

void QueueReport::list_holders(api::Queue& listed, const Rosters& rosters) const {
    listed.has_named_holders = record_.is_named;
    for (const Holders::Holder& holder : holders_.all) listed.holders.push_back(describe(holder));
    for (const gossip::MemberSnapshot& host : rosters.snapshot.members) {
        if (!host.is_gone() || !is_stranded(record_, host.id)) continue;
        const std::string id = crypto::to_text(host.id);
        std::erase_if(listed.holders, [&](const api::QueueHolder& one) { return one.id == id; });
        listed.holders.push_back(
            {id, names_.of(host.id).label, "offline",
             "it has jobs that no living holder has: start it, or `hearsay forget` it"});
    }
}

void QueueReport::count_copies(api::Queue& listed, const Rosters& rosters) const {
    listed.copies = static_cast<std::uint64_t>(
        std::ranges::count(listed.holders, "ok", &api::QueueHolder::state));
    // Holders that call themselves complete do not know of these jobs.
    if (!record_.stranded.empty()) listed.copies = std::min<std::uint64_t>(listed.copies, 1);
    if (!record_.stranded.empty() && holders_.is_single) listed.copies = 0;
    // Hosts count even if an ACL keeps them from holding the queue.
    const auto hosts =
        std::ranges::count_if(rosters.snapshot.members,
                              [](const gossip::MemberSnapshot& host) { return !host.is_gone(); });
    listed.copies_wanted = record_.is_named
                               ? holders_.all.size()
                               : std::clamp<std::size_t>(holders_.all.size(), hosts > 1 ? 2 : 1,
                                                         HolderChoice::kWanted);
}

}  // namespace hearsay::host
