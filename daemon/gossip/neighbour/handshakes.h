#pragma once

#include <functional>
#include <map>

#include "daemon/gossip/core/verify_desk.h"
#include "daemon/gossip/neighbour/channel.h"

namespace hearsay::gossip {

// How a dial ended without a session.
struct FailedDial {
    enum class Why : std::uint8_t { no_answer, refused, self };
    Endpoint at;
    Why why{};
    std::uint64_t epoch = 0;  // self: of whoever answered with our key
};

// Who has signed the answer to a dial.
struct Identity {
    Endpoint at;
    crypto::NodeId id;
};

// The cookie + SIGMA handshake of wire/packet.h, both sides.
//
//   caller                         called
//   HELLO  --------------------->  (no state, no signature; MAC of the network secret checked)
//          <---------------------  COOKIE, a quarter of the size
//   HELLO2 --------------------->  (cookie proves the address; now X25519 and one signature)
//          <---------------------  AUTH_R, never larger
//   AUTH_I --------------------->  session
//
// Who shares no codec with the other side is told so by AUTH_I or AUTH_R all the same, and no
// session comes of it: both know why.
//
// Bounds: nothing is remembered before a valid HELLO2, and of those at most kAcceptsMax, made at
// most kAcceptRate a second, the oldest giving way (counted); dials are ours to bound. A repeated
// HELLO2 gets the AUTH_R already made. The peer's signature is the verify desk's.
class Handshakes {
public:
    static constexpr std::size_t kAcceptsMax = 256;
    static constexpr std::size_t kDialsMax = 64;
    static constexpr std::size_t kDirectDialsMax = 256;
    static constexpr double kAcceptRate = 500;
    static constexpr Duration kAcceptWait = std::chrono::seconds(5);
    static constexpr Duration kDialWait = std::chrono::milliseconds(2500);
    static constexpr Duration kRetryFirst = std::chrono::milliseconds(250);
    // Where nothing but loss explains silence, as at a seed that an operator named or once a
    // cookie has come, the next packet leaves after kRetryQuick or a quarter of the time so far.
    static constexpr Duration kRetryQuick = std::chrono::milliseconds(100);
    static constexpr unsigned kHellosToSeed = 16;
    // On a LAN: most answers come within milliseconds, a lost HELLO's after kRetryFirst.
    static constexpr Duration kAnswerExpected = std::chrono::milliseconds(350);

    // Returns whether this run of the host has a working link at another address. A new session
    // would move that link, so the dial ends without one, unless it is a dial_to_move().
    std::function<bool(const Identity&, std::uint64_t epoch, Instant now)> is_linked_elsewhere;
    // Returns this host's address from which to send to a place after so many unanswered HELLOs.
    // An unspecified one leaves the choice to the host.
    std::function<Endpoint(const Endpoint& to, unsigned unanswered)> source_for =
        [](const Endpoint&, unsigned) { return Endpoint{}; };

    Handshakes(Core& core, VerifyDesk& desk);

    // `hello_max` 1 sends a single HELLO whatever happens: for places only hinted at. False when
    // that place is being dialled already or kDialsMax are.
    bool dial(const Endpoint& at, unsigned hello_max, Instant now);
    // The same, but if a neighbour answers there, its link moves to that path. Its local
    // address may be unspecified.
    void dial_to_move(const NetworkPath& path, Instant now);
    bool is_moving_to(const NetworkPath& path) const;
    // Returns whether a new dial would take another path than this one.
    bool would_leave(const NetworkPath& path) const;
    // One HELLO, for which nothing is kept: whoever answers it is told by take_answers() and can
    // then be dialled. All knocks are one packet, so any of the places may answer for any other.
    void knock(const Endpoint& at, std::size_t secret_place);
    // Under every secret: while the network's secret changes, a member may have only the next one.
    void knock(const Endpoint& at);
    // A dial that ends with the other side's AUTH_R: it tells who is there, and makes no link.
    // A real dial of that address tells the same, and takes its place. False: there is no room.
    bool identify(const Endpoint& at, Instant now);
    // For a direct link, which is made only if that host answers there. Such dials are apart from
    // the others, and nobody is told if one fails.
    void dial_direct(const Endpoint& at, const crypto::NodeId& host, Instant now);
    bool is_dialling(const Endpoint& at) const;
    bool has_room() const { return dial_of_.size() < kDialsMax; }
    // Dials that may well lead to a link: answered, or begun so recently that an answer may still
    // be on its way.
    std::size_t hopeful_dials(Instant now) const;

    // `local`: the address of this host to which the datagram was sent. HELLO2 is a hello too.
    void handle_hello(const Endpoint& from, ByteView datagram, Instant now,
                      const Endpoint& local = {});
    void handle_cookie(const Endpoint& from, ByteView datagram, Instant now,
                       const Endpoint& local = {});
    void handle_auth_r(const Endpoint& from, ByteView datagram, Instant now);
    void handle_auth_i(const Endpoint& from, ByteView datagram, Instant now);
    void handle_verdict(std::uint64_t key, bool is_valid);

