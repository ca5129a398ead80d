#include "daemon/gossip/statements/member.h"

#include "base/byte_io.h"
#include "wire/plaintext.h"

namespace hearsay::gossip {

const Presence& Member::presence() const {
    static const Presence kNone;
    return spoken != nullptr ? *spoken->presence : kNone;
}

std::uint8_t Member::secrets_mark() const {
    if (spoken == nullptr) return 0;
    return static_cast<std::uint8_t>(spoken->header.flags >> wire::kSecretsMarkShift);
}

std::uint64_t MemberSums::part_of(const crypto::NodeId& id) {
    return ByteReader(id.view().subspan(8)).u64();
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
