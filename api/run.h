#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/names.h"
#include "api/words.h"

// What `hearsay run` and the hosts that run it say to each other: RUN-PROTOCOL.md. Each
// payload is a line of JSON and then bytes, so that words and outputs need be no text.
namespace hearsay::api {

inline constexpr std::size_t kRunQuestionMax = std::size_t{1} << 20;    // any question's limit
inline constexpr std::size_t kRunKeptOrderMax = std::size_t{64} << 10;  // any kept message's
inline constexpr std::size_t kRunSealOverhead = 137;  // of an order that is sealed for one host
inline constexpr std::size_t kRunSealPerHost = 88;    // and for each further host
inline constexpr std::size_t kRunReadMax = std::size_t{256} << 10;  // of output in one answer
inline constexpr std::size_t kRunKeyPrefixMin = 16;                 // of a key in `offsets`

enum class RunStep : std::uint8_t { look, start, exec, needs, wait, read, stop, unknown };
constexpr auto words_of(RunStep) {
    return std::array{"look", "start", "exec", "needs", "wait", "read", "stop", "unknown"};
}

// Of one host in a run: docs/add-ons/REMOTE-EXECUTION.md, "States".
enum class RunState : std::uint8_t {
    // What a host reports itself.
    unstarted,
    running,
    ok,
    failed,
    refused,
    skipped,
    // What only the client of the run can say.
    asked,
    waiting,
    rebooting,
    checking,
    later,
    off,
    silent,
    lost,
    too_old,  // only in stored records of runs
    unknown,
};
constexpr auto words_of(RunState) {
    return std::array{"new",    "running", "ok",        "failed",   "refused", "skipped",
                      "asked",  "waiting", "rebooting", "checking", "later",   "off",
                      "silent", "lost",    "too_old",   "unknown"};
}
constexpr bool is_result(RunState state) {
    return state == RunState::ok || state == RunState::failed;
}

// Lower-case hex digits, and "/N" if it is that of a message.
bool is_run_id(std::string_view id);

// Whether an order may set this variable: a name as in a shell, and none of HEARSAY_*.
bool is_run_variable(std::string_view name);

// Positions in a command's standard output and standard error, or counts of their bytes.
struct RunOffsets {
    std::uint64_t out = 0;
    std::uint64_t err = 0;

    bool operator==(const RunOffsets&) const = default;
};

// What has to hold after a command before its host counts as done: the --wait options.
struct RunConditions {
    bool reboot = false;
    std::string service = {};  // that has to be healthy
    std::uint64_t timeout_s = 0;

    bool is_set() const { return reboot || !service.empty(); }
    // Of a host whose command has succeeded, until it is seen to meet them.
    RunState pending_state() const { return reboot ? RunState::rebooting : RunState::checking; }
    bool operator==(const RunConditions&) const = default;

    static void fields(auto& field, auto& self) {
        field.required("reboot", self.reboot);
        field.required("healthy", self.service);
        field.required("timeout", self.timeout_s);
    }
};

// A file offer that stood when its sender made an order.
struct RunFile {
    std::string id;    // of its message
    std::string name;  // empty if it is sealed
    std::string created;
    std::vector<std::string> to;  // keys, tags and roles; empty: all hosts
    std::string hash = {};        // of its content; empty if sealed, and in some stored orders
    std::uint64_t need = 0;       // which of the stated files it is a version of, from 1

    bool operator==(const RunFile&) const = default;
};

// Preconditions of text(): every string but `words`, `script` and `input` is UTF-8, and no word has
// a NUL.
struct RunOrder {
    RunStep step = RunStep::unknown;
    std::string id = {};          // "" in a message, whose own it has
    std::uint64_t timeout_s = 0;  // 0: the host's
    std::vector<std::string> words = {};

    // These four go only with the steps "exec" and "needs".
    std::string input = {};
    std::string script = {};  // runs in place of words[0], which is then only its name
    std::string directory = {};
    std::map<std::string, std::string> environment = {};

    // How many files the sender has stated. None: it has not, and all of `files` count. Above 0
    // only with the step "needs".
    std::optional<std::uint64_t> needs = {};

    bool is_live = false;      // keep the output for "read"
    bool reboots = false;      // after it, start nothing until the host has rebooted
    bool is_recorded = false;  // the sender's daemon stores the reports as they arrive
    // Its user has not asked for secrecy, so it is logged and reported like a plain order.
    bool is_sealed_by_default = false;
    std::map<std::string, std::string> hosts = {};  // promised ones: label by key
    RunConditions conditions = {};                  // the target only repeats them in its report
    std::vector<RunFile> files = {};                // a queued order waits for them

    // For "read": what the asker has, by key or its first kRunKeyPrefixMin characters.
    std::map<std::string, RunOffsets> offsets = {};
    std::uint64_t read_max = 0;  // bytes in one answer; 0: kRunReadMax

    bool starts() const {
        return step == RunStep::start || step == RunStep::exec || step == RunStep::needs;
    }
    bool needs_files() const { return needs.value_or(0) > 0; }
    bool needs_exec() const {
        return !input.empty() || !script.empty() || !directory.empty() || !environment.empty();
    }
    RunOffsets offsets_of(std::string_view key) const;

    std::string text() const;
    static std::optional<RunOrder> read(std::string_view text);
    // Only `step`, `id` and the first of `words`, as read() finds them, and also of an order that
    // read() refuses: a host of another release may take it.
    static RunOrder outline(std::string_view text);
    bool operator==(const RunOrder&) const = default;
};

// A piece of live output.
struct RunChunk {
    RunOffsets at = {};  // of its first bytes; beyond those asked for if output was dropped
    std::string out = {};
    std::string err = {};

    RunOffsets end() const { return {at.out + out.size(), at.err + err.size()}; }
    bool operator==(const RunChunk&) const = default;
};

struct RunReport {
    RunState status = RunState::unknown;
    std::string why = {};
    int exit_code = -1;
    std::string user = {};
    std::string output = {};  // empty if there is a `chunk`

    // A stored report may lack any of these.
    std::string cause = {};                  // `why` for programs
    std::vector<std::string> features = {};  // initiators of 0.6.0 test them
    std::string boot = {};                   // the host's boot id now
    std::string began_boot = {};             // and when the command started
    std::optional<std::uint64_t> size = {};  // of all that it printed
    std::uint64_t capped_timeout_s = 0;      // the host's limit, if the order asked for more
    bool is_receipt = false;                 // a kept report whose output has been dropped
    std::optional<RunChunk> chunk = {};
    RunConditions conditions = {};  // of its order
    bool is_own_shutdown = false;   // with the cause "shutdown": the command had asked for it
    bool powers_off = false;        // with the cause "shutting_down": it is known to be no reboot

    // Whether the host is `ok` if it meets these conditions, and only then.
    bool depends_on(const RunConditions& wanted) const {
        return wanted.is_set() && (status == RunState::ok || (wanted.reboot && is_own_shutdown));
    }

    std::string text() const;
    static std::optional<RunReport> read(std::string_view text);
    bool operator==(const RunReport&) const = default;
};

}  // namespace hearsay::api
