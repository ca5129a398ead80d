#include "daemon/gossip/statements/durable/kept.h"

#include <random>

#include "base/byte_io.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"
#include "tests/unit/daemon/gossip/stage.h"

// Kept messages between whole engines; tests/e2e/messages/kept_*.py has disks, clocks and programs.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

KeptStatement sample_kept(const crypto::Signer& signer, std::string_view payload, Now now) {
    KeptMessage says;
    says.publisher = ground::node_of(7);
    says.created_ms = now.wall.ms;
    says.lifetime_ms = KeptMessage::kLifetimeMsMax;
    says.name = "seven";
    says.topic = "news";
    says.payload = bytes_of(payload);
    return KeptStatement::message(says, signer, ground::make_network().id);
}

TEST_CASE("with 30% loss what was missed comes once and in order, and then all is quiet",
          "[kept]") {
    ground::Lan lan;
    lan.checks_invariants = false;
    REQUIRE(lan.make_complete(2));
    std::vector<std::string> payloads;
    for (std::size_t i = 0; i < 100; ++i) {
        payloads.push_back(std::to_string(i) + std::string(i % 40 == 0 ? 65'000 : i * 20, 'x'));
        lan.publish(1, payloads.back(), {7 * 24h});
    }
    REQUIRE(lan.run_until([&] { return lan.put(2).deliveries.size() == payloads.size(); }));
    lan.run_for(3s);
    std::mt19937 random(GENERATE(1U, 2U, 3U));
    lan.loses = [&](unsigned, unsigned, ByteView) { return random() % 10 < 3; };
    lan.add(3);
    REQUIRE(lan.run_until([&] { return lan.put(3).deliveries.size() == payloads.size(); }, 30s));
    lan.run_for(2s);
    lan.loses = {};
    lan.run_for(5s);
    CHECK((lan.payloads(3) == payloads));
    const KeptMessage& last = *lan.engine(1).kept(lan.now()).back().message;
    CHECK(lan.engine(1).receipt_of(ground::node_of(3))(last));
    CHECK_FALSE(lan.engine(1).receipt_of(ground::node_of(4))(last));
    constexpr std::size_t kDigestAlone = wire::kSealedOverhead + 2 * wire::kFrameHeaderSize + 16;
    std::size_t digests = 0;
    lan.sees = [&](unsigned, const Transmit& sent) {
        digests += sent.datagram.size() == kDigestAlone ? 1U : 0U;
    };
    lan.run_for(10s);
    CHECK(digests == 0);
    lan.publish(1, "one more", {7 * 24h});
    lan.run_for(1s);
    CHECK(digests > 0);
}

TEST_CASE("a host that is slow to check signatures is not drowned in sums", "[kept]") {
    ground::Lan lan;
    REQUIRE(lan.make_complete(2));
    lan.run_for(1s);
    lan.holds_verdicts = true;
    for (int i = 0; i < 300; ++i) lan.publish(1, "v3", {2h});
    lan.run_for(500ms);
    std::size_t bytes = 0;
    lan.sees = [&](unsigned, const Transmit& sent) { bytes += sent.datagram.size(); };
    lan.run_for(2s);
    CHECK(bytes > 0);
    CHECK(bytes < 200'000);  // ten full rounds each way are 800 kB
}

TEST_CASE("kept messages and withdrawals that somebody else has signed are refused", "[kept]") {
    ground::Lan lan;
    const sim::CheapSigner publisher(ground::kCryptoSecret, 7);
    const sim::CheapSigner other(ground::kCryptoSecret, 8);
    const sim::CheapSigner keeper(ground::kCryptoSecret, 9);
    const KeptStatement genuine = sample_kept(publisher, "genuine", lan.now());
    const auto add = [&](unsigned number, KeptRecords records) {
        lan.add(number, [&](EngineSetup& setup) {
            setup.keeping.followed = keeper.id();
            setup.kept = std::move(records);
        });
    };
    add(1, {*genuine.bytes});
    add(2, {*genuine.withdrawn(other, ground::make_network().id).bytes,
            *sample_kept(other, "not its own", lan.now()).bytes});
    lan.run_for(5s);
    CHECK(lan.counted(1, Counter::refused_kept) >= 2);
    CHECK(lan.payloads(1) == std::vector<std::string>{"genuine"});
    CHECK_FALSE(lan.engine(1).kept(lan.now()).at(0).is_withdrawn);
    add(3, {*genuine.withdrawn(keeper, ground::make_network().id).bytes});
    CHECK(lan.run_until([&] { return lan.engine(1).kept(lan.now()).at(0).is_withdrawn; }));
}

TEST_CASE("a publisher's share of kept bytes ends, and one that ignores it is cut off", "[kept]") {
    ground::Lan lan;
    lan.checks_invariants = false;
    const sim::CheapSigner publisher(ground::kCryptoSecret, 7);
    lan.add(1, [&](EngineSetup& setup) {
        for (std::size_t i = 0; i < 2 * KeptUse::kShareMessages + 10; ++i)
            setup.kept.push_back(*sample_kept(publisher, std::to_string(i), lan.now()).bytes);
    });
    lan.add(2);
    lan.run_for(5s);
    CHECK(lan.engine(2).kept(lan.now()).size() == 2 * KeptUse::kShareMessages);
    CHECK(lan.counted(2, Counter::refused_kept) == 10);  // and not fetched again
    const std::string large(KeptMessage::kPayloadSizeMax, 'x');
    for (int i = 0; i < 126; ++i) lan.publish(2, large, {2h});
    const auto refused = lan.try_publish(2, large, "news", {2h});
    REQUIRE_FALSE(refused);
    CHECK(refused.error() == refusals::kKeptShareFull);
}

TEST_CASE("receipts of hosts that have gone give way to messages", "[kept]") {
    constexpr unsigned kFirstGone = 100;
    ground::Lan lan;
    const auto with_small_store = [](EngineSetup& setup) { setup.config.limits.store = 1 << 20; };
    lan.add(1, with_small_store);
    lan.add(2, with_small_store);
    lan.run_for(3s);
    Letter letter;
    letter.named = {{ground::node_of(kFirstGone), "reinstalled"}};
    lan.publish(1, "old", {7 * 24h, letter});
    lan.run_for(3s);
    const KeptMessage old = *lan.engine(1).kept(lan.now()).at(0).message;

    // The largest receipts, so that 40 of them take twice the room.
    KeptStatement::Got got{{first_bytes_of(old.publisher), {old.epoch, old.seq}}};
    while (got.size() < KeptStatement::kGotMax) got[got.size()] = {1, 1};
    lan.add(3, [&](EngineSetup& setup) {
        for (unsigned gone = kFirstGone; gone < kFirstGone + 40; ++gone) {
            KeptMessage head;
            head.publisher = ground::node_of(gone);
            head.seq = head.created_ms = lan.now().wall.ms + gone;
            head.lifetime_ms = old.lifetime_ms;
            const sim::CheapSigner signer(ground::kCryptoSecret, gone);
            setup.kept.push_back(
                *KeptStatement::receipt(head, got, signer, ground::make_network().id).bytes);
        }
    });
    lan.run_for(5s);
    const auto is_reached = [&](unsigned host) {
        return lan.engine(1).receipt_of(ground::node_of(host))(old);
    };
    CHECK(is_reached(kFirstGone + 39));
    CHECK_FALSE(is_reached(kFirstGone + 1));

    const std::string large(KeptMessage::kPayloadSizeMax, 'x');
    for (int i = 0; i < 14; ++i) REQUIRE(lan.try_publish(1, large, "news", {2h}));
    lan.run_for(5s);
    for (const unsigned host : {1U, 2U}) CHECK(lan.engine(host).kept(lan.now()).size() == 15);
    CHECK(is_reached(kFirstGone));  // the message names it
    CHECK(is_reached(2));
}

TEST_CASE("offers, wants and pieces in any order and damaged leave no fetch behind", "[kept]") {
    ground::Stage stage;
    const std::array links{&stage.add_link(2), &stage.add_link(3)};
    Shelf shelf;
    const sim::CheapSigner signer(ground::kCryptoSecret, 7);
    const KeptName held = shelf.put(sample_kept(signer, "v3", ground::after(0s))).name();
    Courier courier(stage.core, stage.links, shelf);
    std::mt19937 random(1);
    std::size_t arrived = 0;
    Instant now = ground::kStart;
    for (int i = 0; i < 20'000; ++i, now += 5ms) {
        Link& from = *links.at(random() % 2);
        Bytes frame;
        ByteWriter writer(frame);
        writer.bytes(held.place.view());
        writer.u64(random() % 5);
        const auto kind = random() % 3;
        if (kind == 0) writer.u32(Courier::kPieceSize + 10);
        if (kind == 1) writer.u64(random());
        // The index 255 says that the statement is gone.
        if (kind == 2) writer.u8(static_cast<std::uint8_t>(i % 20 == 0 ? 255 : random() % 3));
        if (kind == 2 && i % 20 != 0) writer.zeros(random() % 2 == 0 ? Courier::kPieceSize : 10);
        if (i % 50 == 0) frame[random() % frame.size()] = static_cast<std::uint8_t>(random());
        if (i % 7 == 0) frame.resize(random() % 60);
        if (kind == 0)
            courier.handle_offers(
                from, frame, [](const KeptName&) { return true; }, now);
        if (kind == 1) courier.handle_wants(from, frame);
        if (kind == 2 && courier.handle_piece(from, frame, now)) ++arrived;
        if (i % 1000 == 0) courier.handle_link_down(from.slot(), now);
        courier.handle_timeout(now);
    }
    CHECK(arrived > 50);
    for (int i = 0; i < 1000 && courier.next_deadline(); ++i)
        courier.handle_timeout(*courier.next_deadline());
    CHECK(courier.is_idle());
    CHECK_FALSE(courier.next_deadline());
}

TEST_CASE("a statement that one neighbour no longer has is asked of the next at once", "[kept]") {
    ground::Stage stage;
    const std::array links{&stage.add_link(2), &stage.add_link(3)};
    const sim::CheapSigner signer(ground::kCryptoSecret, 7);
    const KeptStatement statement = sample_kept(signer, "v3", ground::after(0s));
    const Shelf shelf;
    Courier courier(stage.core, stage.links, shelf);
    Bytes name;
    ByteWriter(name).bytes(statement.name().place.view());
    ByteWriter(name).u64(statement.name().version);
    Bytes offer = name;
    ByteWriter(offer).u32(static_cast<std::uint32_t>(statement.bytes->size()));
    Bytes gone = name;
    ByteWriter(gone).u8(255);
    Bytes piece = name;
    ByteWriter(piece).u8(0);
    ByteWriter(piece).bytes(*statement.bytes);

    const auto wants_all = [](const KeptName&) { return true; };
    for (const Link* link : links) courier.handle_offers(*link, offer, wants_all, ground::kStart);
    courier.handle_timeout(ground::kStart);
    for (int i = 0; i < 2; ++i)  // extras may arrive twice
        CHECK_FALSE(courier.handle_piece(*links[0], gone, ground::kStart));
    courier.handle_timeout(ground::kStart);
    const auto arrival = courier.handle_piece(*links[1], piece, ground::kStart);
    REQUIRE(arrival);
    CHECK(arrival->bytes == *statement.bytes);
    CHECK(courier.is_idle());
}

TEST_CASE("no change to a kept statement leaves it what was signed", "[kept]") {
    REQUIRE(crypto::initialise());
    const sim::CheapSigner signer(ground::kCryptoSecret, 7);
    const crypto::NetworkId network = ground::make_network().id;
    const KeptStatement message = sample_kept(signer, "v3", ground::after(0s));
    std::mt19937 random(1);
    for (const KeptStatement& good :
         {sample_kept(signer, "", ground::after(0s)), message.withdrawn(signer, network),
          KeptStatement::receipt(message.says, {{1, {2, 3}}}, signer, network)})
        for (int i = 0; i < 2000; ++i) {
            Bytes bytes = *good.bytes;
            bytes[random() % bytes.size()] = static_cast<std::uint8_t>(random());
            if (i % 2 == 0) bytes.resize(random() % (bytes.size() + 30));
            const auto read = KeptStatement::parse(bytes);
            const bool is_signed = read && read->signature == good.signature &&
                                   read->signed_bytes(network) == good.signed_bytes(network);
            REQUIRE(is_signed == (bytes == *good.bytes));
        }
}

}  // namespace
}  // namespace hearsay::gossip
