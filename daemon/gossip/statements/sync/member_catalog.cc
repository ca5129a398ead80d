#include "daemon/gossip/statements/sync/member_catalog.h"

#include <numeric>

#include "base/byte_io.h"
#include "daemon/gossip/statements/values/board.h"

namespace hearsay::gossip {

std::uint64_t MemberCatalog::digest() const {
    const auto& sums = records_.bucket_hashes();
    return std::accumulate(sums.begin(), sums.end(), membership_.living().digest());
}

// Within one run of a member, failed is the lower version. So a host that has taken everybody for
// failed during an outage has not caught up until they have answered.
template <typename Filter>
std::vector<CatalogEntry> MemberCatalog::list(std::size_t bucket, const Filter& is_listed) const {
    std::vector<CatalogEntry> entries;
    for (const wire::RecordVersion& record : records_.list(bucket)) {
        const Member* const member = membership_.find(record.member);
        if (member != nullptr ? !is_listed(*member) : record.member != core_.self_id) continue;
        const bool has_failed = member != nullptr && member->state == MemberState::failed;
        entries.push_back(CatalogEntry::of(bucket, ByteReader(record.member.view()).u64(),
                                           2 * record.epoch + (has_failed ? 0 : 1)));
    }
    return entries;
}

std::vector<CatalogEntry> MemberCatalog::offered(std::size_t bucket, Now now) const {
    return list(bucket, [&](const Member& member) {
        if (keeping_.is_hidden(member)) return false;
        return member.is_gone() ? now.monotonic - member.signed_at < Board::kLifetime
                                : Membership::vouches_for(member, now.monotonic);
    });
}

std::vector<CatalogEntry> MemberCatalog::known(std::size_t bucket, Now /*now*/) const {
    return list(bucket, [](const Member&) { return true; });
}

}  // namespace hearsay::gossip
