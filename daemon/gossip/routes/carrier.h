#pragma once

#include "daemon/gossip/messages/flood/intake.h"
#include "daemon/gossip/messages/publish/direct_letters.h"
#include "daemon/gossip/routes/table.h"

namespace hearsay::gossip {

// Takes batches of routes to single hosts on direct links, and receives them. Where there is no
// link, or it breaks, the batch is put on the flood.
//
// A copy counts once it is acknowledged. While the links to all members of a route stall, another
// host gets what none of them has acknowledged. Readers find it there if the publisher crashes.
//
// A batch waits for the links to its members as the flood waits for neighbours, but not for one
// that has stalled, is a configured leaf or is too slow. What then finds no room on a link is left
// out, and that host asks for it. Short batches of quiet topics pass a full queue.
class RouteCarrier {
public:
    // On a LAN a dial takes a few milliseconds.
    static constexpr Duration kDialPatience = std::chrono::milliseconds(200);
    // During the hand-over at a stop, when no flood takes a batch that finds no link.
    static constexpr Duration kLastDialPatience = std::chrono::seconds(1);
    static constexpr Duration kUnackedPause = std::chrono::milliseconds(20);  // between two looks
    static constexpr std::size_t kWaitingMax = 16'384;  // batches, for the dial of one host
    // A publisher waits once a link has one window queued, and at least this.
    static constexpr std::size_t kBacklogMin = std::size_t{64} << 10;
    // With so many times that, busy topics are left out for a host that is not waited for.
    static constexpr std::size_t kLeftOutFrom = 4;
    // With so much it also waits for a link that has stalled, until that counts as broken.
    static constexpr std::size_t kBacklogMax = std::size_t{8} << 20;
    // A reader is waited for down to DeliverySnapshot::kRateMin. A holder that is slower than this
    // is replaced, up to kShunnedMax of them, as all may be equally slow.
    static constexpr std::uint64_t kHolderRateMin = 1'000'000;
    static constexpr std::size_t kShunnedMax = 2;
    static constexpr Duration kShunnedFor = std::chrono::minutes(10);
    static constexpr std::size_t kUncheckedBytesMax = std::size_t{16} << 20;
    // What a host is handed at a stop. The rest of its link is for headers and other letters.
    static constexpr std::size_t kSpareBytesMax = DirectLinks::kLinkBytesMax / 4 * 3;

    enum class Purpose : std::uint8_t {
        reader,   // it has just been published
        holder,   // likewise
        fetched,  // the host has asked for it
        spare,    // this host stops, or the members stall. It is not worth a flood
    };

    RouteCarrier(Core& core, MessageParts parts, Intake& intake, DirectLinks& links,
                 DirectLetters& letters, const RouteTable& table)
        : core_(core),
          parts_(parts),
          intake_(intake),
          links_(links),
          letters_(letters),
          table_(table) {}

    // Whether a link to that host stands or may come. It is dialled if need be.
    bool reaches(const crypto::NodeId& host, Instant now) {
        return way_to(host, now) != DirectLetters::Way::flood;
    }
    bool is_shunned(const crypto::NodeId& holder, Instant now) const;
    // False: there is no room for it now. Precondition: it is whole.
    bool send(StoredBatch& batch, const crypto::NodeId& host, Purpose purpose, Instant now);
    // The batches that are on their way to that host.
    std::set<crypto::Uid> under_way(const crypto::NodeId& host) const;
    // Without a host it is for all.
    void send_letter(const RouteLetter& letter, const crypto::NodeId* host, Now now);
    // The hosts for which batches have to wait.
    std::vector<crypto::NodeId> slow_members(Instant now);
    // Of one of those: whether it also gets spare copies.
    bool is_holder(const crypto::NodeId& host) const;
    // Before a clean stop, a host that is no member gets what would be left on too few. It always
    // gets the publisher's, since all members may be stopping together.
    void hand_over(Instant now);
    // At the end of a clean stop, another host also gets what members are merely too slow for.
    void begin_last_copies() { is_leaving_ = true; }
    bool is_empty() const { return waiting_.empty(); }

    // False: not now.
    bool handle_batch(ByteView bytes, Instant now);
    void handle_verdict(std::uint64_t key, bool is_valid, Now now);

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

private:
    struct Waiting {
        crypto::Uid uid;
        Purpose purpose{};
    };
    // A member whose link has been full.
    struct Member {
        bool is_reader = false;
        bool is_holder = false;  // of another route, if it is both
        bool is_outrun = false;
        bool was_full = false;  // at the last look
        Instant looked_at{};
        std::uint64_t acked = 0;  // DirectLink's count of segments, then
        // While it was full, since the rate was last judged.
        Duration full_for{};
        std::uint64_t bytes = 0;
    };
    struct Unchecked {
        PendingBatch batch;
        Instant published_at;
    };
    struct Spare {
        StoredBatch* batch = nullptr;
        Instant at;  // when it was published, but not before those with lower numbers
    };

    Duration dial_time(const crypto::NodeId& host) const;
    DirectLetters::Way way_to(const crypto::NodeId& host, Instant now);
    std::map<crypto::NodeId, std::vector<Spare>> spares(Instant now) const;
    bool is_stalled(const crypto::NodeId& host, Instant now) const;
    // Returns the lowest number from that one on that no host has acknowledged.
    std::optional<std::uint64_t> copy_unacked(const StreamKey& key, std::uint64_t first,
                                              Instant now);
    bool push(StoredBatch& batch, const crypto::NodeId& host, Purpose purpose, Instant now);
    bool is_waited_for(const crypto::NodeId& host, const Member& member, Instant now) const;
    void fall_back(StoredBatch& batch, Purpose purpose, Instant now);
    static std::size_t room_of(const DirectLink& link) {
        return std::max(kBacklogMin, link.window());
    }
    static bool is_full(const DirectLink& link) { return link.sender().backlog() > room_of(link); }
    void judge_rate(const crypto::NodeId& host, Member& member, const DirectLink& link,
                    Instant now);
    void send_waiting(Instant now);

    Core& core_;
    MessageParts parts_;
    Intake& intake_;
    DirectLinks& links_;
    DirectLetters& letters_;
    const RouteTable& table_;
    std::map<crypto::NodeId, std::vector<Waiting>> waiting_;
    Instant look_at_{};
    std::map<StreamKey, std::uint64_t> unacked_;  // of own routes: no lower number is
    Instant unacked_look_at_{};
    std::map<crypto::NodeId, Member> members_;
    BusyTopics busy_;
    std::map<crypto::NodeId, Instant> shunned_;  // until when
    std::map<std::uint64_t, Unchecked> unchecked_;
    std::size_t unchecked_bytes_ = 0;
    std::uint64_t last_check_ = 0;
    bool has_handed_over_ = false;
    bool is_leaving_ = false;
};

}  // namespace hearsay::gossip
