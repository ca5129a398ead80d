#pragma once

#include "daemon/gossip/engine/engine.h"
#include "daemon/node/verify_pool.h"
#include "tests/bench/relay/peer.h"

namespace hearsay::relay {

// The node under test: an engine with its codec, sessions and verify pool, driven as
// daemon/node/parts.cc drives it, but for the sockets. What it passes on goes to `sink`, a
// neighbour that acknowledges everything.
class Node {
public:
    // Signatures that wait at once: enough for the workers, few enough to be parked.
    static constexpr std::size_t kChecksMax = 256;

    Node(const crypto::Network& network, Peer& sink);

    // A handshake from its first to its last packet.
    void link(Peer& peer);
    void handle(const Endpoint& from, ByteView datagram);
    // All that is due, until nothing is.
    void end_turn();
    // Until a signature has been checked.
    void wait() { loop_.run(); }

    bool has_room() const { return pool_.pending() < kChecksMax; }
    std::size_t pending() const { return pool_.pending(); }
    std::size_t workers() const { return pool_.workers(); }
    std::uint64_t delivered() const { return delivered_; }
    const gossip::Counters& counters() const { return engine_.counters(); }

private:
    gossip::EngineSetup setup(const crypto::Network& network);
    void act(const gossip::Outputs& outputs);
    void handle_verdicts(std::span<const host::Verdict> verdicts);
    void acknowledge();

    Peer& sink_;
    host::Loop loop_;
    crypto::Ed25519Signer signer_;
    crypto::Ed25519Verifier verifier_;
    crypto::ChaChaSealer sealer_;
    wire::CodecRegistry codecs_;
    gossip::Engine engine_;
    host::VerifyPool pool_;
    std::vector<gossip::VerifyJob> jobs_;
    std::vector<Bytes> to_peer_;  // of a handshake
    std::uint64_t delivered_ = 0;
    std::uint64_t sunk_ = 0;      // the newest packet number that came to the sink
    std::uint64_t acked_ = 0;
};

}  // namespace hearsay::relay
