#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "api/run.h"
#include "client/requests.h"

namespace hearsay::client {
using api::RunOffsets;
using api::RunOrder;
using api::RunReport;
using api::RunState;
using api::RunStep;
}  // namespace hearsay::client

// The initiating side of a run: docs/add-ons/REMOTE-EXECUTION.md.
namespace hearsay::client::runs {

using Clock = std::chrono::steady_clock;
using Span = std::chrono::milliseconds;

// A number of hosts, or a percentage of them.
struct Quota {
    std::uint32_t count = 0;
    std::uint32_t percent = 0;

    bool is_set() const { return count != 0 || percent != 0; }
    std::size_t of(std::size_t hosts) const { return percent != 0 ? hosts * percent / 100 : count; }
};

// What the words of a command say about its host.
enum class Disruption : std::uint8_t {
    none,
    possible,  // they mention a reboot, as `sh -c 'test -e FLAG && reboot'` does
    certain,   // the program itself reboots or powers off
};
Disruption disruption_of(const RunOrder& order);

// What the caller has asked for.
struct Plan {
    // A guess: a server with much memory takes five minutes in its firmware alone.
    static constexpr Span kWaitTimeout = std::chrono::minutes(15);

    std::vector<std::string> to;
    // Whether the caller has asked for sealing. All that has fixed recipients is sealed anyway.
    Secrecy secrecy = Secrecy::plain;
    RunOrder order{RunStep::start, ""};
    std::uint32_t later_ms = 0;
    std::optional<std::vector<std::string>> needs;  // files; none: not stated
    Quota at_once;
    Quota max_failures;
    Span pause{0};
    bool waits_for_reboot = false;
    std::string service;  // that has to be healthy afterwards
    Span wait_timeout = kWaitTimeout;
    std::function<void(const std::string& key, const std::string& label, int stream,
                       std::string_view bytes)>
        on_output;

    bool is_rolling() const { return at_once.is_set(); }
    // Whether each online host is told individually when to start, also with `later_ms`.
    bool is_staged() const { return is_rolling() || waits_for_reboot || !service.empty(); }
    // The command takes its host down for good, and no option waits for a return.
    bool powers_off() const;
    api::RunConditions conditions() const;
    // Throws Error if it cannot be run.
    void check() const;
};

std::string new_run_id();

}  // namespace hearsay::client::runs
