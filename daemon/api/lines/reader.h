#pragma once

#include <optional>

#include "base/bytes.h"
#include "daemon/api/lines/request.h"

namespace hearsay::host {

// Cuts what a client sends into requests and their payloads, however the bytes arrive, and finds
// back into step behind a line that cannot be read. Touches no socket.
//
// Use: feed(), then next() until it says `nothing`. A request is followed by one `payload` for
// each of its sizes, in order. A problem has no payloads: they are skipped unseen.
//
// A request stands on one line, or on several as JSON is printed for people: then the first one
// ends within it, with a comma, a colon or an opening bracket.
//
// Holds at most a line, or one payload, and what was fed beyond it.
class ApiReader {
public:
    enum class Step {
        nothing,  // until more is fed
        request,
        payload,
        problem,  // when fatal, nothing is read any more
    };

    explicit ApiReader(ApiOperations operations) : operations_(operations) {}

    void feed(ByteView bytes);
    // Nothing more will be fed: what has begun is a whole request by now, or a problem.
    void end() { has_ended_ = true; }
    Step next();

    // Of the last step; valid until the next call of next() or feed().
    const ApiRequest& request() const { return request_; }
    const ApiProblem& problem() const { return problem_; }
    // The payload of the last step, valid likewise. After a feed() ask again.
    ByteView payload() const;
    std::size_t payload_index() const { return payload_index_; }
    // The sizes of the request's later payloads, and what has been fed behind this one.
    std::span<const std::uint64_t> later_sizes() const {
        return std::span(request_.sizes).subspan(next_index_);
    }
    ByteView later_bytes() const { return ByteView(buffer_).subspan(begin_ + held_); }
    // So many of those, with so many bytes together, get no step of their own.
    void skip_later(std::size_t count, std::size_t bytes) {
        next_index_ += count;
        held_ += bytes;
    }
    // Over wire::kPayloadSizeMax: payload() is empty and its bytes are skipped as they come.
    bool is_payload_too_large() const { return is_too_large_; }

    // How often feed() has been called.
    std::uint64_t feeds() const { return feeds_; }
    // Bytes fed and not used up, the current step's payload included.
    std::size_t buffered() const { return buffer_.size() - begin_; }
    std::size_t capacity() const { return buffer_.capacity(); }
    // The size of the payload that next() waits for; zero: it waits for none.
    std::size_t awaited() const;
    // Gives back the buffer if it is mostly empty. One of the usual size stays if `keeps_usual`.
    void trim(bool keeps_usual);

private:
    enum class State { line, rest_of_line, payloads, dead };

    // Where the request at the beginning ends, or the line that is none. nullopt: not here yet.
    std::optional<std::size_t> find_end();
    bool goes_on(std::string_view line);
    Step next_line();
    Step next_payload();
    Step take_line(std::string_view line);
    bool finds_miscount(std::string_view line);
    Step refuse(ApiProblem problem);
    void finish_step();
    void drop(std::size_t size);

    ApiOperations operations_;
    Bytes buffer_;
    std::uint64_t feeds_ = 0;
    std::size_t begin_ = 0;
    std::size_t scanned_ = 0;     // bytes after begin_ that find_end() has seen
    std::size_t line_begin_ = 0;  // after begin_: of the last line, in a request of several
    int depth_ = 0;               // of brackets, before that line
    std::size_t held_ = 0;     // bytes of the payload given out
    std::uint64_t to_skip_ = 0;
    State state_ = State::line;
    std::size_t next_index_ = 0;
    std::size_t payload_index_ = 0;
    bool is_too_large_ = false;
    bool has_ended_ = false;
    bool is_first_line_ = true;                 // only blank lines have come so far
    std::optional<std::uint64_t> size_before_;  // of the payload right before this line
    ApiRequest request_;
    ApiProblem problem_;
};

}  // namespace hearsay::host
