#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/hearsay.hpp"
#include "client/run/host.h"

namespace hearsay::client::runs {

// What this host's daemon has recorded of an earlier run: docs/reference/API.md, "runs".
struct Recorded {
    std::string id;  // whole, also if a prefix was asked for
    std::vector<std::string> to;
    bool is_active = false;  // a client is still driving it
    Hosts hosts;
    api::RunConditions conditions;

    // Nullopt: it has none. Throws Error.
    static std::optional<Recorded> read(Client& daemon, const std::string& id);
};

// Writes the promised hosts of a run and their states to this host's daemon: docs/reference/API.md,
// "run.record".
class RecordWriter {
public:
    explicit RecordWriter(Client& daemon) : daemon_(daemon) {}

    // Becomes the client that drives the run.
    void drive(const Plan& plan);
    // Only adds to the record of an earlier run.
    void amend(const std::string& id) { id_ = id; }

    void note(const Host& host) { unwritten_.insert(host.id); }
    // Writes the hosts that were noted. Throws Error, and then they stay noted.
    // False: the daemon has it in memory only.
    bool write(const Hosts& hosts, bool waits_for_disk);
    void release();

private:
    void send(const std::string& members);

    Client& daemon_;
    std::string id_;       // empty: nothing is recorded
    std::string opening_;  // makes a connection the driver
    bool is_staged_ = false;
    std::optional<Clock::time_point> driving_connection_;
    std::set<std::string> unwritten_;
};

}  // namespace hearsay::client::runs
