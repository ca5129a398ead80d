#pragma once

#include <nlohmann/json.hpp>

#include "tests/unit/daemon/api/fake.h"
#include "tests/unit/daemon/api/pending.h"

namespace hearsay::host {

using Json = nlohmann::json;

inline constexpr uid_t kAnn = 1000;

// A hub with one connection, and a clock that stands still.
struct Fixture {
    FakeTarget target;
    Now now{Instant(std::chrono::hours(1)), WallTime{1'769'850'902'125}};
    ApiHub hub{target,
               {[this] { return now; },
                900,
                {[](const std::string& name) -> std::optional<uid_t> {
                     if (name == "ann") return kAnn;
                     return std::nullopt;
                 },
                 [](const std::string&) { return std::nullopt; }}}};
    Conversation conversation{hub, Peer{kAnn, kAnn, {}}};

    Fixture() {
        config::Api& api = target.configuration.api;
        api.administrators = api.runners = api.keepers = {"ann"};
    }

    void send(std::string_view bytes) { conversation.receive(bytes_of(bytes)); }
    // For a target without a RealStore. Each subscriber reads the message if it has room.
    void arrive(const gossip::Delivery& message) {
        target.store(message);
        hub.handle_delivery(message);
        for (Subscriber* const subscriber : hub.feed().subscribers())
            subscriber->follower().follow();
    }
    // All that is in the backlog, taken.
    std::string take(Conversation& from) {
        from.output().flush_batch();
        std::string bytes(pending_text(from.output().backlog()));
        from.output().backlog().consume(bytes.size());
        return bytes;
    }
    std::string take() { return take(conversation); }
    Json reply() { return Json::parse(take()); }
    Json ask(std::string_view line) {
        send(std::string(line) + "\n");
        return reply();
    }
    void accept(gossip::PublishTicket ticket) { hub.handle_event(FakeTarget::accepted(ticket)); }
};

}  // namespace hearsay::host
