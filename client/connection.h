#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/hearsay.h"

namespace hearsay::client {

// When a call gives up; nullopt: never.
using Deadline = std::optional<std::chrono::steady_clock::time_point>;
Deadline deadline_in(int timeout_ms);
// The time that is left, as poll(2) takes it.
int poll_ms(const Deadline& deadline);

struct Failure {
    hearsay_code code = HEARSAY_OK;
    std::string text;
};

// A line as it came, and the payloads behind it.
struct Frame {
    std::string line;
    std::vector<std::string> payloads;
    std::size_t size() const;
};

// Bytes to and from the daemon, in frames.
class Connection {
public:
    Connection() = default;
    explicit Connection(std::function<void()> before_close)
        : before_close_(std::move(before_close)) {}
    ~Connection() { close(); }
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    Failure open(const std::string& path, const Deadline& deadline);
    void close();
    int fd() const { return fd_; }
    // False in the child of a fork: each process would take the other's replies. It passes on to a
    // child that is left alone with it, as when a program puts itself into the background.
    bool is_ours();

    // Whether the daemon is there and has read enough for a short write not to wait.
    bool has_room() const;
    // All of it. Reads what comes meanwhile, so that two full pipes cannot wait for each other.
    Failure write(std::string_view bytes, const Deadline& deadline);
    // The same, leaving in `bytes` what is not written: for going on after a timeout.
    Failure write_rest(std::string_view& bytes, const Deadline& deadline);
    // The next frame. HEARSAY_TIMEOUT: none in time; what has come of it is kept.
    Failure read(Frame& frame, const Deadline& deadline);
    // Whether bytes have been read from the socket that may hold a whole frame.
    bool has_input() const;

private:
    // One more read(2). HEARSAY_OK without anything when it would block.
    Failure fill();
    Failure wait(short events, const Deadline& deadline, short* ready);
    // False: not all of it is there.
    bool cut(Frame& frame, Failure& failure);

    std::function<void()> before_close_;
    int fd_ = -1;
    std::uint32_t forks_ = 0;  // when it was opened
    std::string in_;
    std::size_t begin_ = 0;
    // What is known of the frame that begins at begin_, so that no line is scanned twice.
    std::size_t scanned_ = 0;  // bytes after begin_ without newline
    std::size_t needed_ = 0;   // of the whole frame, when its line is there
};

}  // namespace hearsay::client
