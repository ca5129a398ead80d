#pragma once

#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/statements/catalog.h"
#include "daemon/gossip/statements/member.h"
#include "daemon/gossip/store/chunk_store.h"
#include "daemon/gossip/store/progress.h"

// Hosts before 0.5.0 list no catalogs, and answer neither a CheckpointRequest nor a StartQuery.
// Beside them, clocks and timers estimate whether this host has caught up and what is older than
// it. Add no cases here.
namespace hearsay::gossip::older_hosts {

// Returns false while the neighbour has yet to say what it reads.
bool is_older(const Link& link);

// Silence means an empty table, so equal digests count only after five rounds.
inline constexpr Duration kSilenceCountsAfter = std::chrono::seconds(1);
// A neighbour with nothing to compare counts only after a better one has had time to link.
inline constexpr Duration kUncomparedCountsAfter = std::chrono::seconds(10);
// Every release passes members on, but those before 0.3.0 do not say when it is done. Programs of
// 0.4.0 allow as long.
inline constexpr Duration kMembersCountAfter = std::chrono::seconds(2);
// Work waits only this long for what no neighbour compares, as groups and queues of 0.4.0 do.
inline constexpr Duration kUncomparedDeadline = std::chrono::milliseconds(500);
// Two hosts may differ for good: one has less room, or follows another admin key.
inline constexpr Duration kDifferingCountsAfter = std::chrono::minutes(1);

// The age of the link from which this host is taken to have that neighbour's statements.
// `awaits_better`: it has not been current yet, and another neighbour may know more.
Duration time_to_catch_up(const Catalog& catalog, std::size_t index, bool awaits_better,
                          const Link& link);

// Beside an older neighbour, the numbers that this host heard of while it was joining are old.
// Returns whether fewer numbers are owed than before.
bool excuse_by_joining_time(const Links& links, Progress& progress);

// The first number whose loss is reported. `publisher` may be null.
std::uint64_t first_owed(const Core& core, const Progress& progress, const StreamKey& key,
                         const Member* publisher);

// What a host knows of a crash that its record of questions does not cover. The times are Unix
// times, plus the clock skew that is accepted.
struct Crash {
    std::uint64_t restarted_ms = 0;
    std::uint64_t recorded_since_ms = 0;
    bool is_recent = false;  // neighbours are still bringing what they have stored
};
bool may_have_run(const Core& core, const StoredBatch& question, const Letter& letter,
                  const Crash& crash);

}  // namespace hearsay::gossip::older_hosts
