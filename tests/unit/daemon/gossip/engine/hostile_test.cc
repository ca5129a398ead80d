#include "tests/catch.h"
#include "tests/sim/world/begun_batch.h"
#include "tests/unit/daemon/gossip/stage.h"

// What a neighbour with a session and a key can say by the thousand, and that the honest do not
// notice: everything is refused within its bound and counted, and all messages arrive.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::Author;
using ground::Batch;
using ground::kEpoch;
using ground::node_of;
using ground::only;
using ground::Stage;
using wire::NumberRange;

// Node 1. Neighbour 2 is hostile and signs as itself; 3 and 4 are honest, and so is publisher 5.
struct Scene : Stage {
    explicit Scene(const config::Gossip& config = {}) : Stage(config) {
        add_member(2);
        add_member(5);
        for (const unsigned number : {2U, 3U, 4U}) add_link(number);
        for (const unsigned number : {2U, 3U, 4U}) flush_to(number, after(0s));
    }
    // The next honest message comes by neighbour 3.
    void receive_honest(Duration now = 0s) {
        receive_and_check(3, author.message(++honest, "honest").chunk(), after(now));
    }
    std::size_t honest_delivered() const {
        return static_cast<std::size_t>(
            std::count_if(put.deliveries.begin(), put.deliveries.end(),
                          [](const auto& delivery) { return delivery.payload == "honest"; }));
    }
    void announce(unsigned number, const NumberRange& range, Duration now) {
        const wire::StreamRanges stream{author.id(), kEpoch, 0, range.last, {&range, 1}};
        wire::Have have;
        have.streams = {&stream, 1};
        repair.handle_have(link(number), have, after(now));
    }
    void want(unsigned number, const crypto::NodeId& publisher, Duration now) {
        const NumberRange all{1, UINT64_MAX};
        const std::vector<wire::StreamRanges> wanted(wire::kStreamsPerFrameMax,
                                                     {publisher, kEpoch, 0, 0, {&all, 1}});
        wire::Want want;
        want.streams = wanted;
        repair.handle_want(link(number), want, after(now).monotonic);
    }
    // The numbers of the author that neighbour `number` is asked for at `now`.
    std::vector<NumberRange> wanted(unsigned number, Duration now) {
        repair.handle_timeout(after(now).monotonic);
        std::vector<NumberRange> ranges;
        for (const wire::Want& want : only<wire::Want>(flush_to(number, after(now))))
            for (const wire::StreamRanges& stream : want.streams)
                ranges.insert(ranges.end(), stream.ranges.begin(), stream.ranges.end());
        return ranges;
    }
    Author author{5};
    std::uint64_t honest = 0;
};

// A message of so many chunks of which there is only the first.
Batch begin(const Author& author, std::uint64_t seq, std::uint16_t chunk_count) {
    Batch batch = author.message(seq, "begun");
    batch.built = sim::begin_batch(bytes_of("begun"), batch.topic.size(), chunk_count);
    batch.header.chunk_count = chunk_count;
    batch.header.body_size = sim::kBegunBodySize;
    author.sign(batch);
    return batch;
}

