#include "addons/handlers/roles.h"

#include "platform/json.h"

namespace hearsay::handlers {

std::optional<std::vector<std::string>> Roles::of(const std::string& key) {
    if (Clock::now() >= (roles_.contains(key) ? next_look_ : next_search_)) look();
    if (const auto found = roles_.find(key); found != roles_.end()) return found->second;
    if (has_no_rules_) return std::vector<std::string>();
    return std::nullopt;
}

void Roles::look() {
    roles_.clear();
    try {
        const Json rules =
            Json::parse(client_.request(R"({"op":"network.rules"})"), nullptr, false);
        for (const Json& host : rules.value("hosts", Json::array())) {
            std::vector<std::string>& roles = roles_[host["id"]];
            if (host.value("standing", "") == "in") roles = host.value("roles", roles);
        }
        has_no_rules_ = roles_.empty();
    } catch (const client::Error& error) {
        has_no_rules_ = error.code() == HEARSAY_REFUSED;  // no network, or a daemon without rules
    }
    next_look_ = Clock::now() + kFresh;
    next_search_ = roles_.empty() ? next_look_ : Clock::now() + kSearchPause;
}

}  // namespace hearsay::handlers
