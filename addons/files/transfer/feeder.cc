#include "addons/files/transfer/feeder.h"

#include <system_error>

#include "addons/files/transfer/delta_format.h"
#include "os/service_log.h"

namespace hearsay::files {
namespace {

void say(Stream& stream, Verdict verdict, const PeerKey& other = {}) {
    std::array<std::uint8_t, kVerdictSize> said{static_cast<std::uint8_t>(verdict)};
    std::ranges::copy(other.bytes, said.begin() + 1);
    stream.send(said);
}

struct PieceRequest {
    Piece piece = 0;
    Want want = Want::whole;
    BlockMap blocks;
};

PieceRequest receive_request(Stream& stream) {
    std::array<std::uint8_t, 5> head{};
    stream.receive(head);
    ByteReader reader(head);
    PieceRequest request;
    request.piece = reader.u32();
    request.want = static_cast<Want>(reader.u8());
    if (request.want > Want::blocks) throw Stream::Broken("its request is of an unknown kind");
    if (request.want == Want::blocks) stream.receive(request.blocks.bits);
    return request;
}

// Turns the bytes of the piece into what was asked of it.
void reduce_to_reply(Pieces& pieces, const PieceRequest& request, Bytes& bytes) {
    if (request.want == Want::chunks) {
        const std::vector<Chunk> chunks = pieces.chunks_of(request.piece, bytes);
        bytes.clear();
        write_chunks(chunks, bytes);
    } else if (request.want == Want::blocks) {
        std::size_t kept = 0;
        request.blocks.for_runs(bytes.size(), [&](std::size_t offset, std::size_t size) {
            std::memmove(bytes.data() + kept, bytes.data() + offset, size);
            kept += size;
        });
        bytes.resize(kept);
    }
}

}  // namespace

void Feeder::serve(FileDescriptor socket) try {
    Stream stream = Stream::accept(cable_.tls, cable_.peers, std::move(socket));
    answer(stream);
} catch (const Stream::Broken&) {
    throw;  // the usual end; the client reports its own reasons
} catch (const std::exception& error) {
    log_failure(error);
}

void Feeder::answer(Stream& stream) {
    std::array<std::uint8_t, kKnockSize> knock{};
    stream.receive(knock);
    ByteReader reader(knock);
    const auto manner = static_cast<Manner>(reader.u8());
    const Hash root = reader.fixed<Hash>();
    const Piece piece = reader.u32();

    std::shared_ptr<Pieces> pieces;
    for (const std::string& host : cable_.peers.hosts_of(stream.peer()))
        if (!pieces) pieces = store_.pieces_of(root, host);
    if (!pieces || manner > Manner::anyway || piece >= pieces->shape().count() ||
        !(manner == Manner::in_line ? pieces->is_due(piece) : pieces->wait_for(piece, 0s)))
        return say(stream, Verdict::no);
    PeerKey other;
    const Seat taken = seat({stream.peer(), root, Clock::now()}, manner, other);
    if (manner == Manner::in_line && piece == 0)
        other = note_newcomer({stream.peer(), root, Clock::now()}).value_or(other);
    if (!taken) return say(stream, Verdict::busy, other);
    // Only who is ahead says yes, so no line is a ring. Only this piece is proved before it is
    // sent: whoever gets a wrong one knocks for it.
    try {
        if (!pieces->wait_for(piece, kKnockWait) || !pieces->check(piece))
            return say(stream, Verdict::no);
    } catch (const SystemError& error) {
        log_failure(error);
        return say(stream, Verdict::failed);
    }
    say(stream, Verdict::yes);
    stream.give_way();
    feed(stream, *pieces, *taken);
}

void Feeder::log_failure(const std::exception& error) {
    // The text of a SystemError may have a path in a sealed share.
    const auto* const of_system = dynamic_cast<const SystemError*>(&error);
    const std::string why =
        of_system != nullptr ? std::generic_category().message(of_system->error) : error.what();
    const std::lock_guard lock(mutex_);
    os::log_new_warning(complaint_, "cannot serve other hosts: " + why);
}

Feeder::Seat Feeder::seat(Follower follower, Manner manner, PeerKey& other) {
    const std::lock_guard lock(mutex_);
    followers_.remove_if([](const auto& each) { return each.expired(); });
    for (const auto& each : followers_)
        if (const Seat old = each.lock(); old && old->root == follower.root)
            if (old->peer != follower.peer) other = old->peer;
    if (followers_.size() >= kFollowersMax) return nullptr;
    if (!other.is_zero() && manner != Manner::anyway) {
        if (manner != Manner::on_trial || Clock::now() < next_trial_) return nullptr;
        next_trial_ = Clock::now() + kTrialEvery;
        follower.counts_from += kTrialOver;
    }
    Seat taken = std::make_shared<const Follower>(follower);
    followers_.push_front(taken);
    return taken;
}

std::optional<PeerKey> Feeder::note_newcomer(const Follower& newcomer) {
    const std::lock_guard lock(mutex_);
    const Follower last = std::exchange(newcomer_, newcomer);
    const bool is_end = last.root == newcomer.root && last.peer != newcomer.peer &&
                        newcomer.counts_from < last.counts_from + kKnockWait;
    return is_end ? std::optional(last.peer) : std::nullopt;
}

std::uint8_t Feeder::count_beside(const Follower& follower) {
    const std::lock_guard lock(mutex_);
    return static_cast<std::uint8_t>(std::ranges::count_if(followers_, [&](const auto& each) {
        const Seat other = each.lock();
        return other && other->root == follower.root && other->peer != follower.peer &&
               other->counts_from <= Clock::now();
    }));
}

void Feeder::feed(Stream& stream, Pieces& pieces, const Follower& follower) {
    Bytes bytes;
    bytes.reserve(kPieceSize + 1);
    while (true) {
        const PieceRequest request = receive_request(stream);
        const Piece piece = request.piece;
        // Checked after reading: by then a sealed file may have taken the name.
        if (!pieces.wait_for(piece, kPieceWait) || !pieces.read(piece, bytes) ||
            pieces.is_abandoned())
            return;
        reduce_to_reply(pieces, request, bytes);
        bytes.push_back(count_beside(follower));
        cable_.out.spend(bytes.size());
        stream.send(bytes);
        bytes_sent_ += bytes.size();
    }
}

}  // namespace hearsay::files
