#include "daemon/gossip/overlay/lost_places.h"

#include <algorithm>

namespace hearsay::gossip {

void LostPlaces::add(Place place) {
    if (const auto known = std::ranges::find(places_, place.at, &Place::at);
        known != places_.end()) {
        if (known->known_for <= place.known_for) *known = place;
        return;
    }
    places_.push_back(place);
    if (places_.size() > kCountMax)
        places_.erase(std::ranges::min_element(places_, {}, &Place::known_for));
}

void LostPlaces::remove(const Endpoint& at) {
    std::erase_if(places_, [&](const Place& place) { return place.at == at; });
}

void LostPlaces::remove_all_of(const crypto::NodeId& owner) {
    std::erase_if(places_, [&](const Place& place) { return place.owner == owner; });
}

}  // namespace hearsay::gossip
