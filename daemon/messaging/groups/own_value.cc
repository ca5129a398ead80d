#include "daemon/messaging/groups/own_value.h"

namespace hearsay::host {

std::optional<Refusal> OwnValue::set(std::string text, Instant now) {
    due_.reset();
    if (text == order_.text) return std::nullopt;
    if (now < free_at_) {
        due_ = free_at_;
        return std::nullopt;
    }
    free_at_ = now + pause_;
    std::swap(order_.text, text);
    const auto refusal = node_.set_value(order_);
    if (refusal) {
        order_.text = std::move(text);
        due_ = std::max(free_at_, now + kAgainAfterRefusal);
    }
    return refusal;
}

void OwnValue::unset() {
    node_.unset_value(order_.key);
    forget();
    due_.reset();
}

}  // namespace hearsay::host
