#include "daemon/gossip/statements/catalog_exchange.h"

#include "base/byte_io.h"
#include "daemon/gossip/statements/sums.h"

namespace hearsay::gossip {

static_assert(5 + CatalogPage::kEntriesMax * sizeof(CatalogEntry) <= wire::kFrameSizeMax);

Bytes CatalogRequest::encode() const {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.u8(catalog);
    writer.u32(number);
    writer.u64(first_key);
    writer.u64(digest);
    return bytes;
}

std::optional<CatalogRequest> CatalogRequest::decode(ByteView bytes) {
    ByteReader reader(bytes);
    const CatalogRequest request{reader.u8(), reader.u32(), reader.u64(), reader.u64()};
    if (!reader.ok() || request.catalog >= kCatalogCount) return std::nullopt;
    return request;
}

Bytes CatalogPage::encode() const {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.u8(catalog);
    writer.u32(number);
    for (const CatalogEntry& entry : entries) {
        writer.u64(entry.key);
        writer.u64(entry.version);
    }
    return bytes;
}

std::optional<CatalogPage> CatalogPage::decode(ByteView bytes) {
    ByteReader reader(bytes);
    CatalogPage page{reader.u8(), reader.u32()};
    while (reader.ok() && !reader.at_end()) page.entries.push_back({reader.u64(), reader.u64()});
    if (!reader.ok() || page.catalog >= kCatalogCount || page.entries.size() > kEntriesMax ||
        !std::ranges::is_sorted(page.entries))
        return std::nullopt;
    return page;
}

CatalogPage page_for(const CatalogRequest& request, const Catalog& catalog, Now now) {
    CatalogPage page{request.catalog, request.number};
    if (request.digest == catalog.digest()) return page;
    for (auto bucket = CatalogEntry::bucket_of(request.first_key); bucket < kSumCount; ++bucket) {
        std::vector<CatalogEntry> entries = catalog.offered(bucket, now);
        std::ranges::sort(entries);
        for (const CatalogEntry& entry : entries) {
            if (entry.key >= request.first_key) page.entries.push_back(entry);
            if (page.entries.size() == CatalogPage::kEntriesMax) return page;
        }
    }
    return page;
}

void CatalogReader::begin(std::size_t catalog) {
    request_.catalog = static_cast<std::uint8_t>(catalog);
    turn_to(0);
}

void CatalogReader::turn_to(std::uint64_t first_key) {
    ++request_.number;
    request_.first_key = first_key;
    missing_.reset();
    fewest_missing_ = SIZE_MAX;
    ask_at_ = Instant::min();
    ask_pause_ = kAskPauseMin;
}

// Every page leads further, so a neighbour cannot keep this host reading in a circle.
void CatalogReader::handle_page(CatalogPage page) {
    if (page.number != request_.number ||
        (!page.entries.empty() && page.entries.front().key < request_.first_key))
        return;
    next_key_.reset();
    if (page.entries.size() == CatalogPage::kEntriesMax && page.entries.back().key < UINT64_MAX)
        next_key_ = page.entries.back().key + 1;
    missing_ = std::move(page.entries);
}

CatalogReader::Step CatalogReader::step(const Catalog& catalog, Link& link, Now now) {
    if (catalog.ignores(link)) return Step::complete;
    Step result = Step::waiting;
    if (missing_) {
        drop_known(catalog, now);
        if (missing_->size() < fewest_missing_) result = Step::advanced;
        fewest_missing_ = std::min(fewest_missing_, missing_->size());
        if (missing_->empty() && !next_key_) return Step::complete;
        if (missing_->empty()) turn_to(*next_key_);
    }
    if (now.monotonic < ask_at_) return result;
    request_.digest = catalog.digest();
    if (link.queue_extra(wire::Extra::catalog_request, request_.encode())) {
        ask_at_ = now.monotonic + ask_pause_;
        ask_pause_ = std::min(2 * ask_pause_, kAskPauseMax);
    }
    return result;
}

void CatalogReader::drop_known(const Catalog& catalog, Now now) {
    std::size_t bucket = kSumCount;
    std::vector<CatalogEntry> known;
    std::erase_if(*missing_, [&](const CatalogEntry& entry) {
        if (bucket != CatalogEntry::bucket_of(entry.key)) {
            bucket = CatalogEntry::bucket_of(entry.key);
            known = catalog.known(bucket, now);
        }
        return std::ranges::any_of(known, [&](const CatalogEntry& own) {
            return own.key == entry.key && own.version >= entry.version;
        });
    });
}

}  // namespace hearsay::gossip
