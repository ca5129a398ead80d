#pragma once

#include <set>
#include <unordered_map>

#include "daemon/gossip/direct/link.h"
#include "daemon/gossip/neighbour/handshakes.h"

namespace hearsay::gossip {

// The direct links, for requests and routes, and when to dial one. They are apart from the links to
// neighbours: the overlay does not count them, and they carry no flood. Two hosts may have several
// at once, as when both have dialled. Each sends on the newest, and the others end when they are
// idle.
//
// The cost of a packet or a timeout does not grow with the number of links.
class DirectLinks {
public:
    static constexpr std::size_t kCountMax = 2048;
    static constexpr std::size_t kHostsMax = 4096;
    // Links that have ended are remembered for resent questions: see judge().
    static constexpr std::size_t kEndedMax = 4096;
    // Of letters that have not been acknowledged: on one link, and on all.
    static constexpr std::size_t kLinkBytesMax = std::size_t{32} << 20;
    static constexpr std::size_t kSendingBytesMax = std::size_t{96} << 20;
    // Of batches that are incomplete, or whose signature is being checked.
    static constexpr std::size_t kReceivingBytesMax = std::size_t{64} << 20;
    // Between two dials of one host. It doubles while they follow each other closely.
    static constexpr Duration kDialPauseMin = std::chrono::seconds(1);
    static constexpr Duration kDialPauseMax = std::chrono::seconds(60);

    // A batch whose signature is good.
    struct Received {
        crypto::NodeId sender;
        std::uint64_t epoch = 0;
        Bytes bytes;
    };
    enum class Copy { first, repeat, unknown };
    // The addresses at which a host may be, best first.
    using Addresses = std::function<std::vector<Endpoint>()>;

    // Is given each routed batch that has come whole. False: not now.
    std::function<bool(ByteView batch, Instant now)> take_routed;
    // Likewise, each batch without a signature. False: it needs one. Then the link ends, so its
    // sender floods the letters, which signs them, and learns from the next handshake what to sign.
    std::function<bool(const Established& from, ByteView body)> take_unsigned;

    DirectLinks(Core& core, Handshakes& handshakes, VerifyDesk& desk)
        : core_(core), handshakes_(handshakes), desk_(desk) {}

    // Whether a link takes letters for this run of the host, or a later one. If none does, or that
    // one is old, the host is dialled when that is due.
    bool reach(const crypto::NodeId& host, std::uint64_t epoch, const Addresses& addresses,
               Instant now);
    // A link to a neighbour has moved. At its next use, each direct link is renewed if its host's
    // best address has changed.
    void note_moved();
    // When the dial began that may yet lead to a link; nullopt if the one before it has failed.
    std::optional<Instant> hopeful_since(const crypto::NodeId& host) const;
    bool has_room(const crypto::NodeId& host, std::size_t size) const;
    // Precondition: reach() has just returned true.
    void send(const crypto::NodeId& host, DirectLetter&& letter);
    // The link on which send() would queue; null: there is none.
    const DirectLink* find(const crypto::NodeId& host) const;
    std::size_t size() const { return links_.size(); }
    bool is_sending() const { return sending_bytes_ > 0; }

    void establish(Established established, Instant now);
    // False: it is for no direct link.
    bool handle_packet(const Endpoint& from, const wire::Sealed& packet, Instant now);
    std::optional<Received> handle_verdict(std::uint64_t key, bool is_valid);
    void close_if(const std::function<bool(const Established&)>& fits, wire::CloseReason reason,
                  Instant now);
    // Whether a link has come since the last call.
    bool take_news() { return std::exchange(has_news_, false); }
    // The letters of links that have ended, and the urgent ones of those that stall.
    std::vector<DirectLetter> take_undelivered() { return std::exchange(undelivered_, {}); }
    // The routed batches among those, and the ones that a host has acknowledged.
    std::vector<crypto::Uid> take_lost_routed() { return std::exchange(lost_routed_, {}); }
    std::vector<crypto::Uid> take_acked_routed() { return std::exchange(acked_routed_, {}); }
    // Of a flooded question that was first sent on a link. If that link could still bring it, the
    // link ends, so one of the two copies is delivered. `unknown`: an earlier process may have had
    // the link.
    Copy judge(const crypto::NodeId& sender, const Letter::Resent& resent, Instant now);

    // `paid_up_at`: see Uplink.
    void handle_timeout(Instant now, Instant paid_up_at);
    std::optional<Instant> next_deadline() const;
    void forgive(Instant now);

private:
    struct Entry {
        DirectLink link;
        TokenBucket batches;
        Instant due{};
        bool lacks_signature = false;  // see take_unsigned
        // As they count in the sums.
        std::size_t sending_bytes = 0;
        std::size_t receiving_bytes = 0;
    };
    struct Host {
        wire::SessionId session = 0;  // of the newest link that was confirmed
        std::uint64_t epoch = 0;
        std::optional<Instant> dialled_at = {};
        Duration pause{};
        bool is_unanswered = false;   // its last dial, so far
        bool was_unanswered = false;  // the one before
        bool may_have_moved = false;  // see note_moved()
    };
    struct Ended {
        crypto::NodeId host;
        RangeSet received;
    };

    Host& host_of(const crypto::NodeId& id);
    void dial(const crypto::NodeId& id, Host& host, const Addresses& addresses, Instant now);
    bool check_batch(Entry& entry, wire::Extra kind, std::uint32_t number, Bytes& batch,
                     Instant now);
    void note_confirmed(DirectLink& link);
    // After every change of a link.
    void update(Entry& entry);
    void end(wire::SessionId session, wire::CloseReason reason, Instant now);

    Core& core_;
    Handshakes& handshakes_;
    VerifyDesk& desk_;
    Uplink uplink_;
    std::unordered_map<wire::SessionId, Entry> links_;  // by numbers of our own choosing
    std::set<std::pair<Instant, wire::SessionId>> deadlines_;
    std::map<crypto::NodeId, Host> hosts_;
    // For the next timeout, as a command of the engine cannot send.
    std::vector<std::pair<Endpoint, crypto::NodeId>> dials_;
    std::map<wire::SessionId, Ended> ended_;
    std::deque<wire::SessionId> ended_order_;
    std::map<std::uint64_t, Received> unchecked_;
    std::uint64_t last_check_ = 0;
    std::vector<DirectLetter> undelivered_;
    std::vector<crypto::Uid> lost_routed_;
    std::vector<crypto::Uid> acked_routed_;
    std::size_t sending_bytes_ = 0;
    std::size_t receiving_bytes_ = 0;
    bool has_news_ = false;
    wire::FrameArena arena_;
    std::vector<wire::SessionId> due_;  // scratch
};

}  // namespace hearsay::gossip
