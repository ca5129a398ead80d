#include "daemon/api/lines/shared_text.h"

#include <array>
#include <functional>

namespace hearsay::host {
namespace {

// Enough for what one reader of the store gets in a turn. A miss only costs a copy.
constexpr std::size_t kRecentTexts = 1024;
// The line of a message has its id within so many bytes.
constexpr std::size_t kHashedBytes = 96;
// Three allocations and their bookkeeping.
constexpr std::size_t kSharedTextOverhead = 160;

// `make` returns the line and the payload as one string, if no recent text has these bytes.
std::shared_ptr<const SharedText> share(std::string_view line, std::string_view payload,
                                        const MemoryAccount& account,
                                        const std::function<std::string()>& make) {
    static std::array<std::weak_ptr<const std::string>, kRecentTexts> recent_bytes;
    static std::array<std::weak_ptr<const SharedText>, kRecentTexts> recent_texts;
    const std::size_t size = line.size() + payload.size();
    const std::size_t hash = std::hash<std::string_view>{}(line.substr(0, kHashedBytes)) + size;

    auto bytes = recent_bytes[hash % kRecentTexts].lock();
    if (!bytes || bytes->size() != size || !bytes->starts_with(line) || !bytes->ends_with(payload))
        recent_bytes[hash % kRecentTexts] = bytes = std::make_shared<std::string>(make());
    auto& recent = recent_texts[(hash + account.number()) % kRecentTexts];
    auto text = recent.lock();
    if (!text || text->bytes != bytes || text->charge.account() != account)
        recent = text = std::make_shared<const SharedText>(
            SharedText{std::move(bytes), MemoryCharge(account, size + kSharedTextOverhead)});
    return text;
}

}  // namespace

std::shared_ptr<const SharedText> share_text(std::string_view line, std::string_view payload,
                                             const MemoryAccount& account) {
    return share(line, payload, account, [&] {
        std::string text;
        text.reserve(line.size() + payload.size());
        text.append(line).append(payload);
        return text;
    });
}

std::shared_ptr<const SharedText> share_text(std::string&& line, const MemoryAccount& account) {
    return share(line, {}, account, [&] {
        // Only its size is charged, so much unused capacity must not be kept.
        if (line.capacity() > line.size() + line.size() / 8) line.shrink_to_fit();
        return std::move(line);
    });
}

}  // namespace hearsay::host
