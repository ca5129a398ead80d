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
        enum class Cause : std::uint8_t {
            ended,       // it has hung up, is silent, or breaks the protocol
            dropped,     // no answer to the SYN
            refused,     // a reset
            no_route,    // ICMP, or this host's own routes and filters
            other_peer,  // with another key than the one that was dialled
            tls,         // what() is OpenSSL's reason
        };
        explicit Broken(const std::string& what, Cause why = Cause::ended)
            : Trouble(what), cause(why) {}

        Cause cause;
    };

    // Both throw SystemError for a shortage on this host.
    static Stream dial(const Tls& tls, const Peers& peers, const PeerKey& key,
                       const Endpoint& address);
    static Stream accept(const Tls& tls, const Peers& peers, FileDescriptor socket);

    const PeerKey& peer() const { return *peer_; }
    // From now on pieces are sent: each in one system call, and last in this host's queue and on
    // Wi-Fi (RFC 8325).
    void give_way();
    void send(ByteView bytes);
    void receive(MutableBytes into, Clock::duration patience = kPatience);

    static constexpr auto kPatience = 30s;

private:
    Stream(const Tls& tls, const Peers& peers, FileDescriptor socket);
    void shake_hands(int (*step)(SSL*));
    void repeat(Clock::time_point deadline, const std::function<int()>& step);
    void require_member() const;
    void await(short events, Clock::time_point deadline) const;

    const Peers* peers_;
    FileDescriptor socket_;
    std::shared_ptr<SSL> session_;
    std::optional<PeerKey> peer_;
};

}  // namespace hearsay::files
