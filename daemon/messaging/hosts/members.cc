#include "daemon/messaging/hosts/members.h"

#include <algorithm>

#include "config/text/endpoint.h"
#include "config/text/host_selector.h"
#include "config/text/typed.h"

namespace hearsay::host {
namespace {

std::string_view first_label(std::string_view name) { return name.substr(0, name.find('.')); }

// What people call a host that the members know by another form of its name: in capitals, with or
// without its domain, or by its address.
bool is_called(const gossip::MemberSnapshot& member, const std::string& text) {
    const auto address = config::parse_endpoint(text, std::uint16_t{0});
    if (address)
        return std::ranges::any_of(member.addresses, [&](const Endpoint& own) {
            return own.address == address->address &&
                   (address->port == 0 || own.port == address->port);
        });
    const std::string name = config::small_letters(member.name);
    std::string called = config::small_letters(text);
    if (called.ends_with('.')) called.pop_back();
    if (name.empty() || first_label(name) != first_label(called)) return false;
    // Two that have a domain each have the same one.
    return name == called || name.find('.') == name.npos || called.find('.') == called.npos;
}

}  // namespace

std::vector<const gossip::MemberSnapshot*> members_called(
    const std::vector<const gossip::MemberSnapshot*>& members, const std::string& text) {
    const std::string small = config::small_letters(text);
    std::vector<const gossip::MemberSnapshot*> by_key;
    std::vector<const gossip::MemberSnapshot*> found;
    for (const auto* member : members) {
        const std::string key = crypto::to_text(member->id);
        if (text.size() >= config::kGrantKeyPrefixMin && key.starts_with(small))
            by_key.push_back(member);
        if (config::selects(config::selectors::kMember, text, {key, member->name, {}, {}}))
            found.push_back(member);
    }
    if (!by_key.empty()) return by_key;
    if (found.empty())
        for (const auto* member : members)
            if (is_called(*member, text)) found.push_back(member);
    return found;
}

ApiError no_such_member() {
    return {"no_such_member",
            "no member has that name, address or key prefix (4 characters or more); see `hearsay "
            "members`"};
}

ApiError ambiguous_member(std::size_t count) {
    return {"ambiguous_member",
            std::to_string(count) +
                " members match; give more of the key, or NAME#KEY as `hearsay members` shows it"};
}

std::optional<ApiError> find_member(const gossip::Snapshot& snapshot, const std::string& text,
                                    crypto::NodeId& id) {
    std::vector<const gossip::MemberSnapshot*> found;
    for (const auto& member : snapshot.members) found.push_back(&member);
    found = members_called(found, text);
    if (found.empty()) return no_such_member();
    // A host that was installed anew is meant, not the member that it was.
    const auto has_gone = [](const auto* member) {
        return member->state == gossip::MemberState::failed ||
               member->state == gossip::MemberState::left;
    };
    if (!std::all_of(found.begin(), found.end(), has_gone)) std::erase_if(found, has_gone);
    id = found.front()->id;
    if (found.size() > 1) return ambiguous_member(found.size());
    return std::nullopt;
}

}  // namespace hearsay::host
