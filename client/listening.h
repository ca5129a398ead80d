#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "client/hearsay.h"

namespace hearsay::client {

// What a handle listens to, so that another connection can go on where one has ended.
class Listening {
public:
    // After the daemon has said yes to the same.
    void subscribe(const char* const* topics, std::size_t count,
                   const hearsay_subscribe_options* options);
    // `topics` null: all.
    void unsubscribe(const char* const* topics, std::size_t count);
    void set_events(bool on) { has_events_ = on; }
    // Members of a request that every connection has to begin with, beside the topics; "": no more.
    // `what` is "answer", "watch" or "set KEY".
    void repeat(const std::string& what, std::string request);
    // In the child of a fork: the values are its parent's.
    void let_go_of_values();
    const std::map<std::string, std::string>& repeated() const { return repeated_; }
    // A message has been given out.
    void note_message(const std::string& id) { last_id_ = id; }

    bool has_topics() const { return !topics_.empty(); }
    bool has_events() const { return has_events_; }
    const std::string& last_id() const { return last_id_; }
    // Members of a subscribe request for what came after that message; when it is "", for all that
    // the first request was meant to bring.
    std::string request_after(const std::string& id) const;

private:
    using Clock = std::chrono::steady_clock;

    std::vector<std::string> topics_;
    std::string since_id_;
    std::uint32_t since_ms_ = 0;
    int ordered_ = 0;  // as in hearsay_subscribe_options
    bool has_events_ = false;
    Clock::time_point began_{};
    std::int64_t began_uptime_ms_ = 0;  // less since_ms_, so it can be negative
    std::string last_id_;
    std::map<std::string, std::string> repeated_;
};

}  // namespace hearsay::client
