#pragma once

#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/neighbour/per_link.h"
#include "daemon/gossip/statements/membership/membership.h"

namespace hearsay::gossip {

// Have and Want about records: neighbours compare their buckets by hashes and list what differs.
class RecordRepair {
public:
    // Records are compared with one random neighbour: while links still come up the directory is
    // moving, and joins that the flood has lost are not to wait.
    static constexpr Duration kInterval = std::chrono::seconds(2);
    static constexpr Duration kIntervalYoung = std::chrono::seconds(1);
    static constexpr Duration kYoungFor = std::chrono::seconds(15);  // since a link came up
    // Who can't tell from a neighbour's hashes what that lacks tells its own, unless it just has.
    static constexpr Duration kHashesAnsweredAfter = std::chrono::seconds(1);
    // On a new link they are told twice: a node with one link has no other to hear it all from.
    static constexpr Duration kHashesAgainAfter = std::chrono::milliseconds(200);
    // Of the buckets that a neighbour has otherwise: how many are to be listed whole.
    static constexpr int kFarApart = 8;
    static constexpr int kTornApart = 60;
    static constexpr std::size_t kListFrames = 8;  // what a handful of datagrams hold
    static constexpr std::size_t kListsWhenTorn = 4;
    static constexpr double kListRate = 20;  // listings a second and link
    // Sent to one neighbour that lacks it; what is lost is found missing again. Who joins a large
    // network is sent thousands at once.
    static constexpr Duration kSendTime = std::chrono::seconds(2);
    // Records of the past, a second and link. The burst leaves room for other extras.
    static constexpr double kPastRate = 256;
    static constexpr double kPastBurst = ExtraQueue::kBurstMax;

    RecordRepair(Core& core, Links& links, ChunkStore& store, Records& records,
                 Membership& membership, AnswerBudget& answers);

    void handle_link_up(Link& link, Instant now);
    void handle_link_down(std::size_t slot) { peers_[slot] = {}; }
    void handle_have(Link& from, const wire::Have& have, Instant now);
    // The neighbour wants these.
    void answer(Link& to, std::span<const crypto::NodeId> members, Instant now);
    // A neighbour says what it holds of us. If that is above what we know to have said, we ask to
    // see it: only our own signature moves our epoch, or any neighbour could push it to the end of
    // its range and with that out of the network for good.
    void handle_known_of_us(Link& from, std::uint64_t epoch, std::uint64_t version, Instant now);

    void handle_timeout(Instant now);
    Instant next_deadline() const { return std::min(next_at_, again_at_); }

private:
    struct Peer {
        std::optional<TokenBucket> lists;
        TokenBucket past{kPastRate, kPastBurst};
        Instant told_at{};                // our hashes
        std::optional<Instant> again_at;  // tell them once more
        // Of each bucket: which of our changes it has for certain, see Records::Lacked.
        std::array<std::uint64_t, wire::kRecordBuckets> holds_until{};
        std::size_t list_from = 0;  // the next bucket to list
    };

    // In the way that suits its member's state. False: the neighbour may ask for no more now.
    bool offer(Link& to, const Record& record, Instant now);
    void send_past(Link& to, const Record& record, const Member& member, Instant now);
    void send_record(Link& to, const Record& record, Instant now);
    void tell(Link& link, Instant now);
    bool is_to_be_listed_whole(const Peer& peer, std::size_t bucket) const;
    void list(Link& to, std::uint64_t buckets, std::size_t frames_max);
    void want(Link& from, std::span<const crypto::NodeId> members);
    void compare_hashes(Link& from, const wire::Have& have, Instant now);
    void compare_versions(Link& from, const wire::Have& have, Instant now);

    Core& core_;
    Links& links_;
    ChunkStore& store_;
    Records& records_;
    Membership& membership_;
    AnswerBudget& answers_;
    PerLink<Peer> peers_;
    Instant next_at_{};
    Instant again_at_ = Instant::max();  // no link's is earlier
    Instant young_until_{};
};

}  // namespace hearsay::gossip
