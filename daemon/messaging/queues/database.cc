#include "daemon/messaging/queues/database.h"

#include <algorithm>

namespace hearsay::host {
namespace {

// The wall clock may be set, and somebody may remove a damaged file.
constexpr std::uint64_t kLookAgainMs = 10'000;
// A guess: no disk that works takes so long for one transaction.
constexpr Duration kStuckAfter = std::chrono::seconds(30);

template <typename List>
void move_to_end(List& to, List& from) {
    std::ranges::move(from, std::back_inserter(to));
}

bool is_confirmed(const JobRange& jobs) { return jobs.state.status == JobStatus::confirmed; }

// The confirmed jobs come first, in as few ranges as possible. The others keep their order.
JobRanges with_joined_confirmations(JobRanges all) {
    const auto others = std::stable_partition(all.begin(), all.end(), is_confirmed);
    std::sort(all.begin(), others,
              [](const JobRange& one, const JobRange& other) { return one.first < other.first; });
    JobRanges joined;
    for (const JobRange& jobs : all) append_jobs(joined, jobs);
    return joined;
}

}  // namespace

void QueueDatabase::set_record(std::uint64_t created, std::uint64_t deleted) {
    needs_look_ |= created != file_.created;
    file_.created = created;
    file_.deleted = deleted;
}

void QueueDatabase::keep_after(std::uint64_t batch, Duration clock_skew) {
    file_.kept_after = batch;
    file_.clock_skew_ms = static_cast<std::uint64_t>(clock_skew / std::chrono::milliseconds(1));
}

void QueueDatabase::create() { needs_look_ |= !std::exchange(file_.may_create, true); }

void QueueDatabase::run(QueueDisk::Work work, OnDone on_done, std::size_t size,
                        Confirmed confirmed) {
    may_keep_jobs_ &= confirmed == Confirmed::any_time;
    next_.work.push_back(std::move(work));
    on_done_.push_back(std::move(on_done));
    backlog_ += size;
}

void QueueDatabase::reserve(std::size_t size) {
    next_.reserved += size;
    charge_ = MemoryCharge(disk_.memory, charge_.size() + size);
}

void QueueDatabase::apply(JobRanges jobs, JobFailures failures, Instant now, bool needs_room) {
    const bool is_stuck = has_failed() || (is_busy_ && now >= begun_at_ + kStuckAfter);
    if ((jobs.empty() && failures.empty()) || (is_known_ && !exists_ && !file_.may_create) ||
        (is_stuck && next_.jobs.size() + next_.failures.size() > kUnsavedMax))
        return;
    const bool can_wait =
        !needs_room && failures.empty() && std::ranges::all_of(jobs, is_confirmed);
    may_keep_jobs_ &= can_wait;
    const Instant due = now + (can_wait ? kConfirmedLazyFor : kLazyFor);
    lazy_until_ = std::min(due, lazy_until_.value_or(due));
    move_to_end(next_.jobs, jobs);
    move_to_end(next_.failures, failures);
}

void QueueDatabase::serve(Now now, Alarm& alarm) {
    if (is_busy_) return;
    const std::uint64_t chores_in_ms = status_.chores_ms - std::min(status_.chores_ms, now.wall.ms);
    Instant due = lazy_until_.value_or(Instant::max());
    if (needs_look_ || !next_.work.empty() || chores_in_ms == 0) due = now.monotonic;
    const Instant again = begun_at_ + std::chrono::milliseconds(kLookAgainMs);
    if (status_.chores_ms != kNever)
        due = std::min(
            {due, again,
             now.monotonic + std::chrono::milliseconds(std::min(chores_in_ms, kLookAgainMs))});
    if (!notice_.empty()) due = std::min(due, again);
    if (is_failing()) {
        const Instant retry = begun_at_ + kPauseAfterFailure;
        due = failure_.empty() ? std::min(due, retry) : retry;
    }
    if (due <= now.monotonic)
        begin(now, needs_look_ || chores_in_ms == 0 || now.monotonic >= again);
    else if (due != Instant::max())
        alarm.set(due);
}

void QueueDatabase::flush(Now now) {
    may_keep_jobs_ = false;
    if (lazy_until_ || !next_.work.empty()) begin(now, false);
}

void QueueDatabase::begin(Now now, bool does_chores) {
    const auto transaction = std::make_shared<Transaction>(std::exchange(next_, {}));
    transaction->does_chores = does_chores;
    if (std::exchange(may_keep_jobs_, true) && !does_chores &&
        transaction->jobs.size() > kScatteredMin && lazy_until_ > now.monotonic)
        next_.jobs.swap(transaction->jobs);
    else
        lazy_until_.reset();
    is_busy_ = true;
    needs_look_ = false;
    backlog_ = 0;
    begun_at_ = now.monotonic;
    const auto work = [transaction, time = now.wall, role = twin_role_, max_jobs = max_jobs_,
                       is_keyed = is_keyed_](JobStore& store) {
        store.set_time(time);
        store.set_twin_role(role);
        store.set_max_jobs(max_jobs);
        if (is_keyed) store.make_keyed();
        for (const JobRange& jobs : with_joined_confirmations(transaction->jobs)) store.apply(jobs);
        for (const auto& [id, failure] : transaction->failures) store.note_failure(id, failure);
        if (transaction->does_chores) store.do_chores();
        for (const QueueDisk::Work& one : transaction->work) one(store);
        transaction->status = store.status();
        transaction->news = store.take_news();
    };
    disk_.run(file_, work,
              [this, alive = std::weak_ptr(is_alive_), transaction,
               on_done = std::exchange(on_done_, {})](const QueueDisk::Outcome& outcome) {
                  if (alive.expired()) return;
                  end(*transaction, outcome);
                  for (const OnDone& one : on_done) one(outcome.is_saved);
                  on_change();
              });
}

void QueueDatabase::end(Transaction& transaction, const QueueDisk::Outcome& outcome) {
    charge_.set(charge_.size() - transaction.reserved);
    is_busy_ = false;
    is_known_ = true;
    exists_ = outcome.is_saved || !outcome.problem.empty();
    notice_ = outcome.notice;
    if (outcome.is_reset) {
        ++resets_;
        status_ = {};
    }
    if (outcome.is_saved) {
        status_ = std::move(transaction.status);
        move_to_end(news_, transaction.news);
    }
    is_salvaging_ = outcome.is_salvaging;
    needs_look_ |= is_salvaging_ && status_.has_room;
    failure_.clear();
    if (!outcome.problem.empty())
        apply(std::move(transaction.jobs), std::move(transaction.failures), begun_at_);
    failure_ = outcome.problem;
}

std::string QueueDatabase::problem() const {
    if (!failure_.empty()) return failure_;
    return status_.has_room ? notice_ : "its disk is full";
}

}  // namespace hearsay::host
