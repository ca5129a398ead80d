#include "daemon/api/programs/events.h"

#include "api/json/writer.h"
#include "config/text/endpoint.h"
#include "daemon/api/lines/message.h"
#include "daemon/api/lines/sync.h"
#include "daemon/node/delivery_findings.h"

namespace hearsay::host {

std::string event_line(const gossip::Event& event, MemberNames& names, WallTime at,
                       const gossip::SyncStatus& sync) {
    using Names = MemberNames::Names;
    std::string line;
    JsonWriter json(line);
    json.begin_object().key("event").text(gossip::name_of(event.kind));
    json.key("at").time(at);
    json.key("member");
    event.member.is_zero() ? json.null() : json.text(crypto::to_text(event.member));
    Names member = event.member.is_zero() ? Names{} : names.of(event.member);
    if (member.name.empty() && !event.member.is_zero())
        member = {event.name, event.name};  // who was put out is no member any more
    json.key("name").text(member.name).key("label").text(member.label);
    json.key("by");
    event.other.is_zero() ? json.null() : json.text(crypto::to_text(event.other));
    json.key("by_label").text(event.other.is_zero() ? "" : names.of(event.other).label);
    json.key("address");
    event.at.is_dialable() ? json.text(config::to_text(event.at)) : json.null();
    if (event.kind == gossip::EventKind::withdrawn)
        json.key("message").text(message_id_text(event.id));
    if (event.kind == gossip::EventKind::sync_changed)
        json.key("sync").raw(api::to_json(listed_sync(sync)));
    const bool is_loss = event.kind == gossip::EventKind::messages_missed;
    if (is_loss) {
        json.key("messages").number(event.missed.messages);
        json.key("batches").number(event.missed.batches);
        json.key("offline").flag(event.missed.was_offline);
    }
    if (!event.user.empty()) json.key("user").text(event.user);
    json.key("text").text(is_loss ? loss_text(event.missed) : event.text).end_object();
    return line + '\n';
}

}  // namespace hearsay::host
