#include "daemon/gossip/messages/publish/direct_letters.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip {
namespace {

// Node 1, and the far end of its direct link to node 2.
struct UnsignedStage : ground::Stage {
    explicit UnsignedStage(bool takes_questions = true) {
        ground::SessionEnds ends = ground::make_session(ground, 2, false);
        ends.near.takes_unsigned_questions = takes_questions;
        session = ends.near.our_session;
        peer.emplace(std::move(ends.far));
        direct_links.take_unsigned = std::bind_front(&DirectLetters::take_unsigned, &letters);
        direct_links.establish(std::move(ends.near), ground::kStart);
        send_all();  // the greeting
    }
    void send_all() {
        direct_links.handle_timeout(ground::kStart, {});
        peer->hear(ground.take());
    }
    void receive_unsigned(ByteView body) {
        Bytes frame;
        wire::encode_segment(1, body, 0, frame);
        alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeDefault> plain;
        wire::PlaintextWriter writer(plain);
        writer.add_extra(wire::Extra::unsigned_segment, frame);
        Bytes datagram(wire::kDatagramSizeMax);
        std::uint64_t number = 0;
        datagram.resize(peer->channel().seal(writer.written(), datagram, number));
        direct_links.handle_packet(ground::place(2), *wire::parse_sealed(datagram),
                                   ground::kStart);
    }

    Throttle throttle{core};
    Mixing mixing{core, links, membership, keeping};
    PublishGate gate{core, pace, backpressure, fetch, throttle, mixing};
    DirectLetters letters{core, direct_links, membership, keeping, gate, deliverer};
    wire::SessionId session = 0;
    std::optional<ground::FarEnd> peer;
};

struct SignatureCase {
    Letter::Kind kind;
    std::string topic;
    bool is_sealed;
    bool is_signed;
    bool is_signed_for_handlers;

    Letter letter() const {
        Letter made;
        made.kind = kind;
        made.patience_ms = 1000;
        made.asker = ground::node_of(1);
        made.question.uid.bytes[0] = 1;
        made.is_cancel = true;
        made.is_sealed = is_sealed;
        if (is_sealed) made.recipients = {first_bytes_of(ground::node_of(1))};
        return made;
    }
};

const std::vector<SignatureCase> kSignatureCases{
    {Letter::Kind::question, "price", false, false, true},
    {Letter::Kind::question, "hearsay", false, false, true},
    {Letter::Kind::question, "price", true, true, true},
    {Letter::Kind::question, "hearsay/run", false, true, true},
    {Letter::Kind::question, "hearsay/files", false, true, true},
    {Letter::Kind::question, "hearsay/clients", false, true, true},
    {Letter::Kind::question, "hearsay/of-a-later-release", false, true, true},
    {Letter::Kind::question, "hearsay/group/g", false, false, false},
    {Letter::Kind::question, "hearsay/queue/q", false, false, false},
    {Letter::Kind::question, "hearsay/queue/q", true, true, true},
    {Letter::Kind::answer, "", false, false, false},
    {Letter::Kind::answer, "", true, true, true},
    {Letter::Kind::reminder, "", false, false, false}};

TEST_CASE("a batch that lacks a needed signature is refused whole, and ends its link", "[direct]") {
    const bool has_handlers = GENERATE(false, true);
    for (const SignatureCase& one : kSignatureCases) {
        CAPTURE(has_handlers, one.topic, one.is_sealed, static_cast<int>(one.kind));
        UnsignedStage stage;
        stage.core.needs_signed_questions = has_handlers;
        Bytes body;
        wire::append_direct_entry({1, 0, "", encode_letter(kSignatureCases.back().letter()), {}},
                                  body);
        wire::append_direct_entry({2, 0, one.topic, encode_letter(one.letter()), {}}, body);
        stage.receive_unsigned(body);
        const ground::Put put = stage.ground.take();
        const bool is_refused = has_handlers ? one.is_signed_for_handlers : one.is_signed;
        CHECK(put.jobs.empty());
        CHECK(put.deliveries.size() == (is_refused ? 0 : 2));
        for (const auto& delivered : put.deliveries) {
            CHECK(delivered.facts.publisher == ground::node_of(2));
            CHECK_FALSE(delivered.facts.is_signed);
        }
        CHECK(stage.counted(Counter::refused_unsigned) == (is_refused ? 1 : 0));
        CHECK(ground::only<wire::Close>(stage.peer->hear(put)).size() == (is_refused ? 1 : 0));
        // The copy that its sender floods then is the only one to be delivered.
        CHECK(stage.direct_links.judge(ground::node_of(2), {0, stage.session, 1, 2},
                                       ground::kStart) ==
              (is_refused ? DirectLinks::Copy::first : DirectLinks::Copy::repeat));
    }
}

TEST_CASE("a letter is signed unless its recipient has said that it need not be", "[direct]") {
    const bool takes_questions = GENERATE(false, true);
    for (const SignatureCase& one : kSignatureCases) {
        CAPTURE(takes_questions, one.topic, one.is_sealed);
        UnsignedStage stage(takes_questions);
        const Now now = ground::after({});
        const Instant until = now.monotonic + std::chrono::seconds(1);
        for (const SignatureCase& each : {kSignatureCases.back(), one})
            stage.direct_links.send(ground::node_of(2),
                                    {each.topic, each.letter(), {}, 1, now, until});
        stage.send_all();
        const bool is_signed = takes_questions ? one.is_signed : one.is_signed_for_handlers;
        REQUIRE(stage.peer->extras().size() == 2);
        CHECK(stage.peer->extras().back().first ==
              (is_signed ? wire::Extra::segment : wire::Extra::unsigned_segment));
    }
}

}  // namespace
}  // namespace hearsay::gossip
