#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

// What `hearsay run` and the hosts that run it say to each other: docs/API.md, "run". Each payload
// is a line of JSON and then bytes, so that words and outputs need be no text.
namespace hearsay::client {

inline constexpr const char* kRunTopic = "hearsay/run";
inline constexpr const char* kRanTopic = "hearsay/ran/";  // and the id

// Lower-case hex digits, and "/N" if it is that of a message.
bool is_run_id(std::string_view id);

// Of `payload_base64` in the daemon's list of kept messages, where reports wait.
std::string bytes_of_base64(std::string_view text);

struct RunOrder {
    std::string step;             // "look", "start", "wait", "stop"
    std::string id;               // "" in a message, whose own it has
    std::uint64_t timeout_s = 0;  // 0: the host's
    std::vector<std::string> words = {};

    std::string text() const;
    static std::optional<RunOrder> read(std::string_view text);
    bool operator==(const RunOrder&) const = default;
};

struct RunReport {
    std::string status;  // "new", "running", "ok", "failed", "refused", "skipped"
    std::string why = {};
    int exit_code = -1;
    std::string user = {};
    std::string output = {};

    std::string text() const;
    static std::optional<RunReport> read(std::string_view text);
    bool operator==(const RunReport&) const = default;
};

}  // namespace hearsay::client
