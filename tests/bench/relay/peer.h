#pragma once

#include <optional>

#include "crypto/ed25519.h"
#include "daemon/gossip/neighbour/handshakes.h"
#include "wire/plaintext.h"

namespace hearsay::relay {

inline crypto::Secret secret_of(std::uint8_t number) {
    return crypto::Secret(Bytes(crypto::Secret::kSize, number));
}
inline Endpoint place(std::uint8_t number) { return Endpoint::ipv4(10, 0, 0, number, 4327); }

// A neighbour of the engine under test without an engine of its own: it makes a session as any node
// does, and then says what it is told to, at no cost worth the name.
class Peer {
public:
    Peer(std::uint8_t number, const crypto::Network& network);

    const Endpoint& at() const { return at_; }
    const crypto::Signer& signer() const { return signer_; }
    wire::Codec& codec() { return *codecs_.all().front(); }
    const crypto::NetworkId& network() const { return core_.network.id; }
    std::uint64_t epoch() const { return core_.epoch; }

    // The first packet of a handshake; answer() has the others, until is_linked().
    std::vector<Bytes> dial(const Endpoint& node, Instant now);
    std::vector<Bytes> answer(const Endpoint& from, ByteView datagram, Instant now);
    bool is_linked() const { return channel_.has_value(); }

    // `plaintext` as one datagram of the session.
    Bytes seal(ByteView plaintext);
    Bytes say(const wire::Frame& frame);

private:
    std::vector<Bytes> take();

    Endpoint at_;
    crypto::Ed25519Signer signer_;
    crypto::ChaChaSealer sealer_;
    wire::CodecRegistry codecs_;
    gossip::Core core_;
    gossip::VerifyDesk desk_;
    gossip::Handshakes handshakes_;
    std::optional<gossip::Channel> channel_;
};

}  // namespace hearsay::relay
