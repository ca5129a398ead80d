#pragma once

#include <string>
#include <vector>

#include "cli/shared/text.h"
#include "client/hearsay.hpp"
#include "client/replies.h"
#include "platform/json.h"

namespace hearsay::client {

inline constexpr int kExitOk = 0;
inline constexpr int kExitRefused = 1;
inline constexpr int kExitUsage = 2;
inline constexpr int kExitNotRunning = 3;
// How the sentence begins when the socket is not for this user.
inline constexpr const char* kNoPermission = "you may not use ";
inline constexpr const char* kCannotWrite = "cannot write to standard output";

// Ends the command with a code and a sentence on standard error. Caught in main() only.
struct Stop {
    int exit_code;
    std::string text;
};

// What every verb is given.
struct Globals {
    std::string socket;  // empty: $HEARSAY_SOCKET or the default
    std::string color = "auto";
    Painter paint;
    std::vector<std::string> words;  // the command line as it was typed, without the program

    // After the arguments have been read.
    void decide_color();
    // Makes the user's the current one if the socket is theirs.
    void decide_installation() const;
};

// Prints what to do next to standard error.
void advise(const std::string& text);
// Prints a warning there, once however often it is met.
void warn_once(const std::string& text);
// Prints there which host slows publishing, if one does; at most once a minute.
void tell_slowed(const std::string& why);

// The connection of one run of the command. Everything that goes wrong is a Stop.
class Visit {
public:
    static constexpr int kTimeoutMs = 15'000;

    // The time limit is for connecting and for each answer. A publish waits for as long as the
    // daemon holds it back.
    explicit Visit(const Globals& globals, int timeout_ms = kTimeoutMs);

    // The reply to {"op": op, ...members}.
    Json ask(const char* op, const Json& members = Json::object());
    // Likewise, for the replies that api/ has structs for.
    template <typename Reply>
    Reply ask(const Json& members = Json::object()) {
        const std::string line = ask_line(Reply::kOperation, members);
        return use([&](Client&) { return read_reply<Reply>(line); });
    }
    // For what is not asking: runs `work` with the client and turns its errors into Stops.
    template <typename Work>
    auto use(Work work) {
        try {
            return work(client_);
        } catch (const Error& error) {
            throw stop_for(error);
        }
    }

    Client& client() { return client_; }
    Stop stop_for(const Error& error) const;

private:
    std::string ask_line(const char* op, const Json& members);

    Client client_;
};

// The sentence and the exit code for a daemon that cannot be used: no socket, no permission, no
// answer are three different things to do something about.
Stop stop_for(const Error& error, const std::string& socket_path);

// How a member is named: "label", which tells two of one name apart; "name" where there is no
// label; the beginning of its key, if it is known by nothing else. Printable.
std::string label_of(const Json& member);
template <typename Host>
requires requires(Host host) { host.short_id; }
std::string label_of(const Host& host) {
    return printable(!host.label.empty()  ? host.label
                     : !host.name.empty() ? host.name
                                          : host.short_id);
}
// None is "-".
std::string optional_rtt(std::optional<Duration> rtt);
// Signed ("+2ms", "-1.5s"); none is "-".
std::string optional_offset(std::optional<Duration> offset);
inline std::string age_text(Duration age) { return age_text(seconds_in(age)); }
inline std::string size_text(std::uint64_t bytes) { return bytes_text(static_cast<double>(bytes)); }
inline std::string total_text(std::uint64_t count) {
    return count_text(static_cast<double>(count));
}

// What a reading verb prints with --json: the reply with "schema" in front, without "id" and "ok".
void print_json(const Json& reply);
// For streams: one line, as it is.
void print_json_line(const Json& object);
Json with_schema(const Json& reply);
// A list of the entries as the daemon sent them, so that keys of a newer one pass through.
template <typename Entry>
Json sources_of(const std::vector<Entry>& entries) {
    Json list = Json::array();
    for (const Entry& entry : entries) list.push_back(Json::parse(entry.json));
    return list;
}

}  // namespace hearsay::client
