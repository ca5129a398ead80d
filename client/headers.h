#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace hearsay::client {

using HeaderList = std::vector<std::pair<std::string, std::string>>;

HeaderList read_headers(std::string_view object);
// Returns a JSON object, or "" for no headers.
std::string headers_object(const HeaderList& headers);
// The same for texts of the form "NAME=VALUE". Throws Error.
std::string headers_object(const char* const* headers, std::size_t count);

// Decides which headers a handle sends. Those that a responder sets while it works on a question
// usually hold that caller's trace id, so they must not leave with another caller's reply.
// All headers here are as headers_object() returns them.
class OutgoingHeaders {
public:
    void set(std::string object);
    const std::string& current(bool is_reply) const;

    void note_next() { is_at_question_ = false; }
    void note_question();
    void note_reply();

private:
    std::string lasting_;
    std::optional<std::string> temporary_;  // until the next question
    bool has_replied_ = false;              // with the temporary headers
    bool is_at_question_ = false;           // the last hearsay_next() gave one
    std::size_t open_questions_ = 0;
};

}  // namespace hearsay::client
