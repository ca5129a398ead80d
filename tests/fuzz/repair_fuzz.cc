#include <set>

#include "base/insist.h"
#include "tests/fuzz/program.h"
#include "tests/unit/daemon/gossip/stage.h"

// Have and Want between node 1, an honest neighbour, 2, that holds all of publisher 5, and a
// hostile one, 3, that announces, wants and sends whatever the bytes tell it to. Whatever 3 did,
// node 1 gets all that 2 has within seconds; 2 is asked for nothing that it has not announced; and
// what 3 is given keeps its share.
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

constexpr unsigned kHonest = 2;
constexpr unsigned kHostile = 3;
constexpr unsigned kPublisher = 5;
constexpr std::uint64_t kHeld = 12;
constexpr Duration kTellAgain = 250ms;
constexpr Duration kPatience = 6s;

std::vector<Batch> make_batches() {
    std::vector<Batch> batches;
    for (std::uint64_t seq = 1; seq <= kHeld; ++seq)
        batches.push_back(Author(kPublisher).message(seq, std::string(seq % 3 * 1'000, 'h'),
                                                     {.lifetime_ms = 3'600'000}));
    return batches;
}

class World {
public:
    explicit World(ByteView bytes) : program_(bytes) {
        stage_.add_member(kPublisher);
        stage_.add_member(6);
        stage_.add_link(kHonest);
        stage_.add_link(kHostile);
    }

    void run() {
        for (int step = 0; step < 200 && !program_.is_over(); ++step) {
            act();
            turn();
        }
        const Duration end = elapsed_ + kPatience;
        for (Duration next = elapsed_; elapsed_ < end && delivered_ < kHeld; elapsed_ += 10ms) {
            if (next <= elapsed_) {
                announce_honestly({1, kHeld});
                next += kTellAgain;
            }
            turn();
        }
        INSIST(delivered_ == kHeld);
        stage_.check_invariants();
        const double seconds = std::chrono::duration<double>(elapsed_).count();
        const double share = AnswerBudget::kRate * (seconds + 0.1);
        INSIST(static_cast<double>(stage_.counted(Counter::chunks_repaired)) <= 2 * share);
    }

private:
    Link& link(unsigned number) { return stage_.link(number); }
    Now now() const { return after(elapsed_); }

    void act() {
        switch (program_.below(12)) {
            case 0:
            case 1:
            case 2: return say_have();
            case 3:
            case 4: return say_want();
            case 5: return say_records();
            case 6: {  // a round trip as it likes
                wire::Heartbeat heartbeat;
                heartbeat.echo_us = program_.number();
                heartbeat.echo_delay_us = static_cast<std::uint32_t>(program_.number());
                return link(kHostile).handle_heartbeat(heartbeat, now());
            }
            case 7: {  // one of those that everybody has
                const Batch& batch = batches()[program_.below(kHeld)];
                return receive(program_.coin() ? kHonest : kHostile,
                               batch.chunk(program_.below(batch.built.chunks.size())));
            }
            case 8: {
                const std::uint64_t first = 1 + program_.below(kHeld);
                return announce_honestly({first, first + program_.below(kHeld + 1 - first)});
            }
            case 9: {  // its own, some of them begun and not ended
                const std::string payload(program_.below(2'000), 'l');
                const Batch batch = Author(6).message(1 + program_.below(40), payload);
                return receive(kHostile, batch.chunk(0));
            }
            default: elapsed_ += 1ms * program_.below(program_.coin() ? 30 : 500);
        }
    }

    std::vector<wire::NumberRange> ranges() {
        std::vector<wire::NumberRange> result;
        std::uint64_t at = 0;
        for (std::size_t i = 1 + program_.below(6); i > 0; --i) {
            const std::uint64_t first = std::max(at, program_.number());
            const std::uint64_t size = program_.number();
            const std::uint64_t last = size > UINT64_MAX - first ? UINT64_MAX : first + size;
            result.push_back({first, last});
            if (last >= UINT64_MAX - 2) break;
            at = last + 2;
        }
        return result;
    }
    wire::StreamRanges stream_with(const std::vector<wire::NumberRange>& listed) {
        static constexpr std::array<unsigned, 4> kPublishers{kPublisher, kPublisher, 6, 77};
        const std::uint64_t epoch = program_.byte() % 8 == 0 ? program_.number() : kEpoch;
        return {node_of(kPublishers[program_.below(4)]), epoch, 0, program_.number(), listed};
    }
    void say_have() {
        const auto listed = ranges();
        const wire::StreamRanges stream = stream_with(listed);
        wire::Have have;
        have.streams = {&stream, 1};
        stage_.repair.handle_have(link(kHostile), have, now());
    }
    void say_want() {
        const auto listed = ranges();
        const std::vector<wire::StreamRanges> streams(1 + program_.below(8), stream_with(listed));
        std::vector<wire::WantedChunks> chunks(program_.below(4));
        for (wire::WantedChunks& wanted : chunks)
            wanted = {batches()[program_.below(kHeld)].uid, 0,
                      static_cast<std::uint16_t>(program_.number())};
        wire::Want want;
        want.streams = streams;
        want.chunks = chunks;
        stage_.repair.handle_want(link(kHostile), want, now().monotonic);
    }
    void say_records() {
        std::vector<std::uint64_t> hashes(program_.coin() ? wire::kRecordBuckets : 0);
        std::vector<wire::RecordVersion> records(program_.below(5));
        for (wire::RecordVersion& record : records)
            record = {node_of(static_cast<unsigned>(program_.below(8))), program_.number(),
                      program_.number()};
        wire::Have have;
        have.bucket_hashes = hashes;
        have.records = records;
        have.expanded = program_.number();
        stage_.repair.handle_have(link(kHostile), have, now());
    }

    void announce_honestly(const wire::NumberRange& range) {
        announced_ = std::max(announced_, range.last);
        const wire::StreamRanges stream{node_of(kPublisher), kEpoch, 0, range.last, {&range, 1}};
        wire::Have have;
        have.streams = {&stream, 1};
        stage_.repair.handle_have(link(kHonest), have, now());
    }
    void receive(unsigned from, const wire::Chunk& chunk) {
        stage_.receive_and_check(from, chunk, now());
    }

    // Node 1 takes its turn; the honest neighbour answers what it is asked, the hostile one not.
    void turn() {
        stage_.repair.handle_timeout(now().monotonic);
        for (const wire::Want& want : only<wire::Want>(stage_.flush_to(kHonest, now())))
            answer(want);
        stage_.flush_to(kHostile, now());
        for (const unsigned number : {kHonest, kHostile}) stage_.acknowledge(number, now());
        for (const auto& delivery : std::exchange(stage_.put.deliveries, {}))
            delivered_ += delivery.facts.publisher == node_of(kPublisher) ? 1U : 0U;
        stage_.put.events.clear();
        const auto next = stage_.repair.next_deadline();
        INSIST(next && *next > now().monotonic);
    }
    void answer(const wire::Want& want) {
        for (const wire::StreamRanges& stream : want.streams) {
            INSIST(stream.publisher == node_of(kPublisher) && stream.epoch == kEpoch);
            for (const wire::NumberRange& range : stream.ranges) {
                INSIST(range.first >= 1 && range.last <= announced_);
                for (std::uint64_t seq = range.first; seq <= range.last; ++seq)
                    for (std::size_t i = 0; i < batches()[seq - 1].built.chunks.size(); ++i)
                        receive(kHonest, batches()[seq - 1].chunk(i));
            }
        }
        for (const wire::WantedChunks& wanted : want.chunks)
            for (const Batch& batch : batches())
                if (batch.uid == wanted.uid)
                    for (std::size_t i = wanted.first; i <= wanted.last; ++i)
                        receive(kHonest, batch.chunk(i));
    }

    static const std::vector<Batch>& batches() {
        static const std::vector<Batch> made = make_batches();
        return made;
    }

    fuzz::Program program_;
    Stage stage_;
    Duration elapsed_{};
    std::uint64_t announced_ = 0;
    std::uint64_t delivered_ = 0;
};

}  // namespace
}  // namespace hearsay::gossip

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::gossip::World({data, size}).run();
    return 0;
}
