#include "addons/files/transfer/fetch.h"

#include <random>

#include "addons/files/transfer/detached.h"

namespace hearsay::files {

Fetch::~Fetch() {
    if (looking_.valid()) looking_.wait();  // its thread uses scout_
}

void Fetch::run() {
    while (!pieces_.is_whole()) {
        end_ = pieces_.prepare();
        may_begin_delta_ = end_ > 1;
        while (pieces_.next_missing() < end_) step();
        delta_.reset();
    }
    source_.reset();
    pieces_.flush();
}

void Fetch::step() {
    pieces_.require_wanted();
    if (!source_) {
        auto found = scout().find_any(pieces_.next_missing());
        if (!found) throw NobodyFeeds(scout_.excuse());
        source_ = Source{std::move(*found)};
        rate_ = 0;
        look_after_ = kLookAfterMin;
        next_look_ = Clock::now() + look_after_;
    }
    if (std::exchange(may_begin_delta_, false)) {
        begin_delta();
        // Indexing may outlast the source's patience, and then its hanging up is no fault.
        if (delta_) source_->has_given = true;
    }
    const auto rate = pull(*source_, Stream::kPatience);
    if (!rate) return source_.reset();
    if (pieces_.next_missing() >= end_) return;
    // One bad span, as while somebody else has a trial, is no reason to leave.
    rate_ = std::max(*rate, (rate_ + *rate) / 2);
    if (!looking_.valid()) {
        look_around();
    } else if (looking_.wait_for(0s) == std::future_status::ready) {
        if (auto found = looking_.get()) try_out(Source{std::move(*found)});
    }
}

std::optional<double> Fetch::pull(Source& source, Clock::duration patience) try {
    // The clock starts with the first piece: the end of another line is some pieces behind.
    std::optional<Clock::time_point> began;
    double count = 0;
    while (pieces_.next_missing() < end_ && (count == 0 || Clock::now() < *began + kSpan)) {
        ask(source);
        if (!take(source, patience)) continue;
        if (began)
            ++count;
        else
            began = Clock::now();
    }
    return count == 0 ? 0 : count / std::chrono::duration<double>(Clock::now() - *began).count();
} catch (const Stream::Broken&) {
    if (!source.has_given) scout().shun(source.stream.peer());
    return std::nullopt;
}

void Fetch::ask(Source& source) {
    // What comes in a tenth of a second: more than a round trip, and little to lose by leaving.
    auto window = static_cast<std::size_t>(std::clamp(rate_ / 10, 4.0, 64.0));
    Want want = Want::whole;
    if (delta_) {
        want = delta_->wants_chunks() ? Want::chunks : Want::whole;
        window = want == Want::chunks ? delta_->window() : std::min(window, delta_->window());
    }
    if (source.asked.empty()) source.next = 0;
    while (source.asked.size() < window) {
        const Piece piece = pieces_.next_missing(source.next);
        if (piece >= end_) break;
        source.next = piece + 1;
        send_request(source, {piece, want});
    }
}

void Fetch::send_request(Source& source, Request request) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.u32(request.piece);
    writer.u8(static_cast<std::uint8_t>(request.want));
    if (request.want == Want::blocks)
        writer.bytes(
            BlockMap::outside(request.matches, pieces_.shape().size_of(request.piece)).bits);
    source.asked.push_back(std::move(request));
    source.stream.send(bytes);
}

bool Fetch::take(Source& source, Clock::duration patience) {
    const Request request = std::move(source.asked.front());
    source.asked.pop_front();
    const bool has_added = request.want == Want::chunks
                               ? take_chunks(source, request.piece, patience)
                               : take_bytes(source, request, patience);
    if (has_added) source.has_given = true;
    return has_added;
}

bool Fetch::take_chunks(Source& source, Piece piece, Clock::duration patience) {
    const std::size_t size = pieces_.shape().size_of(piece);
    const std::vector<Chunk> chunks = receive_chunks(source.stream, size, patience);
    end_reply(source, chunks.size() * kChunkWireSize, patience);
    if (!delta_ || pieces_.next_missing(piece) != piece) return false;
    std::vector<Basis::Match> matches = delta_->match(chunks);
    if (BlockMap::outside(matches, size).is_empty()) {
        bytes_.resize(size);
        delta_->fill(matches, bytes_);
        if (pieces_.add(piece, bytes_)) {
            source.has_given = true;
            delta_->follow(piece, matches.back().from + matches.back().size);
            return true;
        }
        matches.clear();
    }
    const Want want = matches.empty() ? Want::whole : Want::blocks;
    send_request(source, {piece, want, std::move(matches)});
    return false;
}

