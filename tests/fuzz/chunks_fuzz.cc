#include <set>

#include "base/insist.h"
#include "tests/fuzz/program.h"
#include "tests/unit/daemon/gossip/stage.h"

// Chunks and bundles that publisher 5 has signed, in any order, from neighbours of which some alter
// them. Of a batch exactly what was published is delivered, once, or nothing; and whatever came
// before, all is delivered once an honest neighbour has sent the genuine chunks.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::after;
using ground::Author;
using ground::Batch;
using ground::node_of;
using ground::Stage;

constexpr unsigned kPublisher = 5;
constexpr unsigned kHonest = 9;

config::Gossip config_of(bool is_tight) {
    config::Gossip config;
    if (is_tight) config.limits.store = 4'000;  // what is begun is soon pushed out
    return config;
}

class World {
public:
    explicit World(ByteView bytes) : program_(bytes), stage_(config_of(program_.coin())) {
        stage_.add_member(kPublisher);
        const std::size_t count = 1 + program_.below(4);
        for (std::uint64_t seq = 1; seq <= count; ++seq) publish(seq);
    }

    void run() {
        for (int step = 0; step < 400 && !program_.is_over(); ++step) {
            act();
            check();
        }
        stage_.run_checks(now());
        for (const Batch& batch : batches_)
            for (std::size_t i = 0; i < batch.built.chunks.size(); ++i)
                receive(kHonest, batch.chunk(i), true);
        check();
        INSIST(delivered_.size() == published_.size());
        INSIST(stage_.links.find(node_of(kHonest)) != nullptr);
    }

private:
    void publish(std::uint64_t seq) {
        std::vector<std::string> payloads(1 + program_.below(3));
        for (std::size_t i = 0; i < payloads.size(); ++i) {
            payloads[i] = std::string(program_.below(2'500), static_cast<char>('a' + i));
            published_[{seq, i}] = payloads[i];
        }
        ground::BatchFacts facts;
        facts.lifetime_ms = 600'000;
        batches_.push_back(Author(kPublisher).messages(seq, payloads, facts));
    }
    Now now() const { return after(elapsed_); }

    void act() {
        const auto from = static_cast<unsigned>(2 + program_.below(3));
        const Batch& batch = batches_[program_.below(batches_.size())];
        const std::size_t index = program_.below(batch.built.chunks.size());
        switch (program_.below(10)) {
            case 8:
            case 9:
                return receive_bundle(from, batch, index);
            case 0:
            case 1: return receive(from, batch.chunk(index), program_.coin());
            case 2: return receive(from, batch.short_chunk(index), program_.coin());
            case 3:
            case 4:
            case 5: return receive_changed(from, batch, index);
            case 6: stage_.run_checks(now()); return;
            case 7:
                elapsed_ += 1ms * program_.below(1'000);
                stage_.intake.handle_timeout(now().monotonic);
                return;
        }
    }

    void receive_changed(unsigned from, const Batch& batch, std::size_t index) {
        wire::Chunk chunk = program_.coin() ? batch.chunk(index) : batch.short_chunk(index);
        std::vector<crypto::Hash> path(chunk.path.begin(), chunk.path.end());
        Bytes bytes(chunk.bytes.begin(), chunk.bytes.end());
        for (std::size_t changes = 1 + program_.below(2); changes > 0; --changes) {
            switch (program_.below(12)) {
                case 0: chunk.index = static_cast<std::uint16_t>(program_.number()); break;
                case 1: chunk.first_message = static_cast<std::uint32_t>(program_.number()); break;
                case 2: chunk.lead = static_cast<std::uint16_t>(program_.number()); break;
                case 3: bytes.resize(program_.below(bytes.size() + 1)); break;
                case 4:
                    if (!bytes.empty()) bytes[program_.below(bytes.size())] ^= program_.byte();
                    break;
                case 5:
                    if (!path.empty()) path.back().bytes[program_.below(32)] ^= program_.byte();
                    break;
                case 6: path.resize(program_.below(wire::kPathSizeMax + 1)); break;
                case 7:
                    chunk.header.chunk_count = static_cast<std::uint16_t>(program_.number());
                    break;
                case 8:
                    chunk.header.body_size = static_cast<std::uint32_t>(program_.number());
                    break;
                case 9: chunk.header.seq = program_.number(); break;
                case 10: chunk.signature.bytes[program_.below(64)] ^= program_.byte(); break;
                case 11:
                    chunk.uid = batches_[program_.below(batches_.size())].uid;
                    break;
            }
        }
        chunk.path = path;
        chunk.bytes = bytes;
        receive(from, chunk, program_.coin());
    }

    // Through its encoding and fragments, of which some bytes may be changed.
    void receive_bundle(unsigned from, const Batch& batch, std::size_t first) {
        wire::Codec& codec = *stage_.core.codecs->all().front();
        const std::size_t count = 1 + program_.below(batch.built.chunks.size() - first);
        Bytes bytes;
        INSIST(wire::encode_bundle(batch.bundle(first, count), codec, bytes));
        for (std::size_t changes = program_.below(3); changes > 0; --changes)
            bytes[program_.below(program_.coin() ? 8 : bytes.size())] ^= program_.byte();
        const auto number = static_cast<std::uint16_t>(program_.number());
        for (std::size_t at = 0, size = 0; at < bytes.size(); at += size) {
            size = std::min(bytes.size() - at, 1'100 - program_.below(1'000));
            Bytes encoded;
            const ByteView part = ByteView(bytes).subspan(at, size);
            wire::encode_fragment_header({number, static_cast<std::uint16_t>(at),
                                          static_cast<std::uint16_t>(bytes.size()), part},
                                         encoded);
            encoded.insert(encoded.end(), part.begin(), part.end());
            if (program_.below(16) == 1) encoded[program_.below(6)] ^= program_.byte();
            const auto fragment = wire::decode_fragment(encoded);
            const ByteView whole =
                fragment ? link(from).bundles_received().add(*fragment) : ByteView();
            wire::Bundle bundle;
            arena_.reset();
            if (wire::decode_bundle(whole, codec, arena_, bundle))
                stage_.intake.handle_bundle(link(from), bundle, now());
        }
    }

    // A neighbour that was sent away is back at once.
    Link& link(unsigned from) {
        for (const ClosedLink& closed : stage_.links.take_closed()) {
            stage_.repair.handle_link_down(closed.slot);
            stage_.tree.handle_link_down(closed.slot);
            stage_.backpressure.handle_link_down(closed.slot);
        }
        if (stage_.links.find(node_of(from)) == nullptr) stage_.add_link(from, now());
        return stage_.link(from);
    }

    void receive(unsigned from, const wire::Chunk& chunk, bool is_checked_at_once) {
        stage_.intake.handle_chunk(link(from), chunk, now());
        if (is_checked_at_once) stage_.run_checks(now());
    }

    void check() {
        stage_.collect();
        for (const auto& delivery : std::exchange(stage_.put.deliveries, {})) {
            const Place place{delivery.facts.seq, delivery.facts.id.index};
            INSIST(delivery.facts.publisher == node_of(kPublisher));
            INSIST(delivered_.insert(place).second);
            const auto published = published_.find(place);
            INSIST(published != published_.end() && published->second == delivery.payload);
        }
        stage_.put.sent.clear();
        stage_.put.events.clear();
        stage_.check_invariants();
    }

    using Place = std::pair<std::uint64_t, std::size_t>;  // seq, index in the batch

    fuzz::Program program_;
    Stage stage_;
    wire::FrameArena arena_;
    Duration elapsed_{};
    std::vector<Batch> batches_;
    std::map<Place, std::string> published_;
    std::set<Place> delivered_;
};

}  // namespace
}  // namespace hearsay::gossip

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::gossip::World({data, size}).run();
    return 0;
}
