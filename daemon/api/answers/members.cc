#include "daemon/api/answers/members.h"

#include <algorithm>

#include "config/text/endpoint.h"
#include "config/text/host_selector.h"
#include "config/text/typed.h"
#include "daemon/node/labels.h"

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

void write_ping(JsonWriter& json, const gossip::Snapshot& snapshot, const crypto::NodeId& id,
                std::optional<Duration> round_trip) {
    const auto found =
        std::find_if(snapshot.members.begin(), snapshot.members.end(),
                     [&](const gossip::MemberSnapshot& member) { return member.id == id; });
    const gossip::MemberSnapshot member =
        found == snapshot.members.end() ? gossip::MemberSnapshot{} : *found;
    json.key("member").text(crypto::to_text(id)).key("short").text(crypto::short_text(id));
    json.key("name").text(member.name).key("label").text(labels_of(snapshot)[id]);
    json.key("self").flag(member.is_self).key("linked").flag(member.is_linked);
    json.key("state").text(name_of(member.state));
    json.key("address");
    member.addresses.empty() ? json.null() : json.text(config::to_text(member.addresses.front()));
    json.key("rtt");
    round_trip ? json.seconds(*round_trip) : json.null();
    json.key("hops");
    member.presence_age ? json.number(member.presence_hops) : json.null();
    json.key("presence_age");
    member.presence_age ? json.seconds(*member.presence_age) : json.null();
}

}  // namespace hearsay::host
