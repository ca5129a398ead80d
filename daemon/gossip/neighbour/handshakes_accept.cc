#include "daemon/gossip/neighbour/handshakes.h"

// The side that is dialled.
namespace hearsay::gossip {

std::optional<std::size_t> Handshakes::secret_of(const wire::Hello& hello, const Endpoint& from,
                                                 Instant now) {
    if (hello.network_tag != crypto::network_tag(core_.network.id)) {
        core_.count(Counter::refused_wrong_network);
        Core::see(core_.sightings.wrong_network, {from, now});
        return std::nullopt;
    }
    for (std::size_t i = 0; i < core_.network.secrets.size(); ++i) {
        const crypto::Mac mac =
            crypto::network_mac(core_.secret(i), crypto::kHelloLabel, core_.network.id,
                                hello.covered);
        if (crypto::equal_in_constant_time(mac.view(), hello.mac.view())) return i;
    }
    core_.count(Counter::refused_bad_mac);
    Core::see(core_.sightings.wrong_secret, {from, now});
    return std::nullopt;
}

void Handshakes::handle_hello(const Endpoint& from, ByteView datagram, Instant now) {
    const auto hello = wire::parse_hello(datagram);
    if (!hello) {
        core_.count(Counter::refused_malformed_packet);
        return;
    }
    const auto secret_place = secret_of(*hello, from, now);
    if (!secret_place) return;
    has_proved_ = true;
    if (hello->cookie.is_zero()) {
        const wire::CookieReply reply{
            hello->session, hello->nonce,
            cookies_.make(from, hello->nonce, hello->ephemeral, now)};
        core_.outbox.send_copy(from, wire::write_cookie(reply));
        return;
    }
    if (!cookies_.check(hello->cookie, from, hello->nonce, hello->ephemeral, now)) {
        core_.count(Counter::refused_bad_cookie);
        return;
    }
    answer_hello2(from, datagram, *hello, *secret_place, now);
}

void Handshakes::answer_hello2(const Endpoint& from, ByteView datagram, const wire::Hello& hello,
                               std::size_t secret_place, Instant now) {
    if (const auto known = accept_of_.find(hello.nonce); known != accept_of_.end()) {
        const Accept& accept = accepts_.at(known->second);
        if (accept.at == from && accept.their_session == hello.session)
            core_.outbox.send_copy(from, accept.auth_r);
        return;
    }
    if (!accept_rate_.take(1, now)) {
        core_.count(Counter::refused_source_rate);
        return;
    }
    if (accepts_.size() >= kAcceptsMax) {
        core_.count(Counter::pending_evicted);
        const auto oldest = std::min_element(
            accepts_.begin(), accepts_.end(), [](const auto& a, const auto& b) {
                return a.second.expires_at < b.second.expires_at;
            });
        erase_accept(oldest->first);
    }
    Accept accept;
    accept.at = from;
    accept.nonce = hello.nonce;
    accept.theirs = hello.ephemeral;
    accept.ephemeral = crypto::Ephemeral::make(core_.random);
    accept.their_session = hello.session;
    accept.secret_place = secret_place;
    accept.expires_at = now + kAcceptWait;
    const wire::SessionId session = core_.random.next();
    accept.auth_r =
        wire::write_auth_r_clear(hello.session, session, accept.ephemeral.public_key);
    const crypto::Hash transcript =
        crypto::handshake_transcript(core_.network.id, {datagram, accept.auth_r});
    auto keys = crypto::derive_keys(crypto::Role::responder, accept.ephemeral, hello.ephemeral,
                                    core_.secret(secret_place), transcript);
    if (!keys) {
        core_.count(Counter::refused_handshake);
        return;
    }
    accept.keys = std::move(*keys);
    const Bytes sealed =
        seal_auth(crypto::Role::responder, accept.keys.handshake_responder, transcript,
                  hello.ephemeral, accept.ephemeral.public_key);
    accept.auth_r.insert(accept.auth_r.end(), sealed.begin(), sealed.end());
    core_.outbox.send_copy(from, accept.auth_r);
    accept_of_.emplace(accept.nonce, session);
    due_at_ = earliest(due_at_, accept.expires_at);
    accepts_.emplace(session, std::move(accept));
}

void Handshakes::handle_auth_i(const Endpoint& from, ByteView datagram, Instant now) {
    const auto auth = wire::parse_auth_i(datagram);
    if (!auth) {
        core_.count(Counter::refused_malformed_packet);
        return;
    }
    const auto found = accepts_.find(auth->session);
    if (found == accepts_.end() || found->second.at != from) {
        core_.count(Counter::refused_handshake);
        return;
    }
    Accept& accept = found->second;
    if (accept.is_verifying) return;
    auto peer =
        open_auth(accept.keys.handshake_initiator, accept.keys.transcript, auth->sealed, now);
    if (!peer) return;
    has_proved_ = true;
    accept.peer = std::move(*peer);
    const Bytes message = crypto::handshake_signed_bytes(
        crypto::Role::initiator, core_.network.id, accept.theirs, accept.ephemeral.public_key,
        accept.keys.transcript);
    accept.is_verifying =
        desk_.ask(VerifyDesk::Purpose::handshake, auth->session, accept.peer.payload.node,
                  message, accept.peer.payload.signature, now);
}

void Handshakes::finish_accept(wire::SessionId session, Accept& accept, bool is_valid) {
    if (!is_valid) return;
    if (accept.peer.payload.node == core_.self_id) {
        core_.count(Counter::refused_self);
        return;
    }
    if (!has_codec_for(accept.peer, accept.at)) return;
    Established facts = facts_of(accept.peer, accept.at, accept.secret_place);
    facts.our_session = session;
    facts.their_session = accept.their_session;
    facts.send_key = std::move(accept.keys.session_responder);
    facts.receive_key = std::move(accept.keys.session_initiator);
    established_.push_back(std::move(facts));
}

void Handshakes::erase_accept(wire::SessionId session) {
    const auto found = accepts_.find(session);
    accept_of_.erase(found->second.nonce);
    accepts_.erase(found);
}

}  // namespace hearsay::gossip
