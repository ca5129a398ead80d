#pragma once

#include <functional>
#include <variant>
#include <vector>

#include "base/endpoint.h"
#include "base/insist.h"
#include "base/time.h"
#include "daemon/gossip/types/outputs.h"

namespace hearsay::sim {

// A datagram reaches an address.
struct Arrival {
    Endpoint from;
    Endpoint to;
    Bytes datagram;
};

// A datagram reaches a bottleneck on its way between two nodes.
struct Transit {
    Arrival arrival;
    std::size_t from = 0;
    std::size_t to = 0;
    std::size_t passed = 0;  // bottlenecks behind it
};

// A node's deadline may have come; void when the node has been restarted or has a newer timer.
struct Timer {
    std::size_t node = 0;
    std::uint32_t process = 0;
    std::uint64_t number = 0;
};

struct Verdict {
    std::size_t node = 0;
    std::uint32_t process = 0;
    gossip::VerifyTicket ticket = 0;
    bool is_valid = false;
};

using Action = std::function<void()>;

using Event = std::variant<Arrival, Transit, Timer, Verdict, Action>;

// What happens next: a binary heap keyed by (time, sequence), so that events at one instant keep
// the order they were added in and a run is a function of its seed.
class EventQueue {
public:
    void add(Instant at, Event event);
    bool is_empty() const { return heap_.empty(); }
    // Precondition of the rest: not empty.
    Instant next_time() const { return heap_.front().at; }
    const Event& next() const { return slots_[heap_.front().slot]; }
    Event take();

private:
    // Small, so that sifting does not move the events themselves.
    struct Entry {
        Instant at;
        std::uint64_t sequence = 0;
        std::size_t slot = 0;
    };
    static bool is_later(const Entry& a, const Entry& b) {
        return a.at != b.at ? a.at > b.at : a.sequence > b.sequence;
    }

    std::vector<Entry> heap_;
    std::vector<Event> slots_;
    std::vector<std::size_t> free_slots_;
    std::uint64_t sequence_ = 0;
};

}  // namespace hearsay::sim
