#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"
#include "tests/unit/daemon/gossip/stage.h"

// Pieces of a large message without the hashes that the ones before them have told.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::Lan;
using ground::only;
using ground::Stage;

const std::string kLarge(600'000, 'x');  // 1,103 chunks, and paths of 11 hashes

// Pieces go one by one on lossy links. So neighbour 2 acknowledges only every other packet.
void add_lossy_link(Stage& stage, std::uint64_t extras_read) {
    Link& link = stage.add_link(2);
    link.set_extras_read(extras_read);
    for (int round = 0; round < 100 && !link.current().recovery().is_lossy(); ++round) {
        for (int i = 0; i < 2; ++i) {
            stage.publish("filler", after(0s));
            stage.flush_to(2, after(0s));
        }
        std::vector<wire::NumberRange> ranges;
        for (const std::uint64_t number : stage.far.at(2).numbers())
            if (number % 2 == 0) ranges.insert(ranges.begin(), {number, number});
        ranges.resize(std::min<std::size_t>(ranges.size(), 8));
        wire::Ack ack;
        ack.ranges = ranges;
        link.handle_ack(*link.channel(link.current().facts().our_session), ack,
                        after(0s).monotonic);
    }
    REQUIRE(link.current().recovery().is_lossy());
    stage.acknowledge(2, after(0s));
}

// What neighbour 2 is sent of a large message when it asks for the end of one row and the next.
std::vector<wire::Chunk> pieces_to(Stage& stage) {
    const wire::WantedChunks wanted{stage.publish(kLarge, after(0s)).uid, 60, 100};
    wire::Want want;
    want.chunks = {&wanted, 1};
    stage.repair.handle_want(stage.link(2), want, after(0s).monotonic);
    std::vector<wire::Chunk> chunks = only<wire::Chunk>(stage.flush_to(2, after(0s)));
    std::erase_if(chunks, [](const wire::Chunk& chunk) { return chunk.has_header; });
    REQUIRE(chunks.size() > 10);  // as many as may be on their way
    return chunks;
}

}  // namespace

TEST_CASE("who reads short paths is sent each hash about once", "[fetch]") {
    Stage stage;
    add_lossy_link(stage, wire::kExtrasRead);
    const auto chunks = pieces_to(stage);
    std::size_t hashes = 0;
    for (const wire::Chunk& chunk : chunks) hashes += chunk.path.size();
    CHECK(chunks[5].index == wire::kRowSize + 1);
    CHECK(chunks[5].path.size() == 11);
    CHECK(hashes <= chunks.size() + 2 * 11);
}

TEST_CASE("who does not say that it reads short paths is sent whole ones", "[fetch]") {
    Stage stage;
    add_lossy_link(stage, wire::kExtrasRead & ~wire::bit_of(wire::Extra::short_paths));
    for (const wire::Chunk& chunk : pieces_to(stage)) CHECK(chunk.path.size() == 11);
}

TEST_CASE("who goes on with short paths that lead nowhere is refused", "[fetch]") {
    Stage stage;
    stage.add_member(5);
    stage.add_link(2);
    const ground::Batch large = ground::Author(5).message(1, kLarge);
    stage.receive_and_check(2, large.chunk(), after(0s));
    wire::Chunk piece = large.short_chunk(200);
    piece.path = piece.path.first(3);
    const auto bring = [&](Duration now) {
        stage.fetch.handle_timeout(after(now).monotonic);
        stage.receive(2, piece, after(now));
        stage.check_invariants();
    };
    bring(0s);
    bring(500ms);
    CHECK(stage.counted(Counter::pieces_early) == 2);
    CHECK(stage.counted(Counter::refused_bad_path) == 0);
    bring(1s);
    CHECK(stage.counted(Counter::pieces_early) == 2);
    CHECK(stage.counted(Counter::refused_bad_path) == 1);
    piece.path = large.short_chunk(200).path;
    bring(1s);
    CHECK(stage.store.find(large.uid)->held_count == 2);
}

TEST_CASE("a lost piece takes those that lean on it along, once", "[fetch]") {
    Lan lan;
    REQUIRE(lan.make_complete(2));
    lan.run_for(2s);
    const auto early = [&] { return lan.counted(2, Counter::pieces_early); };
    const auto lose_one_of = [&](std::size_t many) {
        lan.loses = [=, seen = std::size_t{0}](unsigned from, unsigned, ByteView sent) mutable {
            return from == 1 && sent.size() > 1000 && ++seen % many == many / 2;
        };
    };
    lan.publish(1, kLarge);
    REQUIRE(lan.run_until([&] { return lan.payloads(2).size() == 1; }));
    CHECK(early() == 0);
    lose_one_of(20);  // too many for bundles
    lan.publish(1, kLarge);
    REQUIRE(lan.run_until([&] { return lan.payloads(2).size() == 2; }));
    const std::uint64_t once = early();
    CHECK(once > 0);
    lan.publish(1, kLarge);  // with whole paths now
    REQUIRE(lan.run_until([&] { return lan.payloads(2).size() == 3; }));
    CHECK(early() == once);
    CHECK(lan.payloads(2) == std::vector<std::string>(3, kLarge));
    CHECK(lan.counted(2, Counter::refused_bad_path) == 0);
}

}  // namespace hearsay::gossip
