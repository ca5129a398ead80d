#pragma once

#include "tests/sim/programs/history.h"
#include "tests/sim/world/network.h"

namespace hearsay::sim {

// Holds what programs see against the promises of docs/DELIVERY.md, QUEUE-GROUPS.md and API.md:
//
//   lost       Each wanted message arrives, or its reader gets a gap.
//   missing    One that a reachable host still has arrives, gap or no gap.
//   past       So does one from the time that its reader has asked for.
//   repeat     Nothing comes twice without the flag, and nothing confirmed comes again.
//   early      Nothing comes from before its reader began.
//   forbidden  Nothing is handed over that its host knows to be forbidden.
//   order      An ordered reader gets a connection's messages as they were published.
//   false gap  No gap speaks of the store or a restart unless the reader has lost something there.
//   twice      A request runs at most once on a host, and one for one reply on one host.
//   unstarted  A request of which its asker hears that nothing has run, has not.
//   request    A request ends by its deadline, and is answered if it can be.
class Judge {
public:
    Judge(History& history, Network& network) : history_(history), network_(network) {}

    void check_handed(std::size_t host, std::size_t message);
    // Each also enters it into the history.
    void note_message(ReaderHistory& reader, std::size_t message, bool may_repeat);
    void note_gap(ReaderHistory& reader, gossip::ReplayGap reason);
    // When all faults have ended long ago, and every program runs.
    void check_end();
    void object(std::string_view rule, const std::string& what);

    // The first breach of each rule.
    const std::map<std::string, std::string, std::less<>>& breaches() const { return breaches_; }

private:
    bool wants(const ReaderHistory& reader, const MessageHistory& message) const;
    bool is_exempt(const MessageHistory& message) const;
    bool is_known(const MessageHistory& message, std::size_t host) const;
    bool is_held(const MessageHistory& message) const;
    bool is_calm(Instant from, Instant until) const;
    bool may_have_lost(const ReaderHistory& reader) const;
    void check_order(const ReaderHistory& reader, std::size_t message);
    void check_job_start(const ReaderHistory& worker, std::size_t message, bool may_repeat);
    void check_reader(const ReaderHistory& reader);
    void check_jobs();
    void check_runs(const RequestHistory& request, const std::string& name);
    void check_requests();
    std::string describe(const ReaderHistory& reader) const;
    std::string describe(std::size_t message) const;

    History& history_;
    Network& network_;
    std::map<std::string, std::string, std::less<>> breaches_;
};

}  // namespace hearsay::sim