bool Fetch::take_bytes(Source& source, const Request& request, Clock::duration patience) {
    const Piece piece = request.piece;
    const bool is_missing = pieces_.next_missing(piece) == piece;
    bytes_.resize(pieces_.shape().size_of(piece));
    std::size_t received = 0;
    const auto receive = [&](std::size_t offset, std::size_t size) {
        source.stream.receive(MutableBytes(bytes_).subspan(offset, size), patience);
        received += size;
    };
    if (request.want == Want::whole) {
        receive(0, bytes_.size());
    } else {
        if (is_missing && delta_) delta_->fill(request.matches, bytes_);
        BlockMap::outside(request.matches, bytes_.size()).for_runs(bytes_.size(), receive);
    }
    end_reply(source, received, patience);
    if (!is_missing) return false;
    if (pieces_.add(piece, bytes_)) {
        if (delta_ && request.want == Want::whole) delta_->note_whole(piece, bytes_);
        return true;
    }
    if (request.want == Want::blocks) {
        // The old version may have changed since it was indexed: only a whole piece shows a fault.
        send_request(source, {piece, Want::whole});
        return false;
    }
    // Or the hash that this host has for it is what is damaged.
    if (piece != 0)
        pieces_.check(static_cast<Piece>(pieces_.shape().offset_of_hash(piece) / kPieceSize));
    scout().complain(source.stream.peer(), piece);
    throw Stream::Broken("it has sent a wrong piece");
}

void Fetch::end_reply(Source& source, std::size_t size, Clock::duration patience) {
    std::uint8_t others = 0;
    source.stream.receive({&others, 1}, patience);
    source.is_shared = others != 0;
    cable_.in.spend(size + 1);
}

void Fetch::begin_delta() {
    const bool is_index = pieces_.next_missing() < pieces_.shape().first_of_content();
    const Section section = is_index ? Section::index : Section::content;
    if (auto older = pieces_.older(); older && Delta::is_worthwhile(pieces_, *older, section))
        delta_.emplace(pieces_, std::move(older), section);
}

void Fetch::look_around() {
    const Piece next = pieces_.next_missing();
    // Two seconds' worth; those before this host in its line are ahead by a piece each anyway.
    const double ahead = next + 2 * rate_ + static_cast<double>(cable_.peers.all().size());
    if (Clock::now() < next_look_ || next + 2 * rate_ >= end_) return;
    // At odd times: two who try each other's line at once both get nothing.
    next_look_ = Clock::now() + look_after_ + std::random_device()() % 1000 * 1ms;
    look_after_ = std::min<Clock::duration>(2 * look_after_, kLookAfterMax);
    const auto limit = static_cast<double>(cable_.in.rate());
    const bool may_be_faster = limit == 0 || rate_ * kPieceSize * kClearlyFaster < limit;
    looking_ = run_detached([this, next, may_be_faster,
                             far = static_cast<Piece>(std::min(ahead, end_ - 1.0)),
                             feeder = source_->stream.peer(), is_shared = source_->is_shared] {
        auto found = is_shared ? scout_.find_other_end(feeder, next) : std::nullopt;
        if (!found && may_be_faster) found = scout_.find_ahead(feeder, far);
        return found;
    });
}

void Fetch::try_out(Source other) {
    const auto patience = 2 * kSpan + static_cast<int>(2000 / rate_) * 1ms;
    const auto rate = pull(other, patience);
    const bool frees_a_cable = source_->is_shared && !other.is_shared;
    if (!rate || *rate < rate_ * (frees_a_cable ? kAsFast : kClearlyFaster)) return;
    source_ = std::move(other);
    rate_ = *rate;
    look_after_ = kLookAfterMin;
    next_look_ = Clock::now() + look_after_;
}

Scout& Fetch::scout() {
    if (looking_.valid()) looking_.get();
    return scout_;
}

}  // namespace hearsay::files
