#include "tests/sim/load/exemptions.h"

#include <algorithm>
#include <iomanip>
#include <sstream>

#include "base/insist.h"

namespace hearsay::sim {
namespace {

struct ExemptionRow {
    Check check;
    Exemption exemption;
    const char* name;
    // In percent of the check's cases. docs/decisions/building.md says how they are chosen.
    double covered_max;
    double used_max;
    // A page of docs/ and words from it, which tests/sim/exemptions_test.py looks up. Or "harm",
    // and what a program suffers although the manual does not say so.
    const char* page;
    const char* ground;
};

// A new row or a higher share changes a promise, and needs its reason in a design note.
// clang-format off
constexpr ExemptionRow kExemptions[]{
    {Check::delivery, Exemption::restricted, "restricted", 15, 14, "API.md",
     "Messages whose publisher has since been banned, or has lost the role for their topic, are "
     "left out."},
    {Check::delivery, Exemption::reader_ended, "reader ended", 3, 3, "MESSAGING.md",
     "Receives new messages. Exits with code 3 when the daemon stops."},
    {Check::delivery, Exemption::publisher_crashed, "publisher crashed", 2, 2, "DELIVERY.md",
     "If a publisher crashes before it has sent a message to any other host, the message is "
     "lost, and no host reports a gap."},
    {Check::delivery, Exemption::gone_before_asked, "gone before asked", 8, 7, "API.md",
     "With an age, what had expired before the `subscribe` is no gap."},
    {Check::delivery, Exemption::gap_never_came, "gap never came", 5, 5, "API.md",
     "messages that did not reach this host, or expired while its daemon was stopped"},
    {Check::delivery, Exemption::gap_dropped, "gap dropped", 25, 4, "API.md",
     "the memory was full, or the reader so slow that messages expired"},
    {Check::delivery, Exemption::gap_restarted, "gap restarted", 19, 8, "API.md",
     "what was delivered before the daemon's last start, and no neighbour has brought again"},
    {Check::delivery, Exemption::not_linked, "not linked", 4, 3, "DELIVERY.md",
     "A host is covered from the moment its first neighbour tells it of messages"},

    {Check::job, Exemption::job_restricted, "job restricted", 28, 15, "QUEUE-GROUPS.md",
     "No job is handed out once its publisher is banned or has lost the role"},
    {Check::job, Exemption::job_without_worker, "job without worker", 16, 14, "QUEUE-EDGE-CASES.md",
     "If no recipient is in the group, they are not its jobs, and nobody reports them."},
    {Check::job, Exemption::job_publisher_crashed, "job publisher crashed", 5, 3, "DELIVERY.md",
     "If a publisher crashes before it has sent a message to any other host"},
    {Check::job, Exemption::job_gap, "job gap", 45, 6, "QUEUE-GROUPS.md",
     "Jobs that a host has missed, or cannot account for, are a `gap`."},
    {Check::job, Exemption::job_outlasts_story, "job outlasts story", 13, 2, "harm",
     "A job whose message has left every store is reported only when it expires, up to an hour "
     "later."},

    {Check::receipt, Exemption::unconfirmed, "unconfirmed", 3, 3, "API.md",
     "after a reconnect you may get messages again whose confirmation was not answered"},
    {Check::receipt, Exemption::repeat_after_crash, "repeat after crash", 31, 31, "DELIVERY.md",
     "messages may come a second time, with the `repeat` flag"},
    {Check::receipt, Exemption::unknown_id, "unknown id", 3, 3, "API.md",
     "some of it may have been seen"},

    {Check::job_start, Exemption::split, "split", 53, 3, "QUEUE-GROUPS.md",
     "In a partition both sides may do a job"},
    {Check::job_start, Exemption::confirmation_lost, "confirmation lost", 36, 2, "QUEUE-GROUPS.md",
     "After a fault a job may come again"},

    {Check::run, Exemption::retried, "retried", 14, 5, "REQUEST-REPLY.md",
     "With `--retry`, another responder is also tried"},
    {Check::run, Exemption::responder_ended, "responder ended", 8, 5, "API.md",
     "If a responder disconnects, another gets its open requests, unless they are for one reply."},

    {Check::deadline, Exemption::asker_away, "asker away", 27, 6, "harm",
     "A request ends late if its asker's host is paused, and never if that stops."},
    {Check::deadline, Exemption::waits_for_flood, "waits for flood", 27, 4, "harm",
     "On a full or lossy link, a request to all hosts can end up to 5 s after its timeout."},

    {Check::answer, Exemption::request_in_fault, "request in fault", 92, 36, "REQUEST-REPLY.md",
     "No reply arrived before the timeout."},

    {Check::sync, Exemption::catching_up, "catching up", 63, 16, "MEMBERSHIP.md",
     "It has not caught up in time, and works with what it knows."},

    {Check::value, Exemption::owner_away, "owner away", 21, 8, "KEY-VALUE.md",
     "while the command runs and the host is alive"},
    {Check::value, Exemption::owner_out_of_reach, "owner out of reach", 26, 2, "MEMBERSHIP.md",
     "In a partition each side lists the other's hosts as failed"},

    {Check::host_delivery, Exemption::host_not_linked, "host not linked", 45, 10, "DELIVERY.md",
     "A host is covered from the moment its first neighbour tells it of messages"},
    {Check::host_delivery, Exemption::known_to_nobody, "known to nobody", 5, 5, "DELIVERY.md",
     "If a publisher crashes before it has sent a message to any other host"},
    {Check::host_delivery, Exemption::host_reported_gap, "host reported gap", 30, 30, "DELIVERY.md",
     "or that host reports a gap"},

    {Check::delay, Exemption::no_bystander, "no bystander", 50, 40, "DELIVERY.md",
     "A host that crashes, pauses, restarts or leaves delays messages between the others by at "
     "most 0.5 s."},
    {Check::delay, Exemption::slow_host, "slow host", 40, 20, "DELIVERY.md",
     "When a publisher's messages queue for over half a second before some link, that publisher "
     "waits."},

    {Check::queued_job, Exemption::only_copy, "only copy", 2, 1, "QUEUES.md",
     "it succeeds with one copy and a warning"},
    {Check::queued_job, Exemption::duplicate_id, "duplicate id", 8, 5, "QUEUES.md",
     "Drops duplicates, which are jobs with the same id and topic"},

    {Check::queued_start, Exemption::after_fault, "after fault", 99, 50, "QUEUES.md",
     "Without faults no job runs twice. After a fault it may"},

    {Check::delayed_start, Exemption::wrong_clock, "wrong clock", 45, 10, "QUEUE-EDGE-CASES.md",
     "A wrong clock can move a delay or a deadline"},
};
// clang-format on

}  // namespace

bool ExemptionCounts::judge(Check check, Exemption exemption, bool is_broken) {
    ++cases_[check];
    if (exemption == Exemption::none) return is_broken;
    INSIST(std::ranges::any_of(kExemptions, [&](const ExemptionRow& row) {
        return row.exemption == exemption && row.check == check;
    }));
    Count& count = counts_[exemption];
    ++count.covered;
    if (is_broken) ++count.used;
    return false;
}

ExemptionCounts& ExemptionCounts::operator+=(const ExemptionCounts& other) {
    for (const auto& [check, cases] : other.cases_) cases_[check] += cases;
    for (const auto& [exemption, count] : other.counts_) {
        counts_[exemption].covered += count.covered;
        counts_[exemption].used += count.used;
    }
    return *this;
}

std::vector<std::string> ExemptionCounts::lines(bool only_excesses) const {
    std::vector<std::string> result;
    for (const ExemptionRow& row : kExemptions) {
        if (!cases_.contains(row.check)) continue;
        const std::uint64_t cases = cases_.at(row.check);
        const Count count = counts_.contains(row.exemption) ? counts_.at(row.exemption) : Count{};
        const double covered =
            100 * static_cast<double>(count.covered) / static_cast<double>(cases);
        const double used = 100 * static_cast<double>(count.used) / static_cast<double>(cases);
        if (only_excesses && covered <= row.covered_max && used <= row.used_max) continue;
        std::ostringstream line;
        line << std::fixed << std::setprecision(1) << std::setw(24) << row.name << " covers "
             << std::setw(5) << covered << "% (at most " << std::setw(5) << row.covered_max
             << "), is used in " << std::setw(5) << used << "% (at most " << std::setw(5)
             << row.used_max << "): " << count.covered << " and " << count.used << " of " << cases;
        result.push_back(line.str());
    }
    return result;
}

std::string ExemptionCounts::table() const {
    std::string text;
    for (const std::string& line : lines(false)) text += line + '\n';
    return text;
}

std::vector<std::string> ExemptionCounts::excesses() const { return lines(true); }

}  // namespace hearsay::sim
