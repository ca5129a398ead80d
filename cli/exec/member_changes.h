#pragma once

#include <chrono>
#include <deque>
#include <map>
#include <optional>

#include "api/members.h"
#include "cli/shared/visit.h"

namespace hearsay::client {

// Makes the member events of `events --reconnect` add up across a restart of the daemon.
//
// A daemon that starts reports every member as joined, and none that has gone meanwhile. So this
// class remembers the living members. After a gap it drops the events that say nothing new, and
// once the daemon has caught up, it makes events for the rest of the difference.
class MemberChanges {
public:
    // Passes every item on as it is.
    MemberChanges() = default;
    // Reads the members. Call it before asking for events, so that no join passes for old.
    MemberChanges(const Globals& globals, Visit& visit);

    // In the place of client.next(0). The item is valid until the next call.
    std::optional<hearsay_item> next(Client& client);
    // After how long next() has work even if the daemon sends nothing; -1: never.
    int wait_ms() const;

private:
    using Clock = std::chrono::steady_clock;
    struct Event {
        std::string line, kind, name, label;
    };

    bool is_news(const hearsay_item& item);
    void look();
    void report_difference(const std::vector<api::Member>& members);
    void report(const char* kind, const api::Member& member);

    const Globals* globals_ = nullptr;           // null: it passes every item on
    std::map<std::string, api::Member> living_;  // by key, as the events so far have it
    std::optional<Clock::time_point> look_at_;
    std::optional<Clock::time_point> gap_at_;  // until the difference has been reported
    bool drops_repeats_ = false;  // from a gap until the events before the difference are read
    std::deque<Event> events_;
    Event current_;
};

}  // namespace hearsay::client
