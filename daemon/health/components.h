#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "daemon/health/setup.h"
#include "daemon/node/findings.h"

namespace hearsay::host {

// The state of hearsay's other programs on this host (docs/decisions/services.md#health).
class Components {
public:
    // Three reports may be lost to a restart of either side.
    static constexpr Duration kSilenceMax = std::chrono::seconds(10);
    // For so long one that has died is shown, though nothing says that it should run.
    static constexpr Duration kDeathShownFor = std::chrono::minutes(10);
    // systemd restarts the units after one or two seconds, so a loop has reached this in ten.
    static constexpr std::size_t kCrashesInLoop = 4;
    static constexpr Duration kCrashWindow = std::chrono::seconds(30);

    struct Report {
        std::string run;                    // differs with each start of the program
        std::vector<std::string> problems;  // "CODE: TEXT"; of a failure, its cause
        bool is_stopping = false;
        bool has_failed = false;
        std::string cause = {};  // why it takes no remote commands
    };
    struct Problem {
        std::string code;
        std::string text;
    };
    struct State {
        std::string_view name;
        // "running", "down", "restarting"; "unknown" while it or the daemon may be starting
        std::string_view state;
        std::string cause;       // of the last failure, if the program has said it
        std::vector<Problem> problems;
    };
    using Look = std::function<ComponentSetup(std::string_view name)>;

    explicit Components(Instant started) : started_(started) {}

    // False: no component of this name reports.
    bool take(const std::string& name, Report report, Instant now);
    // Report::cause of one that runs, else empty.
    std::string_view cause_of(std::string_view name, Instant now) const;
    // Of those that run or should run.
    std::vector<State> states(const Look& look, Instant now) const;

private:
    struct Heard {
        Report report;
        Instant at;
        std::deque<Instant> crashes;  // the latest kCrashesInLoop
    };

    std::optional<State> reported_state(std::string_view name, bool is_configured,
                                        Instant now) const;

    Instant started_;
    std::map<std::string, Heard, std::less<>> heard_;
};

// Errors for those that do not work, notices for the problems of the others.
std::vector<Finding> component_findings(const std::vector<Components::State>& states);

}  // namespace hearsay::host
