#include "daemon/gossip/neighbour/bundles.h"

#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"
#include "tests/unit/daemon/gossip/stage.h"

// Chunks that share one header and one proof on a link.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::Lan;
using ground::only;
using ground::Stage;

// Two hosts on Ethernet, which have found its datagram size.
struct BundlePair : Lan {
    BundlePair() {
        loses = [this](unsigned from, unsigned, ByteView datagram) {
            if (datagram.size() > path_size) return true;
            if (from != 1) return false;
            bytes += datagram.size() + 42;  // Ethernet, IPv4, UDP
            return datagram.size() > 1000 && is_lost && is_lost(++full_datagrams);
        };
        REQUIRE(make_complete(2));
        run_for(2s);
        send_lines(100);
        run_for(4s);
        bytes = 0;
    }
    void send_lines(std::size_t count) {
        for (std::size_t i = 0; i < count; ++i) {
            lines.push_back(std::to_string(lines.size()));
            lines.back().resize(200, '.');
            publish(1, lines.back());
        }
        REQUIRE(run_until([&] { return put(2).deliveries.size() >= lines.size(); }));
    }
    bool has_all_once() const { return std::ranges::is_permutation(payloads(2), lines); }

    std::vector<std::string> lines;
    std::size_t path_size = 1472;
    std::size_t bytes = 0;
    std::size_t full_datagrams = 0;
    std::function<bool(std::size_t)> is_lost;
};

std::vector<wire::Fragment> fragments_to(const Stage& stage, unsigned number) {
    std::vector<wire::Fragment> fragments;
    for (const auto& [extra, bytes] : stage.far.at(number).extras())
        if (extra == wire::Extra::fragment)
            fragments.push_back(wire::decode_fragment(bytes).value_or(wire::Fragment{}));
    return fragments;
}

const std::string kFortyChunks(28'000, 'x');

}  // namespace

TEST_CASE("a stream of lines takes little more than its bytes, and keeps its order", "[bundles]") {
    BundlePair pair;
    pair.send_lines(1000);
    CHECK(pair.payloads(2) == pair.lines);
    CHECK(pair.bytes < 1000 * 200 * 120 / 100);
    CHECK(pair.counted(2, Counter::duplicates) <= pair.counted(1, Counter::duplicates) + 2);
}

TEST_CASE("whichever datagram of a bundle is lost, its link sends it again", "[bundles]") {
    BundlePair pair;
    for (std::size_t lost = 1; lost <= 9; ++lost) {
        pair.is_lost = nullptr;
        pair.send_lines(600);  // the link is not taken for lossy
        pair.full_datagrams = 0;
        pair.is_lost = [lost](std::size_t number) { return number == lost; };
        const Duration began = pair.elapsed();
        pair.send_lines(70);
        CHECK(pair.full_datagrams > 10);
        CHECK(pair.elapsed() - began <= 40ms);
    }
    CHECK(pair.has_all_once());
    CHECK(pair.counted(1, Counter::chunks_repaired) <= 2);  // records, when they met
    CHECK(pair.counted(2, Counter::refused_bad_path) == 0);
    CHECK(pair.counted(2, Counter::refused_malformed_frames) == 0);
}

// No bundle of eight datagrams would ever get through.
TEST_CASE("a lossy link goes back to single chunks, and a clean one to bundles", "[bundles]") {
    BundlePair pair;
    pair.is_lost = [](std::size_t number) { return number % 5 == 0; };
    pair.send_lines(500);
    pair.is_lost = nullptr;
    pair.send_lines(2000);
    pair.run_for(12s);  // it was narrow, too
    pair.bytes = 0;
    pair.send_lines(500);
    CHECK(pair.bytes < 500 * 200 * 130 / 100);
    CHECK(pair.has_all_once());
}

TEST_CASE("a path that shrinks is noticed although the ends of bundles pass", "[bundles]") {
    BundlePair pair;
    pair.path_size = 1392;  // WireGuard
    for (int i = 0; i < 4; ++i) pair.send_lines(7);
    CHECK(pair.counted(1, Counter::paths_narrowed) == 1);
    CHECK(pair.has_all_once());
}

