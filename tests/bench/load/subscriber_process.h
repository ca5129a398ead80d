#pragma once

#include <sys/types.h>

#include <cstdint>

#include "tests/bench/load/ledger.h"
#include "tests/bench/load/options.h"

namespace hearsay::load {

// A subscriber in a child process, for a system whose node is a library: nodes in one process would
// share threads and caches, as those of real hosts cannot. Payloads stay in the child, which tells
// only what it has counted. Failures throw std::runtime_error.
class SubscriberProcess {
public:
    // Forks, so this process must not have other threads yet.
    SubscriberProcess(const Options& options, std::size_t endpoint);
    ~SubscriberProcess();
    SubscriberProcess(const SubscriberProcess&) = delete;
    SubscriberProcess& operator=(const SubscriberProcess&) = delete;

    void subscribe() const;  // returns when the child's node is up
    bool is_warm();
    // Waits until the child has received so many, at most until `until_ns`.
    Receipts finish(std::uint64_t expected, std::uint64_t until_ns);

private:
    Receipts receipts_;
    int socket_ = -1;
    pid_t pid_ = -1;
    bool is_warm_ = false;
};

}  // namespace hearsay::load
