#include "daemon/api/lines/reader.h"

#include <algorithm>
#include <utility>

#include "wire/limits.h"

namespace hearsay::host {
namespace {

// A buffer that grew for a large payload is given back once it is empty.
constexpr std::size_t kBufferKept = std::size_t{128} << 10;

constexpr std::string_view kBlanks = " \t\r\n";

bool is_blank(std::string_view line) { return line.find_first_not_of(kBlanks) == line.npos; }

bool begins_object(std::string_view line) {
    const std::size_t first = line.find_first_not_of(kBlanks);
    return first != line.npos && line[first] == '{';
}

bool ends_within(std::string_view line) {
    const std::size_t last = line.find_last_not_of(kBlanks);
    return last != line.npos && std::string_view("{[,:").find(line[last]) != line.npos;
}

// RFC 9112, 3. A line that is too long is judged by its beginning, as a URL can have any length.
bool is_http_request(std::string_view line) {
    const std::size_t method_size = line.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ-");
    if (method_size == 0 || method_size == line.npos || line[method_size] != ' ') return false;
    return line.size() > kApiLineSizeMax || line.find(" HTTP/") != line.npos;
}

// By how much the line changes the depth of brackets. nullopt: a string has no end.
std::optional<int> depth_change(std::string_view line) {
    int change = 0;
    bool is_in_string = false;
    for (std::size_t i = 0; i < line.size(); ++i) {
        const char c = line[i];
        if (c == '"') is_in_string = !is_in_string;
        if (is_in_string && c == '\\') ++i;
        if (is_in_string) continue;
        change += c == '{' || c == '[' ? 1 : c == '}' || c == ']' ? -1 : 0;
    }
    if (is_in_string) return std::nullopt;
    return change;
}

}  // namespace

void ApiReader::feed(ByteView bytes) {
    if (state_ == State::dead) return;
    ++feeds_;
    if (begin_ > buffer_.size() / 2) {
        buffer_.erase(buffer_.begin(), buffer_.begin() + static_cast<std::ptrdiff_t>(begin_));
        begin_ = 0;
    }
    buffer_.insert(buffer_.end(), bytes.begin(), bytes.end());
}

void ApiReader::trim(bool keeps_usual) {
    if (buffer_.capacity() <= std::max(4 * buffered(), keeps_usual ? kBufferKept : 0)) return;
    buffer_ = Bytes(buffer_.begin() + static_cast<std::ptrdiff_t>(begin_), buffer_.end());
    begin_ = 0;
}

std::size_t ApiReader::awaited() const {
    if (state_ != State::payloads || next_index_ == request_.sizes.size()) return 0;
    const std::uint64_t size = request_.sizes[next_index_];
    return size > wire::kPayloadSizeMax ? 0 : static_cast<std::size_t>(size);
}

ByteView ApiReader::payload() const { return ByteView(buffer_).subspan(begin_, held_); }

void ApiReader::drop(std::size_t size) {
    begin_ += size;
    scanned_ = line_begin_ = 0;
    depth_ = 0;
}

void ApiReader::finish_step() {
    drop(held_);
    held_ = 0;
}

ApiReader::Step ApiReader::next() {
    finish_step();
    while (true) {
        if (to_skip_ > 0) {
            const auto size = static_cast<std::size_t>(
                std::min<std::uint64_t>(to_skip_, buffer_.size() - begin_));
            drop(size);
            to_skip_ -= size;
            if (to_skip_ > 0) return Step::nothing;
        }
        const State before = state_;
        const std::size_t begin_before = begin_;
        Step step = Step::nothing;
        switch (state_) {
            case State::dead:
                return Step::nothing;
            case State::line:
            case State::rest_of_line:
                step = next_line();
                break;
            case State::payloads:
                step = next_payload();
                break;
        }
        const bool has_moved = state_ != before || begin_ != begin_before || to_skip_ > 0;
        if (step != Step::nothing || !has_moved) return step;
    }
}

bool ApiReader::goes_on(std::string_view line) {
    if (depth_ == 0 && (!begins_object(line) || !ends_within(line))) return false;
    depth_ += depth_change(line).value_or(-depth_);
    return depth_ > 0;
}

std::optional<std::size_t> ApiReader::find_end() {
    const std::string_view rest = text_of(ByteView(buffer_).subspan(begin_));
    while (true) {
        const std::size_t newline = rest.find('\n', scanned_);
        if (newline == rest.npos) {
            scanned_ = rest.size();
            return has_ended_ && !rest.empty() ? std::optional(rest.size()) : std::nullopt;
        }
        const std::string_view line = rest.substr(line_begin_, newline - line_begin_);
        // No request has another within: this one was broken off.
        if (depth_ > 0 && begins_object(line)) return line_begin_ - 1;
        if (state_ == State::rest_of_line || !goes_on(line)) return newline;
        scanned_ = line_begin_ = newline + 1;
    }
}

ApiReader::Step ApiReader::next_line() {
    const ByteView rest = ByteView(buffer_).subspan(begin_);
    const auto end = find_end();
    const std::size_t size = end.value_or(rest.size());
    const std::size_t with_newline = std::min(size + 1, rest.size());
    if (state_ == State::rest_of_line) {
        drop(with_newline);
        if (end) state_ = State::line;
        return Step::nothing;
    }
    // Behind a TCP forwarder, a web page could otherwise send requests as the body of a POST.
    if (const std::string_view line = text_of(rest.first(size));
        is_first_line_ && (end || size > kApiLineSizeMax) && !is_blank(line)) {
        is_first_line_ = false;
        if (is_http_request(line)) {
            state_ = State::dead;
            return refuse({"", "bad_json", "this socket takes JSON lines, and not HTTP", true});
        }
    }
    if (size > kApiLineSizeMax) {
        state_ = State::rest_of_line;
        request_ = ApiRequest{};
        return refuse({"", "line_too_long", "the line is longer than 64 KiB", false});
    }
    if (!end) return Step::nothing;
    const Step step = take_line(text_of(rest.first(size)));
    drop(with_newline);
    return step;
}

ApiReader::Step ApiReader::refuse(ApiProblem problem) {
    problem_ = std::move(problem);
    return Step::problem;
}

// A payload was longer than its size said: what was left of it stands before this request. Who
// counts characters finds it out here, and the request, which is whole, is skipped with what
// follows it.
bool ApiReader::finds_miscount(std::string_view line) {
    constexpr int kTries = 16;  // the rest of a payload may have brackets too
    if (!size_before_ || begins_object(line)) return false;
    std::size_t at = line.find('{');
    for (int i = 0; i < kTries && at != line.npos; ++i, at = line.find('{', at + 1)) {
        const auto problem = parse_api_request(line.substr(at), operations_, request_);
        if (problem && problem->code == "bad_json") continue;
        problem_ = {request_.id, "bad_request",
                    "the payload before this request was announced with " +
                        std::to_string(*size_before_) + " bytes, and had " + std::to_string(at) +
                        " more: a size counts bytes, not characters; this request was not served",
                    problem && problem->is_fatal};
        return true;
    }
    return false;
}

ApiReader::Step ApiReader::take_line(std::string_view line) {
    if (is_blank(line)) return Step::nothing;
    std::optional<ApiProblem> problem;
    if (finds_miscount(line)) {
        problem = problem_;
    } else {
        problem = parse_api_request(line, operations_, request_);
    }
    size_before_.reset();
    if (problem && problem->is_fatal) {
        state_ = State::dead;
    } else if (problem) {
        for (const std::uint64_t size : request_.sizes)
            to_skip_ += std::min(size, ~std::uint64_t{0} - to_skip_);
    } else if (!request_.sizes.empty()) {
        state_ = State::payloads;
        next_index_ = 0;
    }
    return problem ? refuse(std::move(*problem)) : Step::request;
}

ApiReader::Step ApiReader::next_payload() {
    if (next_index_ == request_.sizes.size()) {
        state_ = State::line;
        size_before_ = request_.sizes.back();
        return Step::nothing;
    }
    const std::uint64_t size = request_.sizes[next_index_];
    is_too_large_ = size > wire::kPayloadSizeMax;
    const std::size_t here = buffer_.size() - begin_;
    if (!is_too_large_ && size > here) {
        if (!has_ended_) return Step::nothing;
        state_ = State::dead;
        return refuse({request_.id, "bad_size",
                       "a payload was announced with " + std::to_string(size) +
                           " bytes, and the input ended after " + std::to_string(here),
                       true});
    }
    payload_index_ = next_index_++;
    if (is_too_large_) {
        to_skip_ = size;
        return Step::payload;
    }
    held_ = static_cast<std::size_t>(size);
    return Step::payload;
}

}  // namespace hearsay::host
