#include "daemon/messaging/groups/local_member.h"
#include "tests/catch.h"
#include "tests/unit/daemon/api/fixture.h"

namespace hearsay::host {

TEST_CASE("a group waits for the value that belongs to a farewell, but only once") {
    Fixture f;
    JobBudget budget;
    LocalMember member(f.target, {"work"}, budget, 0);
    const std::string key = member.name().key();
    gossip::Delivery farewell = delivery(key, "");
    farewell.publisher.bytes[0] = 77;
    const Now now{Instant{}, farewell.created};
    const Instant end = now.monotonic + LocalMember::kFarewellPatience;
    CHECK_FALSE(member.awaits_farewell(now.monotonic));
    member.handle_update(farewell, now);
    CHECK(member.awaits_farewell(now.monotonic) == end);

    gossip::Event value;
    value.kind = gossip::EventKind::value_changed;
    value.member = farewell.publisher;
    value.name = key;
    member.handle_event(value, now);
    CHECK_FALSE(member.awaits_farewell(now.monotonic));
    member.handle_update(farewell, {end, now.wall});
    CHECK_FALSE(member.awaits_farewell(end));
}

}  // namespace hearsay::host