TEST_CASE("10,000 chunks with a wrong path, place or batch leave the genuine ones their way",
          "[hostile]") {
    Scene scene;
    const Batch batch = scene.author.message(1'000, std::string(5'000, 'x'));
    REQUIRE(batch.built.chunks.size() > 5);
    scene.receive_and_check(3, batch.chunk(0), after(0s));
    const std::uint64_t bytes = scene.store.bytes();
    for (std::size_t i = 0; i < 10'000; ++i) {
        wire::Chunk chunk = batch.short_chunk(1 + i % 4);
        std::vector<crypto::Hash> path(chunk.path.begin(), chunk.path.end());
        switch (i % 5) {
            case 0:
                path[i % path.size()].bytes[i % 32] ^= 1;
                break;
            case 1:
                ++chunk.index;
                break;
            case 2:
                chunk.index = 60'000;
                break;
            case 3:
                chunk.uid.bytes[i % 16] ^= 1;
                break;
            default:
                chunk.bytes = chunk.bytes.first(chunk.bytes.size() - 1);
        }
        chunk.path = path;
        scene.receive(2, chunk, after(0s));
        if (i % 100 == 0) scene.receive_honest();
    }
    CHECK(scene.counted(Counter::refused_bad_path) == 6'000);
    CHECK(scene.counted(Counter::refused_unknown_batch) == 4'000);
    CHECK(scene.honest_delivered() == scene.honest);
    for (std::size_t i = 1; i < batch.built.chunks.size(); ++i)
        scene.receive(4, batch.chunk(i), after(0s));
    scene.collect();
    CHECK(scene.put.deliveries.size() == scene.honest + 1);
    CHECK(scene.store.bytes() < bytes + 200'000);
    scene.check_invariants();
}

TEST_CASE("claims of a million chunks are refused unread", "[hostile]") {
    Scene scene;
    Batch batch = begin(Author(2), 1, 4'096);
    std::vector<wire::Chunk> claims(4, batch.chunk());
    claims[0].header.chunk_count = 65'535;
    claims[1].header.chunk_count = wire::kChunksPerBatchMax + 1;
    claims[2].header.body_size = 1'000'000'000;
    claims[3].header.body_size = 4'000;  // less than a byte for each
    for (int i = 0; i < 1'000; ++i)
        for (const wire::Chunk& claim : claims) scene.receive(2, claim, after(0s));
    CHECK(scene.counted(Counter::refused_inconsistent) == 4'000);
    CHECK(scene.run_checks(after(0s)) == 0);
    CHECK(scene.store.size() == 0);
    // The most that may be claimed takes that room at once, where the store sees it.
    scene.receive_and_check(2, batch.chunk(), after(0s));
    CHECK(scene.store.size() == 1);
    CHECK(scene.store.bytes() > 4'096 * sizeof(StoredChunk));
}

TEST_CASE("10,000 messages begun and never ended push out each other and nobody else's",
          "[hostile]") {
    config::Gossip config;
    config.limits.store = 4 << 20;
    Scene scene(config);
    for (int i = 0; i < 100; ++i) scene.receive_honest();
    for (std::uint64_t seq = 1; seq <= 10'000; ++seq) {
        scene.receive_and_check(2, begin(Author(2), seq, 300).chunk(), after(0s));
        if (seq % 100 == 0) scene.receive_honest();
    }
    CHECK(scene.honest_delivered() == 200);
    CHECK(scene.store.bytes() <= config.limits.store);
    CHECK(scene.counted(Counter::partial_evicted) > 9'000);
    // So whoever missed an honest one still gets it here.
    const std::uint64_t before = scene.counted(Counter::chunks_repaired);
    scene.want(4, scene.author.id(), 1s);
    CHECK(scene.counted(Counter::chunks_repaired) >= before + 200);
    scene.check_invariants();
}

TEST_CASE("acks of packets never sent are refused, and what is on its way stays so", "[hostile]") {
    Scene scene;
    scene.receive_honest();
    REQUIRE(only<wire::Chunk>(scene.flush_to(2, after(0s))).size() == 1);
    Link& link = scene.link(2);
    Channel& channel = *link.channel(link.current().facts().our_session);
    for (const NumberRange& range :
         {NumberRange{1, 1'000}, NumberRange{1'000, UINT64_MAX}, NumberRange{0, UINT64_MAX}}) {
        wire::Ack ack;
        ack.ranges = {&range, 1};
        for (int i = 0; i < 1'000; ++i) link.handle_ack(channel, ack, after(1ms).monotonic);
    }
    CHECK(scene.counted(Counter::refused_bad_ack) == 3'000);
    CHECK(channel.recovery().in_flight() == 1);
    scene.acknowledge(2, after(1ms));
    CHECK(channel.recovery().in_flight() == 0);
    CHECK(scene.counted(Counter::refused_bad_ack) == 3'000);
}

// A Want names in a hundred bytes what takes long to look through: also chunks that are not there.
TEST_CASE("who wants everything all the time is given its share, and others theirs", "[hostile]") {
    Scene scene;
    for (int i = 0; i < 100; ++i) scene.receive_honest();
    for (std::uint64_t seq = 1; seq <= 100; ++seq)
        scene.receive_and_check(2, begin(Author(2), seq, 4'096).chunk(), after(0s));
    const std::uint64_t before = scene.counted(Counter::chunks_repaired);
    for (int i = 0; i < 1'000; ++i) {
        scene.want(2, node_of(2), 1s);
        scene.want(2, scene.author.id(), 1s);
    }
    const auto share = static_cast<std::uint64_t>(AnswerBudget::kRate / 10);
    CHECK(scene.counted(Counter::chunks_repaired) - before <= share);
    CHECK(scene.counted(Counter::refused_want_rate) >= 15'000);
    CHECK(scene.link(2).chunks_queued() <= 200);
    const std::uint64_t repaired = scene.counted(Counter::chunks_repaired);
    scene.want(4, scene.author.id(), 1s);
    CHECK(scene.counted(Counter::chunks_repaired) >= repaired + 100);
}

TEST_CASE("a share that runs out cuts no batch", "[hostile]") {
    Scene scene;
    const Batch batch = scene.author.message(1, std::string(4'500, 'x'));
    const std::uint16_t count = batch.header.chunk_count;
    REQUIRE(static_cast<std::uint64_t>(AnswerBudget::kRate / 10) % count != 0);
    for (std::uint16_t i = 0; i < count; ++i) scene.receive_and_check(2, batch.chunk(i), after(0s));
    for (int i = 0; i < 1'000; ++i) scene.want(2, scene.author.id(), 1s);
    REQUIRE(scene.counted(Counter::refused_want_rate) > 0);
    REQUIRE(scene.counted(Counter::chunks_repaired) > 0);
    CHECK(scene.counted(Counter::chunks_repaired) % count == 0);
}

TEST_CASE("records and lists of them are given a neighbour at a rate", "[hostile]") {
    Scene scene;
    for (unsigned number = 10; number < 60; ++number) scene.add_member(number);
    const std::vector<std::uint64_t> hashes(wire::kRecordBuckets, 1);
    wire::Have lists;
    lists.bucket_hashes = hashes;
    wire::Have nothing;  // as one who lacks all
    nothing.expanded = ~std::uint64_t{0};
    for (int i = 0; i < 1'000; ++i) {
        scene.repair.handle_have(scene.link(2), lists, after(1s));
        scene.repair.handle_have(scene.link(2), nothing, after(1s));
    }
    const auto share = static_cast<std::uint64_t>(AnswerBudget::kRate / 10);
    CHECK(scene.counted(Counter::refused_want_rate) >=
          1'000 - static_cast<std::uint64_t>(RecordRepair::kListRate) + 1'000 - share / 50);
    scene.receive_honest();
    CHECK(scene.honest_delivered() == 1);
}

TEST_CASE("the same numbers announced over and over are looked at once", "[hostile]") {
    Scene scene;
    std::size_t looked = 0;
    for (Duration now = 0s; now < 10s; now += 5ms) {
        for (int i = 0; i < 10; ++i) scene.announce(2, {1, 60'000}, now);
        scene.wanted(2, now);
        looked += scene.repair.looked();
        CHECK(scene.repair.looked() <= Repair::kLookedMax);
    }
    // Each five times a second: what is not answered may be asked for again.
    CHECK(looked < 10 * 20 * Repair::kOutstandingMax);
    // And an honest neighbour's wants go out as ever.
    scene.announce(3, {70'000, 70'000}, 10s);
    CHECK(scene.wanted(3, 10s + Repair::kWantDelay) == std::vector<NumberRange>{{70'000, 70'000}});
}

// The worst of it is what will be there soon: it comes by others before the answer, so that to ask
// looks like haste.
TEST_CASE("announcements of what nobody has delay no want to somebody else", "[hostile]") {
    Scene scene;
    Duration now = 0s;
    for (int i = 0; i < 100; ++i) {
        scene.announce(2, {scene.honest + 1, scene.honest + 1'000}, now);
        for (int step = 0; step < 30; ++step) scene.wanted(2, now += 1ms);
        scene.receive_honest(now);
    }
    CHECK(scene.honest_delivered() == 100);
    CHECK(scene.counted(Counter::wants_early) > 0);
    CHECK(scene.counted(Counter::wants_unanswered) > 0);
    // One that was lost and that an honest neighbour has.
    const std::uint64_t lost = scene.honest + 5'000;
    scene.announce(3, {lost, lost}, now);
    CHECK(scene.wanted(3, now + Repair::kWantDelay) == std::vector<NumberRange>{{lost, lost}});
}

}  // namespace
}  // namespace hearsay::gossip
