#pragma once

#include <map>
#include <optional>
#include <string>

#include "client/run/recovery.h"

namespace hearsay::client::runs {

// What the initiator does next with a host.
enum class Step : std::uint8_t {
    look,     // asks whether it would run the command
    wait,     // for its turn
    recheck,  // looks again, as its turn has come
    start,
    follow,  // asks how the command is doing
    stop,
    probe,  // asks whether it is up: see Recovery
    park,   // offline, with a queued order that the rest of the run may still cancel
    done,
};

// A host of a run. REMOTE-EXECUTION.md has the states of `report` and their transitions.
struct Host {
    std::string id;
    std::string label;
    std::string word = {};  // for the `to` of a queued order; empty: its key
    RunReport report{RunState::asked};
    Step step = Step::look;

    // What the initiating host knows without asking it.
    std::optional<RunReport> recorded = {};
    std::optional<RunReport> reported = {};  // to a queued order
    bool has_sealed_report = false;          // which only the host that queued the order can read
    bool is_queued = false;                  // an order that still stood is addressed to it
    bool lacks_order = false;                // it has not acknowledged that
    bool is_reinstalled = false;             // the order was for its former key
    api::RunConditions conditions = {};      // of the run
    Clock::time_point recorded_at = {};
    bool is_secondhand = false;  // only other hosts have seen it, so no order names its key

    bool is_cancelled = false;
    bool misses_cancel = false;  // the daemon could not store the cancellation of the queued order

    // What it has said.
    Recovery::Before before = {};
    bool said_new = false;
    bool may_have_started = false;  // then a refusal only hides how it went
    RunOffsets received = {};
    std::uint64_t dropped = 0;  // bytes of live output
    std::optional<Recovery> recovery = {};

    std::string question = {};  // that it has yet to answer
    Clock::time_point ask_at = {};
    Clock::time_point heard_at = {};
    Clock::time_point refuse_at = {};  // until then, its handlers may be restarting
    std::optional<Clock::time_point> missing_since = {};

    bool is_over() const { return step == Step::done; }
    // Whether it may be out of service because of this run.
    bool is_busy() const { return step >= Step::recheck && step <= Step::probe; }

    // Its state when it has said nothing about the run. `seen` is what happened instead:
    // RunState::off, "silent", "refused", or "skipped" if it does not know the run.
    RunReport state_unheard(RunReport seen) const;
    // Its state when it has said this about an earlier run.
    RunReport state_heard(RunReport said) const;
    // What it has yet to be seen to meet, after this result of an earlier run.
    std::optional<api::RunConditions> open_conditions(const RunReport& said) const;
};

using Hosts = std::map<std::string, Host>;  // by key

inline bool is_result(const RunReport& report) { return api::is_result(report.status); }

// Its command has ended, and the host has not been seen to meet the --wait options.
inline bool is_recovering(const RunReport& report) {
    return report.status == RunState::rebooting || report.status == RunState::checking;
}

}  // namespace hearsay::client::runs
