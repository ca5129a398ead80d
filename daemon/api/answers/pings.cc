#include "daemon/api/answers/pings.h"

#include <algorithm>

#include "daemon/api/answers/members.h"

namespace hearsay::host {
namespace {

std::string ping_reply(const std::string& id, const gossip::Snapshot& snapshot,
                       const crypto::NodeId& member, std::optional<Duration> round_trip) {
    std::string line;
    ApiReply reply(line, id, true);
    write_ping(reply.json(), snapshot, member, round_trip);
    reply.end();
    return line;
}

}  // namespace

void MemberPings::ping(const ApiRequest& request, Output& output) {
    const gossip::Snapshot snapshot = node_.snapshot();
    crypto::NodeId id;
    if (const auto error = find_member(snapshot, *request.member, id))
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
