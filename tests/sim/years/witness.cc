#include "tests/sim/years/witness.h"

#include <algorithm>

namespace hearsay::sim {

void Witness::end(std::size_t node, Stop how) {
    ends_.emplace(network_.node(node).id, End{network_.time(), how != Stop::clean});
    network_.kill(node, how);
}

bool Witness::settle(Duration limit) {
    std::vector<std::size_t> running = network_.running();
    const auto counts_right = [&](std::size_t node) {
        return !network_.node(node).is_leaving &&
               network_.engine(node).alive_count() == running.size();
    };
    return network_.run_until(
        [&] {
            std::erase_if(running, [&](std::size_t node) { return !network_.is_running(node); });
            return std::ranges::all_of(running, counts_right) && network_.members_agree();
        },
        limit);
}

bool Witness::is_true(const Noticed& noticed) const {
    using gossip::EventKind;
    const auto has_just_ended = [&](bool by_crash) {
        const auto [first, last] = ends_.equal_range(noticed.event.member);
        return std::any_of(first, last, [&](const auto& entry) {
            const End& end = entry.second;
            return end.is_crash == by_crash && noticed.at >= end.at &&
                   noticed.at - end.at <= kNewsTime;
        });
    };
    if (noticed.event.kind == EventKind::member_joined) return noticed.is_about_running;
    if (noticed.event.kind == EventKind::member_failed) return has_just_ended(true);
    return noticed.event.kind != EventKind::member_left || has_just_ended(false);
}

std::vector<std::string> Witness::take_false_events() {
    std::vector<std::string> found;
    for (const Noticed& noticed : network_.noticed()) {
        if (is_true(noticed)) continue;
        const auto kind = noticed.event.kind;
        found.push_back(network_.node(noticed.node).name() + " told that " + noticed.event.name +
                        (kind == gossip::EventKind::member_joined   ? " joined"
                         : kind == gossip::EventKind::member_failed ? " failed"
                                                                    : " left") +
                        " " + std::to_string((network_.time() - noticed.at) / 1ms) +
                        " ms ago: " + noticed.event.text);
    }
    network_.forget_noticed();
    return found;
}

}  // namespace hearsay::sim
