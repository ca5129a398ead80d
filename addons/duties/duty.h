#pragma once

#include <cstdint>
#include <optional>

#include "api/cut_off.h"
#include "api/names.h"
#include "platform/clock.h"
#include "platform/network_state.h"

// What hosts say about duties, and the order that all of them compute alike. API.md has the
// values; hosts of other releases read them and must come to the same order.
namespace hearsay::duties {

using namespace platform;

inline constexpr std::string_view kRanSuffix = "/ran";
inline constexpr std::string_view kRunningSuffix = "/running";
// For a word to reach all hosts and theirs to come back, also when it has to be repaired once.
inline constexpr Span kSettle = 500ms;

struct Duty {
    std::string name;
    std::vector<std::string> preferred;  // names, keys or @roles, the best first
    std::size_t among = 0;               // more than half of so many have to stand for it
    std::vector<std::string> command;

    std::string key() const { return std::string(api::kDutyPrefix) + name; }
    std::string ran_key() const { return key() + std::string(kRanSuffix); }
    std::string running_key() const { return key() + std::string(kRunningSuffix); }
    std::string tries_key() const { return key() + "/tries"; }
    // For a DaemonWatcher.
    std::vector<std::string> keys() const {
        return {key(), ran_key(), running_key(), tries_key(), api::resumed_key()};
    }
};

// One program that would do a duty.
struct Standing {
    std::string host;
    std::string run;              // its token
    std::int64_t since_ms = 0;    // by its own clock
    std::int64_t preference = 0;  // the higher, the more
    std::int64_t term = 0;        // 0: it waits. Else it holds: see term_for()
    std::int64_t urgency = 0;     // raised to go before those who let their turn pass

    std::string value() const;
    bool operator==(const Standing&) const = default;
};

// That `once` was run.
struct Ran {
    std::string host;
    std::string label;
    std::string run;
    std::int64_t due_ms = 0;  // when it was called there, by the clock there
    bool reports_exit = false;  // a stored record may lack the key "exit"
    std::optional<int> exit_code = std::nullopt;

    std::string value() const;
};

// 1 to 64 letters, digits and . _ - @
bool is_duty_name(std::string_view name);
// The lowest comes first. It depends on the duty, so that duties spread over the hosts.
std::uint64_t lot_of(std::string_view key, std::string_view host);

// Terms below this count hosts; the others are times.
inline constexpr std::int64_t kMinorityTermMax = 1'000'000;
// The term with which this host would take a duty. Of two holders the higher one stays, in every
// release. A host that reaches most of the network takes the time, and so displaces a holder that
// was cut off. Any other takes the number of hosts that it reaches, and so yields when it is back.
// Hosts that failed well before `last_holder` did are not with it, and count for neither side.
std::int64_t term_for(const NetworkState& picture, std::int64_t highest_seen, std::int64_t now_ms,
                      const std::string& last_holder);

// Whether this host has lost touch with that one, which has not stopped cleanly. A suspect counts,
// or the heir of a lost holder would start before the other hosts of that side have failed too.
bool is_lost(const Host& host);
// Whether this host was cut off less than api::kCutOffWait ago, and no queue was resumed since.
bool is_cut_off(const NetworkState& picture, std::int64_t now_ms);

// Those that the keeper's rules allow, the next to take it first.
std::vector<Standing> standings_in(const NetworkState& picture, const std::string& key);
// As each host remembers it, the latest first. Every copy has the exit code that any of them has.
std::vector<Ran> runs_in(const NetworkState& picture, const std::string& key);

// {"duties": [...]}, as `hearsay duties --json` prints it.
std::string duties_json(const NetworkState& picture);

}  // namespace hearsay::duties
