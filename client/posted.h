#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

struct hearsay_client;

namespace hearsay::client {

// What has become of the requests that wait for no answer. The socket's buffer and the daemon's
// limit of pending requests bound how many have none.
struct Posted {
    // By the id of each request, how many messages it has. A reply or a confirmation has none.
    std::map<std::uint64_t, std::size_t> unanswered;
    std::size_t failed = 0;  // messages, since the last hearsay_flush()
    std::string refusal;     // of the first of those; empty: its connection ended
    bool has_outcomes = false;  // a job's confirmation was posted since then

    // False: the request is another one.
    bool note_answer(std::uint64_t request, std::string_view line);
    void note_failure(std::size_t count, std::string_view its_refusal = {});
    void note_end_of_connection();
};

// Posted messages in a row with the same topic, options and headers, which wait to share a request.
struct PostBatch {
    std::string members;  // of that request, but for its sizes and headers
    std::string headers;
    std::string sizes;  // with commas between them
    std::string payloads;
    std::size_t count = 0;

    bool has_room(std::size_t size) const;
    void add(std::string_view payload);
    // With the sizes.
    std::string request() const;
};

// To be called before a handle posts anything, so that the end of the program waits for the
// answers.
void note_poster(hearsay_client* handle);
// To be called before a handle is freed. If one of its posted messages has failed, and no
// hearsay_flush() has told the program, the process will end with a failure.
void settle_posts(hearsay_client* handle) noexcept;

}  // namespace hearsay::client
