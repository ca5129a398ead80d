#include "tests/fuzz/program.h"
#include "tests/unit/addons/files/transfer_rig.h"

// The transfer protocol over TLS on loopback. The input plays one side, Feeder or Fetch the other.
namespace hearsay::files {
namespace {

using fuzz::Program;

// A store that has two versions of a file of two pieces.
struct Sample {
    Sample() {
        for (Piece piece = 0; piece < shape.count(); ++piece)
            INSIST(stored->read(piece, pieces.emplace_back()));
    }

    const std::string old_content = rig::noise(kPieceSize + 5000, 1);
    const rig::Files files{{"", std::string(old_content).insert(70'000, "new")}};
    rig::Publisher publisher;
    const std::shared_ptr<Pieces> older = publisher.share({{"", old_content}});
    const std::shared_ptr<Pieces> stored = publisher.share(files);
    const Shape shape = stored->shape();
    std::vector<Bytes> pieces;
    Cable server;
    Cable client;
};

Bytes receive(Stream& stream, std::size_t size) {
    Bytes bytes(size);
    stream.receive(bytes);
    return bytes;
}

Piece send_piece_number(Stream& stream, Program& program) {
    const auto piece =
        static_cast<Piece>(program.below(8) == 7 ? program.number() : program.below(5));
    Bytes bytes;
    ByteWriter(bytes).u32(piece);
    stream.send(bytes);
    return piece;
}

Bytes blocks_of(const Bytes& piece, const BlockMap& map) {
    Bytes bytes;
    for (std::size_t block = 0; block * 64 < piece.size(); ++block)
        if ((map.bits[block / 8] >> (block % 8) & 1) != 0)
            ByteWriter(bytes).bytes(ByteView(piece).subspan(
                block * 64, std::min<std::size_t>(64, piece.size() - block * 64)));
    return bytes;
}

// Whether the request is valid; then its reply has been checked.
bool check_request(const Sample& host, Stream& stream, Program& program) {
    const Piece piece = send_piece_number(stream, program);
    const auto want = static_cast<Want>(program.below(8) == 7 ? program.byte() : program.below(3));
    stream.send(Bytes{static_cast<std::uint8_t>(want)});
    BlockMap map;
    map.bits.fill(program.byte());
    std::ranges::copy(program.bytes(program.below(16)), map.bits.begin());
    if (want == Want::blocks) stream.send(map.bits);
    if (piece >= host.pieces.size() || want > Want::blocks) return false;
    const Bytes& bytes = host.pieces[piece];
    if (want == Want::chunks) {
        ByteReader rest(bytes);
        for (const Chunk& chunk : receive_chunks(stream, bytes.size(), Stream::kPatience))
            INSIST(fingerprint_of(rest.bytes(chunk.size)) == chunk.fingerprint);
        INSIST(rest.at_end());
    } else {
        const Bytes expected = want == Want::whole ? bytes : blocks_of(bytes, map);
        INSIST(receive(stream, expected.size()) == expected);
    }
    INSIST(receive(stream, 1)[0] == 0);  // nobody else is fed
    return true;
}

// A valid request gets exactly its piece, and an invalid one not a byte.
void check_feeder(Sample& host, Cable& client, Program& program) {
    Feeder feeder(host.publisher.store, host.server);
    const rig::Listener listener([&](FileDescriptor fd) { feeder.serve(std::move(fd)); });
    listener.introduce(host.server, client);
    Stream stream =
        Stream::dial(client.tls, client.peers, host.server.tls.key(), listener.address());
    const std::uint8_t manner = program.below(8) == 7 ? program.byte() : program.byte() & 3;
    Hash root = host.shape.root;
    if (program.below(8) == 7) root.bytes[program.below(Hash::kSize)] ^= 1;
    stream.send({&manner, 1});
    stream.send(root.view());
    const bool is_valid = send_piece_number(stream, program) < host.pieces.size() &&
                          Manner{manner} <= Manner::anyway && root == host.shape.root;
    INSIST(Verdict{receive(stream, kVerdictSize)[0]} == (is_valid ? Verdict::yes : Verdict::no));
    for (int asked = 0; is_valid; ++asked) {
        if (program.is_over() || asked == 16) return;
        if (!check_request(host, stream, program)) break;
    }
    try {
        INSIST(receive(stream, 1).empty());
    } catch (const Stream::Broken&) {
        return;
    }
}

// Lists that are well formed and may lie, which only the hash of the piece can show.
Bytes chunk_list(const Sample& host, Piece piece, Program& program) {
    std::vector<Chunk> chunks = host.stored->chunks_of(piece, host.pieces.at(piece));
    const auto any = [&]() -> Chunk& { return chunks[program.below(chunks.size())]; };
    switch (program.below(8)) {
        case 4:
            std::swap(any(), any());
            break;
        case 5:
            std::swap(any().size, any().size);
            break;
        case 6:
            any().fingerprint = any().fingerprint;
            break;
        case 7:
            chunks.clear();
            break;
        default:
            break;
    }
    Bytes bytes;
    write_chunks(chunks, bytes);
    return bytes;
}

Bytes next_reply(const Sample& host, Stream& stream, Program& program) {
    const Bytes asked = receive(stream, 5);
    ByteReader reader(asked);
    const Piece piece = reader.u32();
    const auto want = static_cast<Want>(reader.u8());
    if (want == Want::chunks) return chunk_list(host, piece, program);
    if (want == Want::whole) return host.pieces.at(piece);
    INSIST(want == Want::blocks);
    BlockMap map;
    stream.receive(map.bits);
    INSIST(!map.is_empty());
    return blocks_of(host.pieces.at(piece), map);
}

// Returns after its first fault; while it is correct it ends by Stream::Broken.
void feed_with_faults(const Sample& host, Stream stream, Program& program,
                      std::atomic<bool>& has_had_fault) {
    receive(stream, kKnockSize);
    const Verdict verdict =
        program.below(4) == 3 ? static_cast<Verdict>(program.below(5)) : Verdict::yes;
    if (verdict != Verdict::yes) has_had_fault = true;
    Bytes bytes{static_cast<std::uint8_t>(verdict)};
    ByteWriter(bytes).bytes((program.coin() ? stream.peer() : host.shape.root).view());
    stream.send(bytes);
    for (bool is_correct = verdict == Verdict::yes; is_correct;) {
        const Bytes piece = next_reply(host, stream, program);
        bytes = piece;
        switch (program.below(16)) {
            case 13:
                bytes[program.number() % bytes.size()] ^= 1;
                break;
            case 14:
                bytes.resize(program.number() % bytes.size());
                break;
            case 15:
                bytes = host.pieces[program.below(host.pieces.size())];
                break;
            default:
                break;
        }
        is_correct = bytes == piece;
        if (!is_correct) has_had_fault = true;
        bytes.push_back(program.byte());
        stream.send(bytes);
    }
}

// Whatever a feeder sends, no wrong byte stays, and a correct feeder then completes the file.
void check_fetch(Sample& host, Cable& client, Program& program) {
    rig::Receiver receiver(host.shape, program.below(4) == 3 ? nullptr : host.older);
    Pieces& pieces = receiver.pieces;
    std::atomic<bool> has_had_fault = false;
    const auto fetch_from = [&](Program feeder) {
        const rig::Listener listener([&](FileDescriptor fd) {
            feed_with_faults(host,
                             Stream::accept(host.server.tls, host.server.peers, std::move(fd)),
                             feeder, has_had_fault);
        });
        listener.introduce(host.server, client);
        Fetch(client, pieces, "sample").run();
    };
    try {
        fetch_from(program);
    } catch (const Fetch::NobodyFeeds&) {
        INSIST(!pieces.is_whole() && has_had_fault);  // a misleading list of chunks is none
        fetch_from(Program(ByteView()));
    }
    INSIST(receiver.has(host.files));
}

void check_transfer(Program program) {
    static Sample host;
    if (program.coin())
        check_feeder(host, host.client, program);
    else
        check_fetch(host, host.client, program);
}

}  // namespace
}  // namespace hearsay::files

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::files::check_transfer(hearsay::fuzz::Program({data, size}));
    return 0;
}
