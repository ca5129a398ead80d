#pragma once

#include <openssl/types.h>

#include <functional>
#include <memory>
#include <optional>

#include "addons/files/local/io.h"
#include "addons/files/transfer/peers.h"

namespace hearsay::files {

// A key that lasts as long as the process. Others know it from a value that the daemon has signed:
// there is no authority, no date and no file.
class Tls {
public:
    Tls();
    const PeerKey& key() const { return key_; }

private:
    friend class Stream;
    std::shared_ptr<SSL_CTX> context_;
    PeerKey key_;
};

// TLS 1.3 over TCP with one of the Peers, for as long as it is one. Calls block.
class Stream {
public:
    // The other side's fault, or the way's.
    struct Broken : Trouble {
        using Trouble::Trouble;
    };

    static Stream dial(const Tls& tls, const Peers& peers, const PeerKey& key,
                       const Endpoint& address);
    static Stream accept(const Tls& tls, const Peers& peers, FileDescriptor socket);

    const PeerKey& peer() const { return *peer_; }
    // From now on what is sent goes last in this host's queue, and on Wi-Fi (RFC 8325).
    void give_way();
    void send(ByteView bytes);
    void receive(MutableBytes into, Clock::duration patience = kPatience);

    static constexpr auto kPatience = 30s;

private:
    Stream(const Tls& tls, const Peers& peers, FileDescriptor socket);
    void shake_hands(int (*step)(SSL*));
    void repeat(Clock::time_point deadline, const std::function<int()>& step);

    const Peers* peers_;
    FileDescriptor socket_;
    std::shared_ptr<SSL> session_;
    std::optional<PeerKey> peer_;
};

}  // namespace hearsay::files