TEST_CASE("a neighbour is sent chunks until it has said what it reads", "[bundles]") {
    Stage stage;
    stage.add_link(2);
    stage.add_link(3).set_extras_read(wire::kExtrasRead);
    stage.publish(kFortyChunks, after(0s));
    CHECK(only<wire::Chunk>(stage.flush_to(2, after(0s))).size() > 16);
    CHECK(only<wire::Chunk>(stage.flush_to(3, after(0s))).empty());
    CHECK(fragments_to(stage, 2).empty());
    CHECK(fragments_to(stage, 3).size() > 16);
}

TEST_CASE("lanes take turns within their bundles, and all of them arrive", "[bundles]") {
    Stage sender;
    Stage receiver({}, 2);
    sender.add_link(2).set_extras_read(wire::kExtrasRead);
    Link& from = receiver.add_link(1);
    const std::size_t topics = wire::kBundleSlots + 3;
    for (std::size_t i = 0; i < topics; ++i)
        sender.publish(kFortyChunks, after(0s), "topic" + std::to_string(i));
    sender.publish("alarm", after(0s), "alarm");
    for (int round = 0; sender.link(2).chunks_queued() > 0; ++round) {
        REQUIRE(round < 100);
        for (const wire::Chunk& chunk : only<wire::Chunk>(sender.flush_to(2, after(0s))))
            receiver.receive_and_check(1, chunk, after(0s));
        if (round == 0) CHECK(receiver.put.deliveries.size() == 1);  // the alarm
        sender.acknowledge(2, after(0s));
    }
    const auto fragments = fragments_to(sender, 2);
    CHECK(fragments[0].bundle != fragments[1].bundle);
    wire::FrameArena arena;
    wire::Bundle bundle;
    for (const wire::Fragment& fragment : fragments) {
        const ByteView whole = from.bundles_received().add(fragment);
        REQUIRE(whole.empty() != fragment.is_last());
        if (whole.empty()) continue;
        REQUIRE(wire::decode_bundle(whole, *receiver.core.codecs->all().front(), arena, bundle));
        receiver.intake.handle_bundle(from, bundle, after(0s));
    }
    receiver.run_checks(after(0s));
    CHECK(receiver.put.deliveries.size() == topics + 1);
}

TEST_CASE("fragments of two bundles never make one", "[bundles]") {
    BundleReceiver receiver;
    const ByteView half = bytes_of("half");
    CHECK(receiver.add({8, 0, 8, half}).empty());
    CHECK(receiver.add({16, 4, 8, half}).empty());
    CHECK(receiver.add({9, 4, 8, half}).empty());
    CHECK(text_of(receiver.add({8, 4, 8, half})) == "halfhalf");
    CHECK(receiver.add({8, 4, 8, half}).empty());
}

TEST_CASE("a changed bundle is not delivered, and does not stop the genuine one", "[bundles]") {
    Stage stage;
    stage.add_member(5);
    stage.add_link(2);
    stage.add_link(3);
    const ground::Batch batch = ground::Author(5).message(1, kFortyChunks);
    const auto bring = [&](unsigned number, const wire::Bundle& bundle) {
        stage.intake.handle_bundle(stage.link(number), bundle, after(0s));
        stage.run_checks(after(0s));
        stage.check_invariants();
    };
    wire::Bundle forged = batch.bundle(16, 16);
    const Bytes other(forged.chunks[3].bytes.size(), 'y');
    forged.chunks[3].bytes = other;
    SECTION("as the first of its batch") {
        bring(2, forged);
        CHECK(stage.counted(Counter::refused_bad_signature) == 1);
        CHECK(stage.links.find(ground::node_of(2)) == nullptr);
        bring(3, batch.bundle(0, 16));
    }
    SECTION("after the signature was checked") {
        bring(3, batch.bundle(0, 16));
        bring(2, forged);
        CHECK(stage.counted(Counter::refused_bad_path) == 16);
    }
    CHECK(stage.store.find(batch.uid)->held_count == 16);
    bring(3, batch.bundle(16, 16));
    bring(3, batch.bundle(32, batch.built.chunks.size() - 32));
    REQUIRE(stage.put.deliveries.size() == 1);
    CHECK(stage.put.deliveries[0].payload == kFortyChunks);
}

}  // namespace hearsay::gossip
