#include "addons/handlers/roles.h"

namespace hearsay::handlers {

std::optional<std::vector<std::string>> Roles::of(const std::string& key) {
    if (Clock::now() >= (network_.roles_of(key) != nullptr ? next_look_ : next_search_)) look();
    if (const auto* const roles = network_.roles_of(key)) return *roles;
    if (has_no_rules_) return std::vector<std::string>();
    return std::nullopt;
}

bool Roles::is_ambiguous(const std::string& word) try {
    if (!config::may_be_ambiguous(word) || client_.fd() < 0) return false;
    if (Clock::now() >= next_look_) look();
    if (network_.is_role(word) && network_.hosts().empty()) network_.ask_members(client_);
    return network_.is_ambiguous(word);
} catch (const client::Error&) {
    return false;  // a later message asks again
}

void Roles::look() {
    network_ = {};
    try {
        network_.ask_rules(client_);
        has_no_rules_ = !network_.has_rules();
    } catch (const client::Error& error) {
        has_no_rules_ = error.code() == HEARSAY_REFUSED;  // no network, or a daemon without rules
    }
    next_look_ = Clock::now() + kFresh;
    next_search_ = network_.has_rules() ? Clock::now() + kSearchPause : next_look_;
}

}  // namespace hearsay::handlers
