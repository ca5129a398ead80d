#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/clients.h"
#include "daemon/messaging/port/recent_outcomes.h"
#include "daemon/messaging/port/work_end.h"

namespace hearsay::host {

// What one program has done and lost in one of its roles. Its size is fixed.
class WorkRecord {
public:
    void note(const WorkEnd& end);
    // Of a subscriber. `cause` is a literal.
    void note_dropped(std::uint64_t count, std::string_view cause, Instant now);
    // Of a caller, whose call may go on waiting.
    void note_absence(Instant now);
    void set_error(std::string_view text, std::string_view topic);
    // Continues this record with that of a later program.
    void append(const WorkRecord& later);

    // "failing" or "dropping", if it has failed or lost anything since then; else empty.
    std::string_view problem(Instant since) const;
    Instant troubled_at() const { return std::max(recent_.failed_at(), dropped_at_); }
    Instant used_at() const { return std::max(ended_at_, troubled_at()); }
    std::optional<Duration> latency() const { return latency_; }
    // Its counts, latency, cause and error.
    void describe(api::Client& listed, Instant now) const;
    // These three are of its last failure or loss.
    WorkEnd::Kind kind() const { return kind_; }
    const std::string& subject() const { return subject_; }
    const std::string& topic() const { return topic_; }

private:
    std::uint64_t done_ = 0;
    std::uint64_t declined_ = 0;
    std::uint64_t failed_ = 0;
    std::uint64_t dropped_ = 0;
    RecentOutcomes recent_;
    std::optional<Duration> latency_;
    Instant dropped_at_ = Instant::min();
    Instant ended_at_ = Instant::min();  // of its last task
    std::string_view cause_;
    WorkEnd::Kind kind_{};
    std::string subject_;
    std::string topic_;
    std::string error_;
};

void add_to_totals(api::WorkTotals& totals, const WorkEnd& end);

// The sums over all programs, for monitoring. They outlast the programs, so they only rise.
class WorkLedger {
public:
    // Each becomes a label, and a service may have a pattern for each of its users.
    static constexpr std::size_t kSubjectsMax = 64;
    static constexpr Duration kIdleKeptFor = std::chrono::hours(1);

    void note(const WorkEnd& end);
    // If all places of a kind are taken, makes room for the subjects that are in use now.
    void forget_idle(Instant now);
    std::vector<api::WorkTotals> list() const;

private:
    struct Entry {
        api::WorkTotals totals;
        Instant used_at;
    };

    std::array<std::map<std::string, Entry, std::less<>>, 3> by_kind_;
};

}  // namespace hearsay::host
