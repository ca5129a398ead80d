#pragma once

#include "daemon/gossip/statements/catalog.h"

// How a host proves that it has all that a neighbour holds (PROTOCOL.md, "Catching up"). It reads
// the neighbour's catalog page by page, and turns a page once it knows each entry in that version
// or a newer one. The statements themselves come by anti-entropy.
namespace hearsay::gossip {

// Members, decisions, values and durable messages, in this order.
inline constexpr std::size_t kCatalogCount = 4;

//     catalog u8 | number u32 | first_key u64 | digest u64
struct CatalogRequest {
    std::uint8_t catalog = 0;
    std::uint32_t number = 0;  // The page repeats it.
    std::uint64_t first_key = 0;
    std::uint64_t digest = 0;  // If the neighbour has the same, it answers with an empty page.

    Bytes encode() const;
    static std::optional<CatalogRequest> decode(ByteView bytes);
};

//     catalog u8 | number u32 | (key u64 | version u64)...
// Keys ascend. A page that is not full is the last.
struct CatalogPage {
    static constexpr std::size_t kEntriesMax = 64;

    std::uint8_t catalog = 0;
    std::uint32_t number = 0;
    std::vector<CatalogEntry> entries{};

    Bytes encode() const;
    static std::optional<CatalogPage> decode(ByteView bytes);
};

CatalogPage page_for(const CatalogRequest& request, const Catalog& catalog, Now now);

// Reads one catalog of one neighbour, as often as it is begun. It holds one page.
class CatalogReader {
public:
    // A page may list what the neighbour has dropped since, so one that stays incomplete is read
    // again. The pause doubles, because a host that has no room for a statement waits for good.
    static constexpr Duration kAskPauseMin = std::chrono::milliseconds(250);
    static constexpr Duration kAskPauseMax = std::chrono::seconds(30);

    enum class Step : std::uint8_t { waiting, advanced, complete };

    void begin(std::size_t catalog);
    void handle_page(CatalogPage page);
    // Looks at what has arrived, and asks if that is due.
    Step step(const Catalog& catalog, Link& link, Now now);

private:
    void turn_to(std::uint64_t first_key);
    void drop_known(const Catalog& catalog, Now now);

    CatalogRequest request_;
    std::optional<std::vector<CatalogEntry>> missing_;  // Unset until the page has come.
    std::optional<std::uint64_t> next_key_;             // Unset on the last page.
    std::size_t fewest_missing_ = SIZE_MAX;
    Instant ask_at_ = Instant::min();
    Duration ask_pause_ = kAskPauseMin;
};

}  // namespace hearsay::gossip
