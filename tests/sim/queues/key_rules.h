#pragma once

#include "tests/sim/queues/lease_workers.h"

// The promises of a keyed queue, as an observer outside hearsay can check them. Each function fails
// the running test for what it finds.
namespace hearsay::sim {

// alone: no two jobs of one key are with workers now, running or prefetched.
void judge_alone(const QueueHosts& hosts, const LeaseWorkers& workers);

// order: a job first starts after each earlier job of its key has been confirmed. A job is earlier
// if it came first on the same connection, or if its publisher was answered before the other job
// was published and neither reply has warned. Returns how many pairs of the second kind it has
// checked.
std::size_t judge_order(const QueueHosts& hosts);

}  // namespace hearsay::sim
