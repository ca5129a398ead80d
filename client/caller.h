#pragma once

#include <chrono>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "client/connection.h"

namespace hearsay::client {

// Carries the requests of hearsay_call() for any number of threads, on one connection with short
// lines (API.md). That is not the handle's own connection, so a call never waits for the handle's
// lock. The library has no thread: one of the waiting threads reads for all, and wakes another when
// it leaves (the leader/followers pattern).
class Caller {
public:
    struct Question {
        const std::string& path;
        std::string_view naming;  // the request with the program's name; empty: it has none
        std::string_view members;
        std::string_view payload;
        std::chrono::steady_clock::time_point give_up_at;  // then it is cancelled
    };
    struct Response {
        Failure failure;         // HEARSAY_OK: `frame` is the daemon's answer or refusal
        bool is_unsent = false;  // the daemon has certainly not got the request
        Frame frame = {};
        std::string peer = {};  // the event that describes the host which has answered
    };

    Response ask(const Question& question);
    // The connection closes when its last call has ended.
    void disconnect();

private:
    class Link;

    std::mutex mutex_;  // also guards the links
    std::shared_ptr<Link> link_;
};

}  // namespace hearsay::client