    // Whoever sent the last datagram has shown that it knows a secret of the network.
    bool take_proof() { return std::exchange(has_proved_, false); }
    std::vector<Established> take_established() { return std::exchange(established_, {}); }
    std::vector<FailedDial> take_failed() { return std::exchange(failed_, {}); }

    std::vector<Identity> take_identities() { return std::exchange(identities_, {}); }
    std::vector<Endpoint> take_answers() { return std::exchange(answers_, {}); }

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const { return due_at_; }
    // The network's secrets changed: what is under way was made with the old ones, and names them
    // by their place. The dials have failed.
    void reset();

private:
    struct Peer {                      // what the other side's AUTH said
        wire::AuthPayload payload;
        wire::Codec* codec = nullptr;  // none: nothing could be said
        Instant read_at;
    };
    struct Dial {
        Endpoint at;
        Endpoint local;  // unspecified until the cookie has come, except for a move
        crypto::Ephemeral ephemeral;
        crypto::Nonce nonce;
        wire::SessionId session = 0;
        bool makes_link = true;  // with a neighbour
        bool may_move = false;
        std::optional<crypto::NodeId> direct_to;
        unsigned hello_max = 0;
        unsigned hello_count = 0;
        std::size_t secret_place = 0;
        Bytes hello2;                  // once the cookie is here
        Instant sent_at;
        Instant begun_at;
        Instant again_at;
        Duration pause{};
        Instant expires_at;
        std::optional<Duration> round_trip;
        crypto::EphemeralKey theirs;
        std::optional<crypto::HandshakeKeys> keys;  // being verified
        wire::SessionId their_session = 0;
        Peer peer;
    };
    struct Accept {
        Endpoint at;
        Endpoint local;
        crypto::Nonce nonce;
        crypto::EphemeralKey theirs;
        crypto::Ephemeral ephemeral;
        wire::SessionId their_session = 0;
        std::size_t secret_place = 0;
        crypto::HandshakeKeys keys;
        Bytes auth_r;
        Instant expires_at;
        bool is_verifying = false;
        Peer peer;
    };

    Instant soon_again(const Dial& dial, Instant now) const {
        return now + std::max<Duration>(kRetryQuick, (now - dial.begun_at + core_.grace) / 4);
    }
    Dial& begin_dial(const NetworkPath& path, unsigned hello_max, Instant now);
    std::map<wire::SessionId, Dial>::iterator erase_dial(
        std::map<wire::SessionId, Dial>::iterator dial);
    Bytes make_hello(wire::Hello hello, std::size_t secret_place) const;
    void send_hello(Dial& dial, Instant now);
    std::optional<std::size_t> secret_of(const wire::Hello& hello, const Endpoint& from,
                                         Instant now);
    void answer_hello2(const NetworkPath& path, ByteView datagram, const wire::Hello& hello,
                       std::size_t secret_place, Instant now);
    Bytes seal_auth(crypto::Role role, const crypto::Secret& key, const crypto::Hash& transcript,
                    const crypto::EphemeralKey& initiator, const crypto::EphemeralKey& responder,
                    bool is_direct);
    // Reads the other side's AUTH; counts what is wrong with it.
    std::optional<Peer> open_auth(const crypto::Secret& key, const crypto::Hash& transcript,
                                  ByteView sealed, Instant now);
    // Whether we have a codec that the peer, who has proved itself, reads; else it is noted.
    bool has_codec_for(const Peer& peer, const Endpoint& at);
    void finish_dial(wire::SessionId session, Dial& dial, bool is_valid);
    void finish_accept(wire::SessionId session, Accept& accept, bool is_valid);
    Established facts_of(const Peer& peer, const NetworkPath& path, std::size_t secret_place) const;
    void fail(const Dial& dial, FailedDial::Why why);
    void erase_accept(wire::SessionId session);
    std::optional<Instant> find_deadline() const;

    Core& core_;
    VerifyDesk& desk_;
    crypto::CookieJar cookies_;
    TokenBucket accept_rate_;
    std::map<wire::SessionId, Dial> dials_;       // our session numbers
    std::map<Endpoint, wire::SessionId> dial_of_;  // all but the direct ones
    std::map<wire::SessionId, Accept> accepts_;
    std::map<crypto::Nonce, wire::SessionId> accept_of_;
    bool has_proved_ = false;
    std::vector<Established> established_;
    std::vector<FailedDial> failed_;
    std::vector<Identity> identities_;
    // Nothing is due before. It is asked for after each datagram, and 64 dials are far apart in
    // memory: to look at them each time took a third of what a network of 1,000 nodes costs.
    std::optional<Instant> due_at_;
    std::optional<wire::Hello> knock_;
    std::vector<Endpoint> answers_;  // to the knock
};

}  // namespace hearsay::gossip
