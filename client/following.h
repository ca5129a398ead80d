#pragma once

#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/hearsay.h"

namespace hearsay::client {

// What a handle that follows topics has given out, so that the daemon hears what is finished and
// nothing is given out twice, whatever the daemon remembers.
//
// A message that was given out is remembered until the daemon has answered that it is finished.
// Bound: what the daemon sends without a confirmation, and what was not answered of that when a
// connection ended, for an hour.
//
// To finish the oldest or the newest costs the same however many wait.
class Following {
public:
    // The members of a subscribe request, to be sent again for each connection.
    void begin(std::string request) { request_ = std::move(request); }
    // More topics.
    void add(std::string request) { more_.push_back(std::move(request)); }
    bool is_on() const { return !request_.empty(); }
    const std::string& request() const { return request_; }
    const std::vector<std::string>& more_requests() const { return more_; }

    // A connection has ended: the daemon sends again what it does not know to be finished.
    void begin_anew();
    // False: it has been given out before.
    bool receive(const std::string& id);
    // In any order.
    void finish(const std::string& id);
    void finish_all(const std::set<std::string_view>& except = {});
    struct Finished {
        std::string id;
        bool is_alone = false;  // else all before it are finished too
    };
    // Whether so many are finished in a row, or any out of turn.
    bool has_finished(std::size_t at_least) const;
    // What to confirm, when there is so much. `request` is the id of the request that will do it.
    std::optional<Finished> take_finished(std::uint64_t request, std::size_t at_least);
    // The id of the newest request that has no answer yet.
    std::optional<std::uint64_t> unanswered() const;
    // Whether the daemon knew what was confirmed. False: no such request is under way.
    bool note_answer(std::string_view request, bool is_known);

private:
    using Clock = std::chrono::steady_clock;
    struct Given {
        bool is_finished = false;
        Clock::time_point at;
    };
    struct Received {
        std::string id;
        bool is_finished = false;
    };
    struct Asked {
        std::uint64_t request = 0;
        std::vector<std::string> ids;
    };

    void note_finished(Received& message);

    std::string request_;
    std::vector<std::string> more_;
    std::map<std::string, Given, std::less<>> given_before_;  // and may come again
    std::deque<Received> received_;    // over this connection, and not confirmed
    std::size_t finished_ = 0;         // of those
    std::size_t finished_in_row_ = 0;  // of those, from the first on
    std::deque<Asked> asked_;
};

// Adds what makes a subscribe request one of a reader with a name. False: the name is none.
bool add_follow_options(const hearsay_follow_options& options, std::string& request);

}  // namespace hearsay::client
