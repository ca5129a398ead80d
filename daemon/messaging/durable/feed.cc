#include "daemon/messaging/durable/feed.h"

#include <utility>

namespace hearsay::host {

std::optional<Instant> Feed::save_due() const {
    if (confirmations().is_saving_urgent()) return saved_at_ + kUrgentSaveInterval;
    if (confirmations().empty()) return std::nullopt;
    return saved_at_ + NamedReaders::kSaveInterval;
}

Bytes Feed::begin_saving() {
    saved_at_ = now().monotonic;
    confirmations().begin_saving();
    return readers_.encode(now().wall);
}

std::optional<Bytes> Feed::take_patterns() {
    Bytes patterns = readers_.encode_patterns();
    if (patterns == saved_patterns_) return std::nullopt;
    return saved_patterns_ = std::move(patterns);
}

}  // namespace hearsay::host
