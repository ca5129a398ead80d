#pragma once

#include <vector>

#include "daemon/gossip/statements/presence.h"

namespace hearsay::gossip {

// Where members were that have long been silent. Most are gone for good, but some may be beyond a
// partition that outlasts the member list, and without a seed nothing else leads back to them.
//
// Bound: kCountMax places. Those whose owner was known for longest stay: servers outlast pods.
class LostPlaces {
public:
    static constexpr std::size_t kCountMax = 16;

    struct Place {
        Endpoint at;
        crypto::NodeId owner;
        Duration known_for{};
    };

    void add(Place place);
    void remove(const Endpoint& at);
    void remove_all_of(const crypto::NodeId& owner);
    // Each in turn. Precondition: there is one.
    Place next() { return places_[turn_++ % places_.size()]; }
    const std::vector<Place>& all() const { return places_; }

private:
    std::vector<Place> places_;
    std::size_t turn_ = 0;
};

}  // namespace hearsay::gossip
