#pragma once

#include "daemon/gossip/neighbour/link.h"

namespace hearsay::gossip {

// Identifies one version of a statement. The upper six bits of the key are its bucket, so the order
// of keys visits one bucket after the other.
struct CatalogEntry {
    static constexpr unsigned kBucketShift = 58;

    // `subject` is a hash of what the statement is about, and the same for all its versions.
    static CatalogEntry of(std::size_t bucket, std::uint64_t subject, std::uint64_t version) {
        return {std::uint64_t{bucket} << kBucketShift | subject >> (64 - kBucketShift), version};
    }
    static std::size_t bucket_of(std::uint64_t key) {
        return static_cast<std::size_t>(key >> kBucketShift);
    }

    std::uint64_t key = 0;
    std::uint64_t version = 0;
    auto operator<=>(const CatalogEntry&) const = default;  // NOLINT(modernize-use-nullptr)
};

enum CatalogIndex : std::uint8_t { kMemberCatalog, kAccessCatalog, kValueCatalog, kKeptCatalog };

// One kind of replicated state, as SyncState sees it. Entries come in any order.
class Catalog {
public:
    // Hosts with the same digest hold the same statements.
    virtual std::uint64_t digest() const = 0;
    // The statements that a neighbour would get from this host, and would accept.
    virtual std::vector<CatalogEntry> offered(std::size_t bucket, Now now) const = 0;
    // The statements that this host does not wait for, as it holds them or has refused them.
    virtual std::vector<CatalogEntry> known(std::size_t bucket, Now now) const {
        return offered(bucket, now);
    }
    // Whether this host takes no statements from that neighbour, whatever it lists.
    virtual bool ignores(const Link& /*link*/) const { return false; }

protected:
    ~Catalog() = default;
};

}  // namespace hearsay::gossip
