#include "daemon/gossip/statements/member.h"

namespace hearsay::gossip {

const Presence& Member::presence() const {
    static const Presence kNone;
    return spoken != nullptr ? *spoken->presence : kNone;
}

void tell(Core& core, EventKind kind, const Member& member, const crypto::NodeId& other,
          std::string text) {
    Event event;
    event.kind = kind;
    event.member = member.id;
    event.other = other;
    event.name = member.presence().name;
    event.text = std::move(text);
    core.outbox.tell(std::move(event));
}

}  // namespace hearsay::gossip
