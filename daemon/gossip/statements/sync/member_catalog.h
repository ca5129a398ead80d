#pragma once

#include "daemon/gossip/statements/access/keeping.h"
#include "daemon/gossip/statements/membership/failure_reports.h"

namespace hearsay::gossip {

// The members that a host must know before it has caught up: those that live, and those that went
// so recently that their values may still stand. Older records arrive at RecordRepair::kPastRate,
// which takes minutes where thousands of containers pass in a day.
class MemberCatalog final : public Catalog {
public:
    MemberCatalog(const Core& core, const Records& records, const Membership& membership,
                  const FailureReports& failures, const Keeping& keeping)
        : core_(core),
          records_(records),
          membership_(membership),
          failures_(failures),
          keeping_(keeping) {}

    std::uint64_t digest(const Link& link) const override;
    std::vector<CatalogEntry> offered(std::size_t bucket, Now now) const override;
    std::vector<CatalogEntry> known(std::size_t bucket, Now now) const override;
    bool is_compared_with(const Link& link) const override {
        return failures_.is_compared_with(link);
    }
    bool agrees_with(const Link& link) const override { return failures_.agrees_with(link); }

private:
    template <typename Filter>
    std::vector<CatalogEntry> list(std::size_t bucket, const Filter& is_listed) const;

    const Core& core_;
    const Records& records_;
    const Membership& membership_;
    const FailureReports& failures_;
    const Keeping& keeping_;
};

}  // namespace hearsay::gossip
