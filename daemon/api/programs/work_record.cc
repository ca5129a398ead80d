#include "daemon/api/programs/work_record.h"

#include <algorithm>

#include "daemon/messaging/groups/update.h"

namespace hearsay::host {
namespace {

constexpr std::array kWorkKindNames{"request", "queue", "group"};
constexpr std::array kWorkCauseNames{"", "error", "timeout", "crash", "overload"};
// The moving average gives the last task this share, as one in so many.
constexpr int kLatencyWeight = 16;

}  // namespace

void WorkRecord::note(const WorkEnd& end) {
    const bool is_done = end.outcome == WorkEnd::Outcome::done;
    if (end.outcome == WorkEnd::Outcome::overload) {
        ++dropped_;
        dropped_at_ = end.at;
    } else {
        ++(is_done ? done_ : failed_);
        recent_.add(!is_done, end.at);
        latency_ = latency_ ? *latency_ + (end.took - *latency_) / kLatencyWeight : end.took;
        if (is_done) return;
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

void WorkRecord::set_error(std::string_view text, std::string_view topic) {
    error_ = error_line(text);
    topic_ = topic;
}

void WorkRecord::append(const WorkRecord& later) {
    WorkRecord sum = later;
    sum.recent_ = recent_;
    sum.recent_.append(later.recent_);
    sum.done_ += done_;
    sum.failed_ += failed_;
    sum.dropped_ += dropped_;
    *this = std::move(sum);
}

std::string_view WorkRecord::problem(Instant since) const {
    if (recent_.is_failing(since)) return "failing";
    return dropped_at_ > since ? "dropping" : "";
}

void WorkRecord::describe(api::Client& listed, Instant now) const {
    listed.done += done_;
    listed.failed = failed_;
    listed.dropped = dropped_;
    listed.latency = latency_;
    listed.cause = cause_;
    if (!cause_.empty()) listed.cause_age = now - troubled_at();
    listed.error = error_;
}

void WorkLedger::note(const WorkEnd& end) {
    auto& entries = by_kind_.at(static_cast<std::size_t>(end.kind));
    auto found = entries.find(end.subject);
    if (found == entries.end()) {
        const bool has_room = entries.size() - entries.count("") < kSubjectsMax;
        found = entries.try_emplace(std::string(has_room ? end.subject : "")).first;
        found->second.totals.buckets.resize(api::kLatencyBoundsUs.size() + 1);
    }
    found->second.used_at = end.at;
    api::WorkTotals& totals = found->second.totals;
    if (end.outcome == WorkEnd::Outcome::overload) return void(++totals.dropped);
    ++(end.outcome == WorkEnd::Outcome::done ? totals.done : totals.failed);
    const auto took_us = static_cast<std::uint64_t>(end.took / std::chrono::microseconds(1));
    ++totals.buckets[static_cast<std::size_t>(
        std::ranges::lower_bound(api::kLatencyBoundsUs, took_us) - api::kLatencyBoundsUs.begin())];
    totals.time += end.took;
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
