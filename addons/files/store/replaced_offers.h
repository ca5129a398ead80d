#pragma once

#include <map>

#include "addons/files/store/share.h"

namespace hearsay::files {

// This host's own offers that still stand, though a newer one has taken their name here. Other
// hosts may have heard only the older one, and need its content. The daemon tells them again after
// a restart. At most kSharesMax, which is as many kept messages as a host may have.
class ReplacedOffers {
public:
    void add(const Offer& offer) {
        if (offers_.size() < kSharesMax) offers_.insert_or_assign(offer.envelope.id, offer);
    }
    void keep_only(const std::function<bool(const Offer&)>& is_offered) {
        std::erase_if(offers_, [&](const auto& each) { return !is_offered(each.second); });
    }
    // Null: none is wanted.
    const Offer* find(const std::function<bool(const Offer&)>& is_wanted) const {
        for (const auto& [id, offer] : offers_)
            if (is_wanted(offer)) return &offer;
        return nullptr;
    }
    std::vector<std::string> ids_of(const std::function<bool(const Offer&)>& is_wanted) const {
        std::vector<std::string> ids;
        for (const auto& [id, offer] : offers_)
            if (is_wanted(offer)) ids.push_back(id);
        return ids;
    }

private:
    std::map<std::string, Offer> offers_;  // by message id
};

}  // namespace hearsay::files
