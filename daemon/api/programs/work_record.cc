#include "daemon/api/programs/work_record.h"

#include <algorithm>

#include "daemon/messaging/groups/update.h"

namespace hearsay::host {
namespace {

constexpr std::array kWorkKindNames{"request", "queue", "group"};
constexpr std::array kWorkCauseNames{"", "", "error", "timeout", "crash", "overload", "absent"};
// The moving average gives the last task this share, as one in so many.
constexpr int kLatencyWeight = 16;

}  // namespace

void WorkRecord::note(const WorkEnd& end) {
    using enum WorkEnd::Outcome;
    ended_at_ = end.at;
    if (end.outcome == overload || end.outcome == absent) {
        ++(end.outcome == absent ? failed_ : dropped_);
        dropped_at_ = end.at;
    } else {
        ++(end.has_failed() ? failed_ : end.outcome == done ? done_ : declined_);
        recent_.add(end.has_failed(), end.at);
        latency_ = latency_ ? *latency_ + (end.took - *latency_) / kLatencyWeight : end.took;
        if (!end.has_failed()) return;
    }
    cause_ = kWorkCauseNames.at(static_cast<std::size_t>(end.outcome));
    kind_ = end.kind;
    subject_ = end.subject;
    set_error(end.error, end.topic);
}

void WorkRecord::note_dropped(std::uint64_t count, std::string_view cause, Instant now) {
    dropped_ += count;
    dropped_at_ = now;
    cause_ = cause;
}

void WorkRecord::note_absence(Instant now) { note_dropped(0, "absent", now); }

void WorkRecord::set_error(std::string_view text, std::string_view topic) {
    error_ = error_line(text);
    topic_ = topic;
}

void WorkRecord::append(const WorkRecord& later) {
    WorkRecord sum = later;
    sum.recent_ = recent_;
    sum.recent_.append(later.recent_);
    sum.done_ += done_;
    sum.declined_ += declined_;
    sum.failed_ += failed_;
    sum.dropped_ += dropped_;
    sum.dropped_at_ = std::max(dropped_at_, later.dropped_at_);
    if (later.troubled_at() < troubled_at()) sum.cause_ = cause_;
    *this = std::move(sum);
}

std::string_view WorkRecord::problem(Instant since) const {
    if (recent_.is_failing(since)) return "failing";
    return dropped_at_ > since ? "dropping" : "";
}

void WorkRecord::describe(api::Client& listed, Instant now) const {
    listed.done += done_;
    listed.declined = declined_;
    listed.failed = failed_;
    listed.dropped = dropped_;
    listed.latency = latency_;
    listed.cause = cause_;
    if (!cause_.empty()) listed.cause_age = now - troubled_at();
    listed.error = error_;
}

void add_to_totals(api::WorkTotals& totals, const WorkEnd& end) {
    using enum WorkEnd::Outcome;
    totals.buckets.resize(api::kLatencyBoundsUs.size() + 1);
    if (end.outcome == overload) return void(++totals.dropped);
    if (end.outcome == absent) return void(++totals.absent);
    ++(end.has_failed() ? totals.failed : end.outcome == done ? totals.done : totals.declined);
    const auto took_us = static_cast<std::uint64_t>(end.took / std::chrono::microseconds(1));
    ++totals.buckets[static_cast<std::size_t>(
        std::ranges::lower_bound(api::kLatencyBoundsUs, took_us) - api::kLatencyBoundsUs.begin())];
    totals.time += end.took;
}

void WorkLedger::note(const WorkEnd& end) {
    auto& entries = by_kind_.at(static_cast<std::size_t>(end.kind));
    auto found = entries.find(end.subject);
    if (found == entries.end()) {
        const bool has_room = entries.size() - entries.count("") < kSubjectsMax;
        found = entries.try_emplace(std::string(has_room ? end.subject : "")).first;
    }
    found->second.used_at = end.at;
    add_to_totals(found->second.totals, end);
}

void WorkLedger::forget_idle(Instant now) {
    for (auto& entries : by_kind_)
        if (entries.size() >= kSubjectsMax)
            std::erase_if(entries,
                          [&](const auto& one) { return now - one.second.used_at > kIdleKeptFor; });
}

std::vector<api::WorkTotals> WorkLedger::list() const {
    std::vector<api::WorkTotals> listed;
    for (std::size_t kind = 0; kind < by_kind_.size(); ++kind)
        for (const auto& [subject, entry] : by_kind_[kind]) {
            listed.push_back(entry.totals);
            listed.back().kind = kWorkKindNames.at(kind);
            listed.back().subject = subject;
        }
    return listed;
}

}  // namespace hearsay::host
