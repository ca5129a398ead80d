#include "daemon/api/answers/pings.h"

#include <algorithm>

#include "config/text/endpoint.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/messaging/hosts/members.h"

namespace hearsay::host {
namespace {

// What is known of the way to a member, into an object that is open: of a member.ping reply.
// `round_trip`: as just measured.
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

std::string ping_reply(const std::string& id, const gossip::Snapshot& snapshot,
                       const crypto::NodeId& member, std::optional<Duration> round_trip) {
    std::string line;
    ApiReply reply(line, id, true);
    write_ping(reply.json(), snapshot, member, round_trip);
    reply.end();
    return line;
}

}  // namespace

void MemberPings::ping(const MemberRequest& request, Output& output) {
    const gossip::Snapshot snapshot = node_.snapshot();
    crypto::NodeId id;
    if (const auto error = find_member(snapshot, request.member, id))
        return output.reply_error(request, *error);
    const bool is_linked = std::ranges::any_of(
        snapshot.members, [&](const auto& member) { return member.id == id && member.is_linked; });
    if (!is_linked)
        output.reply(ping_reply(request.id, snapshot, id, std::nullopt));
    else if (const auto ticket = node_.ping(id))
        asked_.insert_or_assign(*ticket, Asked{request.id, output.defer()});
    else
        output.reply_error(request, {"busy", "64 members are being pinged already; try again"});
}

void MemberPings::handle_pinged(const gossip::Event& event) {
    if (const auto asked = asked_.extract(event.ticket))
        asked.mapped().reply(
            ping_reply(asked.mapped().id, node_.snapshot(), event.member, event.round_trip));
}

}  // namespace hearsay::host
