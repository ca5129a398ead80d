#include "tests/sim/world/bottleneck.h"

#include <algorithm>

namespace hearsay::sim {

std::optional<Instant> Bottleneck::pass(std::size_t frame_bytes, Instant now) {
    constexpr std::size_t kFrameMax = kEthernetHeaderSize + kMtu;
    if (frame_bytes > kFrameMax) return std::nullopt;
    const Instant sent_at = std::max(idle_at_, now) + time_to_send(frame_bytes);
    if (sent_at - now > std::max(shape_.queue, time_to_send(2 * kFrameMax))) {
        bytes_dropped_ += frame_bytes;
        return std::nullopt;
    }
    idle_at_ = sent_at;
    bytes_passed_ += frame_bytes;
    return sent_at + shape_.delay;
}

Duration Bottleneck::time_to_send(std::size_t bytes) const {
    const std::uint64_t bits = std::uint64_t{8} * bytes;
    return std::chrono::nanoseconds(bits * 1'000'000'000 / shape_.bits_per_second);
}

void Bottlenecks::set_access(std::size_t node, const LinkShape& up, const LinkShape& down) {
    uplinks_.insert_or_assign(node, Bottleneck(up));
    downlinks_.insert_or_assign(node, Bottleneck(down));
}

void Bottlenecks::link_sites(std::size_t one, std::size_t other, const LinkShape& both) {
    site_links_.insert_or_assign({one, other}, Bottleneck(both));
    site_links_.insert_or_assign({other, one}, Bottleneck(both));
}

std::size_t Bottlenecks::site_of(std::size_t node) const {
    const auto found = sites_.find(node);
    return found == sites_.end() ? 0 : found->second;
}

Bottleneck* Bottlenecks::next(std::size_t from, std::size_t to, std::size_t passed) {
    if (from == to) return nullptr;
    const auto find = [](auto& links, const auto& key) -> Bottleneck* {
        const auto found = links.find(key);
        return found == links.end() ? nullptr : &found->second;
    };
    const std::pair sites(site_of(from), site_of(to));
    for (Bottleneck* link : {find(uplinks_, from), find(site_links_, sites), find(downlinks_, to)})
        if (link != nullptr && passed-- == 0) return link;
    return nullptr;
}

}  // namespace hearsay::sim
