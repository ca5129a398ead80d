#include "addons/files/transfer/fetch.h"

#include <random>

namespace hearsay::files {

void Fetch::run() {
    while (!pieces_.is_whole()) {
        end_ = pieces_.prepare();
        while (pieces_.next_missing() < end_) step();
    }
    source_.reset();
    pieces_.flush();
}

void Fetch::step() {
    if (pieces_.is_abandoned()) throw Trouble("it is wanted no more");
    if (!source_) {
        auto found = scout().find_any(pieces_.next_missing());
        if (!found) throw NobodyFeeds(scout_.excuse());
        source_ = Source{std::move(*found)};
        rate_ = 0;
        look_after_ = kLookAfterMin;
        next_look_ = Clock::now() + look_after_;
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
    const auto window = static_cast<std::size_t>(std::clamp(rate_ / 10, 4.0, 64.0));
    Bytes numbers;
    while (source.asked.size() < window) {
        const Piece piece =
            pieces_.next_missing(source.asked.empty() ? 0 : source.asked.back() + 1);
        if (piece >= end_) break;
        source.asked.push_back(piece);
        ByteWriter(numbers).u32(piece);
    }
    if (!numbers.empty()) source.stream.send(numbers);
}

bool Fetch::take(Source& source, Clock::duration patience) {
    const Piece piece = source.asked.front();
    source.asked.pop_front();
    bytes_.resize(pieces_.shape().size_of(piece) + 1);
    source.stream.receive(bytes_, patience);
    source.is_shared = bytes_.back() != 0;
    cable_.in.spend(bytes_.size());
    if (pieces_.next_missing(piece) != piece) return false;
    if (!pieces_.add(piece, ByteView(bytes_).first(bytes_.size() - 1))) {
        // Or the hash that this host has for it is what is damaged.
        if (piece != 0)
            pieces_.check(static_cast<Piece>(pieces_.shape().offset_of_hash(piece) / kPieceSize));
        scout().complain(source.stream.peer(), piece);
        throw Stream::Broken("it has sent a wrong piece");
    }
    source.has_given = true;
    return true;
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
    looking_ = std::async(
        std::launch::async,
        [this, next, may_be_faster, far = static_cast<Piece>(std::min(ahead, end_ - 1.0)),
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
