#pragma once

#include <atomic>
#include <cstdint>
#include <deque>

#include "tests/bench/load/link.h"

namespace hearsay::load {

// A link of a system whose clients use its library: what waits to be put, and an eventfd that is
// readable when something was.
class LibraryLink : public Link {
public:
    LibraryLink();
    ~LibraryLink() override;

    int fd() const override { return event_; }
    void publish(std::string_view topic, std::string_view payloads, std::size_t count,
                 std::size_t size) final;
    std::size_t waiting() const final { return waiting_; }
    void write_some() final;
    bool tells_room() const final { return false; }
    void read(Sink& sink) final;

protected:
    void ring();  // from any thread: read() has something to do

    virtual void open_for(std::string_view topic) = 0;  // before each request
    virtual bool put(std::string_view payload) = 0;     // false: no room now
    virtual void take(Sink& sink) = 0;

private:
    struct Request {
        std::string payloads;
        std::size_t count = 0;
        std::size_t size = 0;
        std::size_t put = 0;  // bytes
    };

    const int event_;
    std::atomic<bool> is_rung_ = false;  // spares a call for each message
    std::deque<Request> requests_;
    std::deque<std::uint64_t> taken_;  // the counts of requests that were put
    std::size_t waiting_ = 0;
};

}  // namespace hearsay::load
