#pragma once

#include <chrono>
#include <map>
#include <optional>

#include "base/time.h"

namespace hearsay::sim {

inline constexpr std::uint64_t kKbit = 1000;
inline constexpr std::uint64_t kMbit = 1000 * kKbit;

inline constexpr std::size_t kMtu = 1500;
inline constexpr std::size_t kEthernetHeaderSize = 14;

// A UDP datagram with its Ethernet, IP and UDP headers, which is what `tc` counts.
constexpr std::size_t frame_size(std::size_t datagram_size, bool is_ipv4) {
    return kEthernetHeaderSize + (is_ipv4 ? 20 : 40) + 8 + datagram_size;
}

struct LinkShape {
    std::uint64_t bits_per_second = 1000 * kMbit;
    Duration delay{};  // one way
    // The queue holds what the link sends in this time, and at least two full frames.
    Duration queue = std::chrono::milliseconds(50);
};

// One direction of a link, shared by all that crosses it: a drop-tail queue, a rate and a delay.
// It draws no random numbers.
class Bottleneck {
public:
    explicit Bottleneck(const LinkShape& shape) : shape_(shape) {}

    // When a frame that enters now reaches the far end; nullopt: the queue is full, or the frame
    // exceeds the MTU. Precondition: `now` never decreases.
    std::optional<Instant> pass(std::size_t frame_bytes, Instant now);

    std::uint64_t bytes_passed() const { return bytes_passed_; }
    std::uint64_t bytes_dropped() const { return bytes_dropped_; }  // by the full queue

private:
    Duration time_to_send(std::size_t bytes) const;

    LinkShape shape_;
    Instant idle_at_{};
    std::uint64_t bytes_passed_ = 0;
    std::uint64_t bytes_dropped_ = 0;
};

// Where bandwidth is limited. A datagram crosses its sender's uplink, the link between the two
// sites and its receiver's downlink, as far as these exist. Setting a link again resets it.
class Bottlenecks {
public:
    void set_access(std::size_t node, const LinkShape& up, const LinkShape& down);
    void set_access(std::size_t node, const LinkShape& both) { set_access(node, both, both); }
    void set_site(std::size_t node, std::size_t site) { sites_[node] = site; }
    void link_sites(std::size_t one, std::size_t other, const LinkShape& both);

    std::size_t site_of(std::size_t node) const;  // 0 unless set
    const Bottleneck& uplink(std::size_t node) const { return uplinks_.at(node); }
    const Bottleneck& downlink(std::size_t node) const { return downlinks_.at(node); }
    const Bottleneck& site_link(std::size_t from, std::size_t to) const {
        return site_links_.at({from, to});
    }

    // The next one between two nodes after `passed` of them; null: there is no more.
    Bottleneck* next(std::size_t from, std::size_t to, std::size_t passed);

private:
    std::map<std::size_t, std::size_t> sites_;
    std::map<std::size_t, Bottleneck> uplinks_;
    std::map<std::size_t, Bottleneck> downlinks_;
    std::map<std::pair<std::size_t, std::size_t>, Bottleneck> site_links_;
};

}  // namespace hearsay::sim
