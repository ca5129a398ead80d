#pragma once

#include "daemon/gossip/statements/access/keeping.h"

namespace hearsay::gossip {

// The members that a host must know before it has caught up: those that live, and those that went
// so recently that their values may still stand. Older records arrive at RecordRepair::kPastRate,
// which takes minutes where thousands of containers pass in a day.
class MemberCatalog final : public Catalog {
public:
    MemberCatalog(const Core& core, const Records& records, const Membership& membership,
                  const Keeping& keeping)
        : core_(core), records_(records), membership_(membership), keeping_(keeping) {}

    std::uint64_t digest() const override;
    std::vector<CatalogEntry> offered(std::size_t bucket, Now now) const override;
    std::vector<CatalogEntry> known(std::size_t bucket, Now now) const override;

private:
    template <typename Filter>
    std::vector<CatalogEntry> list(std::size_t bucket, const Filter& is_listed) const;

    const Core& core_;
    const Records& records_;
    const Membership& membership_;
    const Keeping& keeping_;
};

}  // namespace hearsay::gossip
