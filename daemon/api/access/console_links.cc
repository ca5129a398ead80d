#include "daemon/api/access/console_links.h"

#include <algorithm>
#include <array>
#include <utility>

#include "crypto/ids.h"
#include "crypto/random.h"

namespace hearsay::host {

std::string ConsoleLinks::add(const Peer& user, std::uint64_t now_ms) {
    std::erase_if(links_, [&](const Link& link) { return link.expires_ms <= now_ms; });
    const auto is_of_user = [&](const Link& link) { return link.user.uid == user.uid; };
    if (std::cmp_equal(std::ranges::count_if(links_, is_of_user), kPerUserMax))
        links_.erase(std::ranges::find_if(links_, is_of_user));
    std::array<std::uint8_t, 16> random{};
    crypto::Random().fill(random);
    std::string key = crypto::to_hex(random);
    const std::uint64_t lifetime_ms = kLifetime / std::chrono::milliseconds(1);
    links_.push_back({crypto::blake2b({bytes_of(key)}), user, now_ms + lifetime_ms});
    return key;
}

std::optional<Peer> ConsoleLinks::user_of(const std::string& key, std::uint64_t now_ms) const {
    const auto link = std::ranges::find(links_, crypto::blake2b({bytes_of(key)}), &Link::key_hash);
    if (link == links_.end() || link->expires_ms <= now_ms) return std::nullopt;
    return link->user;
}

}  // namespace hearsay::host
