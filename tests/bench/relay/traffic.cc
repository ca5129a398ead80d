#include "tests/bench/relay/traffic.h"

#include "daemon/gossip/messages/batch/batch_body.h"
#include "daemon/gossip/statements/presence.h"
#include "daemon/gossip/store/chunk_store.h"
#include "daemon/loop/loop.h"
#include "wire/signed_bytes.h"

namespace hearsay::relay {
namespace {

constexpr std::string_view kTopic = "bench";

wire::BatchHeader header_of(const Peer& publisher, std::uint64_t seq,
                            const gossip::BuiltBatch& built) {
    wire::BatchHeader header;
    header.publisher = publisher.signer().id();
    header.epoch = publisher.epoch();
    header.seq = seq;
    header.created_ms = host::Loop::wall().ms;
    header.lifetime_ms = 600'000;
    header.chunk_count = static_cast<std::uint16_t>(built.chunks.size());
    header.body_size = static_cast<std::uint32_t>(built.body.size());
    return header;
}

gossip::VerifyJob sign(const Peer& publisher, const wire::BatchHeader& header,
                       const crypto::Hash& root) {
    gossip::VerifyJob job;
    job.signer = publisher.signer().id();
    wire::write_signed_bytes(publisher.network(), header, root, job.message);
    job.signature = publisher.signer().sign(job.message);
    return job;
}

// Frames packed into datagrams as a link does it.
class Packer {
public:
    Packer(wire::Codec& codec, std::vector<Bytes>& out) : codec_(codec), out_(out) {}
    void add(const wire::Frame& frame) {
        if (writer_.add(codec_, frame)) return;
        close();
        writer_.add(codec_, frame);
    }

    void close() {
        if (writer_.is_empty()) return;
        out_.emplace_back(writer_.written().begin(), writer_.written().end());
        writer_ = wire::PlaintextWriter(plain_);
    }

private:
    wire::Codec& codec_;
    std::vector<Bytes>& out_;
    alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeDefault> plain_{};
    wire::PlaintextWriter writer_{plain_};
};

// Views into `built` and `path`.
wire::Chunk chunk_of(const wire::BatchHeader& header, const gossip::VerifyJob& job,
                     const gossip::BuiltBatch& built, std::size_t index,
                     gossip::StoredBatch::PathSpace& path) {
    wire::Chunk chunk;
    chunk.header = header;
    chunk.signature = job.signature;
    chunk.index = static_cast<std::uint16_t>(index);
    chunk.first_message = built.chunks[index].first_message;
    chunk.lead = built.chunks[index].lead;
    chunk.bytes = built.bytes(index);
    chunk.path = built.tree.path(index, path);
    return chunk;
}

}  // namespace

Traffic make_traffic(Peer& publisher, std::size_t batches, std::size_t messages,
                     std::size_t payload_size) {
    Traffic traffic;
    gossip::StoredBatch::PathSpace path;
    Packer packer(publisher.codec(), traffic.plaintexts);
    Bytes payload(payload_size, 'x');
    const std::vector<ByteView> payloads(messages, payload);
    for (std::uint64_t seq = 1; seq <= batches; ++seq) {
        for (std::size_t i = 0; i < 8; ++i) payload[i] = static_cast<std::uint8_t>(seq >> (8 * i));
        const gossip::BuiltBatch built = gossip::build_batch(payloads, kTopic.size());
        wire::BatchHeader header = header_of(publisher, seq, built);
        header.topic = kTopic;
        traffic.checks.push_back(sign(publisher, header, built.root));
        for (std::size_t i = 0; i < built.chunks.size(); ++i)
            packer.add(chunk_of(header, traffic.checks.back(), built, i, path));
    }
    packer.close();
    traffic.messages = batches * messages;
    return traffic;
}

Bytes presence_of(Peer& publisher) {
    gossip::Presence presence;
    presence.name = "publisher";
    const gossip::BuiltBatch built = gossip::build_record(gossip::encode_presence(presence));
    wire::BatchHeader header = header_of(publisher, 1, built);
    header.kind = wire::Kind::presence;
    gossip::StoredBatch::PathSpace path;
    return publisher.say(chunk_of(header, sign(publisher, header, built.root), built, 0, path));
}

}  // namespace hearsay::relay
