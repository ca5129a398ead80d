#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>

struct hearsay_client;

namespace hearsay::client {

// What has become of the messages of hearsay_post(). They are written at once, so the socket's
// buffer and the daemon's limit of pending messages bound how many have no answer.
struct Posted {
    std::set<std::uint64_t> unanswered;  // the ids of their requests
    std::size_t failed = 0;              // since the last hearsay_flush()
    std::string refusal;                 // of the first of those; empty: its connection ended

    // False: the request is another one.
    bool note_answer(std::uint64_t request, std::string_view line);
    void note_end_of_connection();
};

// To be called before a handle is freed. If one of its posted messages has failed, and no
// hearsay_flush() has told the program, the process will end with a failure.
void settle_posts(hearsay_client* handle) noexcept;

}  // namespace hearsay::client
