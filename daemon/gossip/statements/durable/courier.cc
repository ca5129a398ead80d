#include "daemon/gossip/statements/durable/courier.h"

#include "base/byte_io.h"

// name:   place[16] | version u64
// offers: (name | size u32)...     wants: (name | pieces u64)...     piece: name | index u8 | bytes
namespace hearsay::gossip {
namespace {

constexpr std::size_t kKeptNameSize = 24;
constexpr std::size_t kKeptOfferSize = kKeptNameSize + 4;
constexpr std::size_t kKeptWantSize = kKeptNameSize + 8;
// As a piece's index: the sender no longer holds the statement.
constexpr std::uint8_t kKeptGone = 255;
static_assert(kKeptGone >= Courier::kPiecesMax);
static_assert(kKeptNameSize + 1 + Courier::kPieceSize <= wire::kFrameSizeMax);
static_assert(Courier::kFetchesMax * kKeptWantSize <= wire::kFrameSizeMax);
static_assert(Courier::kPiecesMax * Courier::kPieceSize >
              KeptMessage::kPayloadSizeMax + (Letter::kWordsMax + 2) * 256);

ByteWriter write_kept_name(Bytes& frame, const KeptName& name) {
    ByteWriter writer(frame);
    writer.bytes(name.place.view());
    writer.u64(name.version);
    return writer;
}

KeptName read_kept_name(ByteReader& reader) { return {reader.fixed<crypto::Uid>(), reader.u64()}; }

std::size_t pieces_in(std::size_t size) {
    return (size + Courier::kPieceSize - 1) / Courier::kPieceSize;
}

template <typename Span>
Span piece_at(Span whole, std::size_t index) {
    const Span rest = whole.subspan(index * Courier::kPieceSize);
    return rest.first(std::min(rest.size(), Courier::kPieceSize));
}

Duration pause_for_pieces(const Link& link) {
    return Courier::kAskAgain + 2 * link.round_trip().value_or(Duration::zero());
}

}  // namespace

void Courier::offer(Link& to, std::span<const KeptStatement* const> statements) {
    Bytes frame;
    for (const KeptStatement* statement : statements) {
        if (frame.size() + kKeptOfferSize > wire::kFrameSizeMax &&
            !to.queue_extra(wire::Extra::kept_offers, std::exchange(frame, {})))
            return;
        write_kept_name(frame, statement->name())
            .u32(static_cast<std::uint32_t>(statement->bytes->size()));
    }
    if (!frame.empty()) to.queue_extra(wire::Extra::kept_offers, std::move(frame));
}

void Courier::handle_offers(const Link& from, ByteView bytes,
                            const std::function<bool(const KeptName&)>& is_wanted, Instant now) {
    if (bytes.size() % kKeptOfferSize != 0) return core_.count(Counter::refused_malformed_frames);
    for (ByteReader reader(bytes); !reader.at_end();) {
        const Offer offered{read_kept_name(reader), reader.u32()};
        if (offered.size == 0 || offered.size > kPiecesMax * kPieceSize)
            return core_.count(Counter::refused_malformed_frames);
        if (!is_wanted(offered.name)) continue;
        if (!offered_by_.contains(offered.name)) {
            std::deque<Offer>& waiting = sources_[from.slot()].waiting;
            if (waiting.size() >= kWaitingMax) return;
            waiting.push_back(offered);
            ask_at_ = now;
        }
        offered_by_[offered.name] |= from.mask();
    }
}

void Courier::handle_wants(Link& from, ByteView bytes) {
    if (bytes.size() % kKeptWantSize != 0) return core_.count(Counter::refused_malformed_frames);
    std::size_t sent = 0;
    const auto send = [&](const KeptName& name, std::uint8_t index, ByteView piece) {
        if (++sent > kWindow) {
            core_.count(Counter::refused_want_rate);
            return false;
        }
        Bytes frame;
        write_kept_name(frame, name).u8(index);
        ByteWriter(frame).bytes(piece);
        return from.queue_extra(wire::Extra::kept_piece, std::move(frame));
    };
    for (ByteReader reader(bytes); !reader.at_end();) {
        const KeptName name = read_kept_name(reader);
        const std::uint64_t pieces = reader.u64();
        const KeptStatement* const statement = shelf_.find(name.place);
        if (statement == nullptr || statement->name() != name) {
            if (!send(name, kKeptGone, {})) return;
            continue;
        }
        const ByteView whole = *statement->bytes;
        for (std::uint8_t i = 0; i < std::min(pieces_in(whole.size()), kPiecesMax); ++i)
            if ((pieces >> i & 1) != 0 && !send(name, i, piece_at(whole, i))) return;
    }
}

std::optional<Courier::Arrival> Courier::handle_piece(const Link& from, ByteView bytes,
                                                      Instant now) {
    ByteReader reader(bytes);
    const KeptName name = read_kept_name(reader);
    const std::size_t index = reader.u8();
    const auto source = sources_.find(from.slot());
    if (!reader.ok() || source == sources_.end()) return std::nullopt;
    std::vector<Fetching>& all = source->second.fetching;
    const auto one =
        std::ranges::find_if(all, [&](const Fetching& asked) { return asked.offer.name == name; });
    if (one == all.end()) return std::nullopt;
    if (index == kKeptGone) {
        turn_to_another(one->offer, from.slot(), now);
        all.erase(one);
        ask_at_ = now;
        return std::nullopt;
    }
    if (index >= kPiecesMax || (one->missing >> index & 1) == 0) return std::nullopt;
    const MutableBytes piece = piece_at(MutableBytes(one->bytes), index);
    if (piece.size() != reader.rest().size()) return std::nullopt;
    std::ranges::copy(reader.rest(), piece.begin());
    one->missing &= ~(std::uint64_t{1} << index);
    one->tries = 0;
    // While pieces come, the others may only be behind them on a slow line.
    for (auto later = one; later != all.end(); ++later)
        later->ask_at = now + pause_for_pieces(from);
    if (one->missing != 0) return std::nullopt;
    Arrival arrival{name, std::move(one->bytes), offered_by_.extract(name).mapped()};
    all.erase(one);
    ask_at_ = now;
    return arrival;
}

void Courier::handle_link_down(std::size_t slot, Instant now) {
    for (auto& [name, links] : offered_by_) links &= ~mask_of(slot);
    const auto source = sources_.extract(slot);
    if (source.empty()) return;
    for (const Fetching& one : source.mapped().fetching) turn_to_another(one.offer, slot, now);
    for (const Offer& offered : source.mapped().waiting) turn_to_another(offered, slot, now);
}

void Courier::turn_to_another(const Offer& offer, std::size_t slot, Instant now) {
    const LinkMask others = offered_by_.at(offer.name) &= ~mask_of(slot);
    const auto next = static_cast<std::size_t>(std::countr_zero(others));
    if (others == 0 || shelf_.has(offer.name) || sources_[next].waiting.size() >= kWaitingMax) {
        offered_by_.erase(offer.name);
        return;
    }
    sources_[next].waiting.push_back(offer);
    ask_at_ = now;
}

void Courier::handle_timeout(Instant now) {
    if (!ask_at_ || *ask_at_ > now) return;
    ask_at_.reset();
    for (auto& [slot, source] : sources_)
        if (Link* const link = links_.at(slot)) ask(*link, source, now);
    std::erase_if(sources_, [](const auto& entry) {
        return entry.second.fetching.empty() && entry.second.waiting.empty();
    });
}

void Courier::begin_more(Source& source) {
    std::size_t asked = 0;
    for (const Fetching& one : source.fetching)
        asked += static_cast<std::size_t>(std::popcount(one.missing));
    while (!source.waiting.empty() && source.fetching.size() < kFetchesMax) {
        const Offer& next = source.waiting.front();
        const std::size_t pieces = pieces_in(next.size);
        asked += pieces;
        if (asked > kWindow) return;
        source.fetching.push_back({next, Bytes(next.size), UINT64_MAX >> (kPiecesMax - pieces)});
        source.waiting.pop_front();
    }
}

void Courier::ask(Link& link, Source& source, Instant now) {
    std::erase_if(source.fetching, [&](const Fetching& one) {
        const bool is_in_vain =
            (one.tries >= kTriesMax && one.ask_at <= now) || shelf_.has(one.offer.name);
        if (is_in_vain) turn_to_another(one.offer, link.slot(), now);
        return is_in_vain;
    });
    begin_more(source);
    Bytes frame;
    for (Fetching& one : source.fetching) {
        if (one.ask_at <= now) {
            write_kept_name(frame, one.offer.name).u64(one.missing);
            one.ask_at = now + ++one.tries * pause_for_pieces(link);
        }
        ask_at_ = earliest(one.ask_at, ask_at_);
    }
    if (!frame.empty()) link.queue_extra(wire::Extra::kept_wants, std::move(frame));
}

}  // namespace hearsay::gossip
