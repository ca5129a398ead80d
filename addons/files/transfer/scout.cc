#include "addons/files/transfer/scout.h"

#include <random>

#include "addons/files/transfer/unreachable.h"

namespace hearsay::files {

std::optional<Stream> Scout::find_any(Piece piece) {
    for (Round round = begin_round(); !round.unasked.empty();) {
        if (auto end = walk(round, choose(round, true), Manner::in_line, piece)) return end;
        // As far back as can be: fewest are slowed there.
        for (auto at = round.busy.rbegin(); at != round.busy.rend(); ++at)
            if (auto beside = knock(at->first, at->second, Manner::anyway, piece).stream)
                return beside;
    }
    return std::nullopt;
}

std::optional<Stream> Scout::find_ahead(const PeerKey& feeder, Piece piece) {
    Round round = begin_round();
    round.unasked.erase(feeder);
    if (round.unasked.empty()) return std::nullopt;
    if (auto end = walk(round, choose(round, looks_++ % 2 == 0), Manner::if_free, piece))
        return end;
    if (round.busy.empty()) return std::nullopt;
    return knock(round.busy.back().first, round.busy.back().second, Manner::on_trial, piece).stream;
}

std::optional<Stream> Scout::find_other_end(const PeerKey& feeder, Piece piece) {
    Round round = begin_round();
    auto end = walk(round, feeder, Manner::in_line, piece);
    if (end && end->peer() == feeder) end.reset();
    return end;
}

void Scout::complain(const PeerKey& feeder, Piece piece) {
    Round round = begin_round();
    walk(round, feeder, Manner::anyway, piece);
    shun(feeder);
}

std::string Scout::excuse() const {
    return unreachable_.empty() ? "no online host has the rest" : unreachable_;
}

Scout::Round Scout::begin_round() {
    std::erase_if(shunned_, [](const auto& each) { return each.second < Clock::now(); });
    Round round;
    for (auto [key, peer] : cable_.peers.all()) {
        if (shunned_.contains(key) || (audience_ && !audience_->hosts.contains(peer.host)))
            continue;
        const auto [known, is_new] = round.unasked.try_emplace(key, peer);
        if (is_new) continue;
        // Of the hosts that announce one key, only the handshake shows which has it.
        if (peer.host == publisher_) std::swap(known->second, peer);
        std::ranges::copy(peer.addresses, std::back_inserter(known->second.addresses));
    }
    return round;
}

PeerKey Scout::choose(const Round& round, bool prefers_publisher) const {
    for (const auto& [key, peer] : round.unasked)
        if (prefers_publisher && peer.host == publisher_) return key;
    const auto count = static_cast<std::uint32_t>(round.unasked.size());
    return std::next(round.unasked.begin(), static_cast<int>(std::random_device()() % count))
        ->first;
}

std::optional<Stream> Scout::walk(Round& round, PeerKey from, Manner manner, Piece piece) {
    round.busy.clear();
    while (const auto asked = round.unasked.extract(from)) {
        Reply reply = knock(from, asked.mapped(), manner, piece);
        if (!reply.busy_with) return std::move(reply.stream);
        round.busy.emplace_back(from, asked.mapped());
        from = *reply.busy_with;
    }
    return std::nullopt;
}

Scout::Reply Scout::knock(const PeerKey& key, const Peer& peer, Manner manner, Piece piece) {
    Bytes said;
    ByteWriter writer(said);
    writer.u8(static_cast<std::uint8_t>(manner));
    writer.bytes(root_.view());
    writer.u32(piece);
    using Cause = Stream::Broken::Cause;
    std::optional<std::pair<Endpoint, Stream::Broken>> failure;
    for (const Endpoint& address : peer.addresses) {
        std::optional<Stream> stream;
        try {
            stream = Stream::dial(cable_.tls, cable_.peers, key, address);
            stream->send(said);
            std::array<std::uint8_t, kVerdictSize> heard{};
            stream->receive(heard, kPieceWait);
            ByteReader reader(heard);
            const auto verdict = static_cast<Verdict>(reader.u8());
            if (verdict == Verdict::yes) return {std::move(stream), std::nullopt};
            if (verdict == Verdict::busy) return {std::nullopt, reader.fixed<PeerKey>()};
            if (verdict == Verdict::failed)
                note_excuse(peer, peer.label + " is out of file descriptors or memory: see the " +
                                      "log of its hearsay-files");
            return {};
        } catch (const Stream::Broken& error) {
            // In TLS 1.3 a client learns only after the handshake that its certificate is refused.
            if (stream && error.cause != Cause::tls) return {};  // it may not know this host yet
            // The first address is the best, unless there is no way there at all.
            if (!failure || error.cause == Cause::tls ||
                (failure->second.cause == Cause::no_route && error.cause == Cause::dropped))
                failure.emplace(address, error);
        }
    }
    if (failure) note_excuse(peer, why_unreachable(peer, failure->first, failure->second));
    shun(key);
    return {};
}

void Scout::note_excuse(const Peer& peer, std::string excuse) {
    if (unreachable_.empty() || peer.host == publisher_) unreachable_ = std::move(excuse);
}

}  // namespace hearsay::files
