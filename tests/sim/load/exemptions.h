#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace hearsay::sim {

// What the simulations' rules are applied to. An exemption's shares are of the cases of one check.
enum class Check : std::uint8_t {
    delivery,       // a message and a subscriber that wants it
    job,            // a job of a queue group
    receipt,        // a message that a subscriber gets
    job_start,      // a job that a worker gets
    run,            // a request and a host that runs it
    deadline,       // a request
    answer,         // a request for which there is a responder
    sync,           // a second in which a program watches values
    value,          // such a second and a value, if the host is current
    host_delivery,  // a message and a host that wants it, in load and churn plans
    delay,          // the same, for the time that it takes under churn
    queued_job,     // a job that a durable queue has accepted
    queued_start,   // one that a worker gets
    delayed_start,  // the same, if it has a delay
};

// Every reason for which a rule is waived. exemptions.cc says what each rests on.
enum class Exemption : std::uint8_t {
    none,
    restricted,
    reader_ended,
    publisher_crashed,
    gone_before_asked,
    gap_never_came,
    gap_dropped,
    gap_restarted,
    not_linked,
    job_restricted,
    job_without_worker,
    job_publisher_crashed,
    job_gap,
    job_outlasts_story,
    unconfirmed,
    repeat_after_crash,
    unknown_id,
    split,
    confirmation_lost,
    retried,
    responder_ended,
    asker_away,
    waits_for_flood,
    request_in_fault,
    catching_up,
    owner_away,
    owner_out_of_reach,
    host_not_linked,
    known_to_nobody,
    host_reported_gap,
    no_bystander,
    slow_host,
    only_copy,
    duplicate_id,
    after_fault,
    wrong_clock,
};

// Counts how much the rules do not see. An exemption *covers* a case if the rule could be broken
// there without an objection, and is *used* if it was.
class ExemptionCounts {
public:
    // Counts one case, and returns whether to object to it.
    bool judge(Check check, Exemption exemption, bool is_broken);
    ExemptionCounts& operator+=(const ExemptionCounts& other);

    // A line for each exemption whose check has had cases.
    std::string table() const;
    // The lines of those that are above a recorded share.
    std::vector<std::string> excesses() const;

private:
    struct Count {
        std::uint64_t covered = 0;
        std::uint64_t used = 0;
    };

    std::vector<std::string> lines(bool only_excesses) const;

    std::map<Check, std::uint64_t> cases_;
    std::map<Exemption, Count> counts_;
};

}  // namespace hearsay::sim
