#include <sys/socket.h>

#include <csignal>

#include "addons/files/store/draft.h"
#include "addons/files/transfer/feeder.h"
#include "addons/files/transfer/fetch.h"
#include "os/listen.h"
#include "tests/fuzz/program.h"
#include "tests/fuzz/scratch.h"

// The transfer protocol over TLS on loopback. The input plays one side, Feeder or Fetch the other.
namespace hearsay::files {
namespace {

using fuzz::Program;

// A store that has one file of two pieces.
struct Publisher {
    Publisher() {
        std::signal(SIGPIPE, SIG_IGN);
        Offer offer;
        offer.envelope.publisher = offer.envelope.id = offer.name = "sample";
        Draft draft(store.begin_draft(offer));
        draft.add({Entry::Kind::file, content.size(), "", ""});
        draft.add(0, bytes_of(content));
        offer.shape = shape = draft.finish();
        store.hear(offer);
        store.settle({"sample", kRoom, [](const Offer&) { return true; },
                      [](const Offer&) { return std::string(); }});
        const auto stored = store.pieces_of(shape.root);
        INSIST(stored && stored->is_whole());
        for (Piece piece = 0; piece < shape.count(); ++piece)
            INSIST(stored->read(piece, pieces.emplace_back()));
    }

    static constexpr std::uint64_t kRoom = 1 << 20;
    const std::string content = std::string(kPieceSize, 'x') + "the end";
    fuzz::Scratch folder;
    Store store{folder.path(), kRoom};
    Cable cable;  // of both sides: the host is its own peer
    Shape shape;
    std::vector<Bytes> pieces;
};

FileDescriptor listen_on_free_port(Endpoint& address) {
    os::Listener listener = os::listen_at(address, {"port"});
    address = listener.address;
    return std::move(listener.socket);
}

// Serves one connection after the other for as long as it lives.
class Listener {
public:
    Listener(Cable& cable, const std::function<void(FileDescriptor)>& serve)
        : socket_(listen_on_free_port(address_)), thread_([this, serve] { run(serve); }) {
        cable.peers.replace({{cable.tls.key(), {"sample", "sample", {address_}}}});
    }
    ~Listener() {
        shutdown(socket_.get(), SHUT_RDWR);
        thread_.join();
    }
    const Endpoint& address() const { return address_; }

private:
    void run(const std::function<void(FileDescriptor)>& serve) const {
        while (true) {
            FileDescriptor connection(accept4(socket_.get(), nullptr, nullptr, SOCK_NONBLOCK));
            if (!connection.is_open() && errno == EINVAL) return;
            try {
                if (connection.is_open()) serve(std::move(connection));
            } catch (const Stream::Broken&) {
                continue;  // the other side has hung up
            }
        }
    }

    Endpoint address_ = Endpoint::ipv4(127, 0, 0, 1, 0);
    FileDescriptor socket_;
    std::thread thread_;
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

// A valid request gets exactly its piece, and an invalid one not a byte.
void check_feeder(Publisher& host, Program& program) {
    Feeder feeder(host.store, host.cable);
    const Listener listener(host.cable, [&](FileDescriptor fd) { feeder.serve(std::move(fd)); });
    Stream stream =
        Stream::dial(host.cable.tls, host.cable.peers, host.cable.tls.key(), listener.address());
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
        const Piece piece = send_piece_number(stream, program);
        if (piece >= host.pieces.size()) break;
        INSIST(receive(stream, host.pieces[piece].size()) == host.pieces[piece]);
        INSIST(receive(stream, 1)[0] == 0);  // nobody else is fed
    }
    try {
        INSIST(receive(stream, 1).empty());
    } catch (const Stream::Broken&) {
        return;
    }
}

// Returns after its first fault; while it is correct it ends by Stream::Broken.
void feed_with_faults(const Publisher& host, Stream stream, Program& program) {
    receive(stream, kKnockSize);
    const Verdict verdict = program.below(4) == 3 ? static_cast<Verdict>(program.below(5))
                                                  : Verdict::yes;
    Bytes bytes{static_cast<std::uint8_t>(verdict)};
    ByteWriter(bytes).bytes((program.coin() ? stream.peer() : host.shape.root).view());
    stream.send(bytes);
    for (bool is_correct = verdict == Verdict::yes; is_correct;) {
        const Bytes asked = receive(stream, 4);
        const Bytes& piece = host.pieces.at(ByteReader(asked).u32());
        bytes = piece;
        switch (program.below(16)) {
            case 13: bytes[program.number() % bytes.size()] ^= 1; break;
            case 14: bytes.resize(program.number() % bytes.size()); break;
            case 15: bytes = host.pieces[program.below(host.pieces.size())]; break;
            default: break;
        }
        is_correct = bytes == piece;
        bytes.push_back(program.byte());
        stream.send(bytes);
    }
}

// Whatever a feeder sends, no wrong byte stays, and a correct feeder then completes the file.
void check_fetch(Publisher& host, Program& program) {
    const fuzz::Scratch folder;
    const Places places{folder.path(), folder / "sample"};
    Pieces pieces(places, host.shape, Pieces::Found::nothing);
    const auto fetch_from = [&](Program feeder) {
        const Listener listener(host.cable, [&](FileDescriptor fd) {
            feed_with_faults(host, Stream::accept(host.cable.tls, host.cable.peers, std::move(fd)),
                             feeder);
        });
        Fetch(host.cable, pieces, "sample").run();
    };
    try {
        fetch_from(program);
    } catch (const Fetch::NobodyFeeds&) {
        INSIST(!pieces.is_whole());
        fetch_from(Program(ByteView()));
    }
    INSIST(pieces.is_whole() && !pieces.is_damaged());
    INSIST(fuzz::read_file(places.part()) == host.content);
}

void check_transfer(Program program) {
    static Publisher host;
    if (program.coin())
        check_feeder(host, program);
    else
        check_fetch(host, program);
}

}  // namespace
}  // namespace hearsay::files

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::files::check_transfer(hearsay::fuzz::Program({data, size}));
    return 0;
}
