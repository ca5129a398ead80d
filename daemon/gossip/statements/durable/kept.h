#pragma once

#include "daemon/gossip/statements/access/keeping.h"
#include "daemon/gossip/statements/durable/courier.h"

namespace hearsay::gossip {

// Messages that live for days. They are statements: every host holds all of them, whomever they are
// for, so who was off gets them from anybody. A withdrawal is the newer version of its message, and
// a receipt says what a host has got.
//
// What is new is offered to every neighbour, what was missed is found by a Comparison, the Courier
// brings both. A host that has missed something delivers nothing until it holds what its neighbours
// hold, decisions first: so it comes oldest first, and without what was withdrawn or forbidden
// meanwhile. What a banned host has said is dropped. What a rule forbids is only held back: the
// role may be the next thing that the keeper gives.
//
// Where this host's clock and its neighbours' differ, a message is taken only while it lives by
// both, and dropped only when it is over by both.
//
// A withdrawal is held until its message would have expired. A publisher whose withdrawals take
// much room replaces them by a summary.
//
// Bounds: KeptUse. A publisher is refused at its share; others take twice that of it, since it may
// have lost its disk. Where all room is taken the receipts of hosts that have gone leave, and then
// the oldest messages.
class Kept final : public Catalog, private Compared {
public:
    static constexpr Comparison::Terms kTerms{.buckets = wire::Extra::kept_buckets,
                                              .parts = wire::Extra::kept_parts,
                                              .buckets_together = kSumCount,
                                              .tell_again = std::chrono::milliseconds(200),
                                              .tell_again_max = std::chrono::seconds(30),
                                              .answer_pause = std::chrono::milliseconds(50)};
    static constexpr std::size_t kCheckedMax = 1024;
    static constexpr std::size_t kRefusedMax = 65'536;  // names that are not fetched again
    // A neighbour whose decisions still differ then will for long.
    static constexpr Duration kDecisionsFirst = std::chrono::seconds(10);
    // A message so old, or from so new a neighbour, was missed, and others may have been with it.
    static constexpr Duration kMissedAfter = std::chrono::seconds(2);
    // For those others, while none comes: all the quick rounds of a Comparison.
    static constexpr Duration kPatience = Comparison::kQuickRounds * kTerms.tell_again;
    // Every host checks and writes every receipt: 50 a second, however many hosts there are.
    static constexpr Duration kReceiptPause = std::chrono::milliseconds(500);
    static constexpr Duration kReceiptPausePerHost = std::chrono::milliseconds(20);
    static constexpr Duration kSweepPause = std::chrono::minutes(1);  // or when one ends
    // After a step of the clock: heartbeats have told by then what the neighbours think of it.
    static constexpr Duration kClockPause = std::chrono::seconds(5);
    static constexpr std::uint64_t kMarkOutlivesMs = 48 * std::uint64_t{wire::kLifetimeMsMax};
    static constexpr std::size_t kDueTogether = 16;  // in one call of the engine: 1 MiB at most
    // Of one publisher with its withdrawals: what every host takes of it, less its receipt.
    static constexpr std::size_t kOwnBytesMax = 2 * KeptUse::kShareBytes - (std::size_t{64} << 10);
    // Withdrawals are summarised when they take this part of the room,
    static constexpr std::size_t kWithdrawalsPart = 16;
    // or when they are so many and half of the room is taken. A summary costs as much as one.
    static constexpr std::size_t kWithdrawalsWhenShort = 8;
    // A summary frees room, so it is taken this far beyond the limits.
    static constexpr std::size_t kSummarySlack = std::size_t{1} << 20;

    Kept(Core& core, Links& links, Membership& membership, VerifyDesk& desk, Keeping& keeping);
    void begin(KeptRecords saved, Now now);

    // Nobody hears of it before the next timeout, which tells the accepted event. Precondition:
    // the topic is valid, and allowed to this host.
    std::optional<Refusal> publish(std::string_view topic, ByteView payload,
                                   const PublishOptions& options, PublishTicket ticket, Now now);
    // The one just published, as if it never was.
    void take_back();
    std::optional<Refusal> withdraw(const crypto::Uid& uid, Now now);

    // Oldest first, then those that were withdrawn.
    std::vector<ListedKept> list(Now now) const;
    // Its own that no other host is known to hold. Good until the next input.
    std::vector<const KeptMessage*> unsent() const;
    KeptReceipt receipt_of(const crypto::NodeId& host) const;
    KeptUse use(Now now) const;
    // The text of a sealed one; nullopt: it is not sealed, or not for this host.
    std::optional<Bytes> open(const KeptMessage& message, Bytes* headers = nullptr) const;
    const Shelf& shelf() const { return shelf_; }
    KeptRecords take_new_records() { return shelf_.take_new_records(); }

    // The order that a message on this topic reports on; nullopt: it is no report.
    static std::optional<crypto::Uid> order_reported_on(std::string_view topic);

    // To be delivered now, and marked as that. Good until the next input.
    std::vector<const KeptMessage*> take_due(Now now);
    // For who reads later; null: it stands no more.
    const KeptMessage* find_delivered(const crypto::Uid& uid) const;
    // By the decisions of this moment.
    bool is_allowed(const KeptMessage& message) const;

    // Decisions or this host's tags have changed.
    void judge_again(Now now) { judge_at_ = earliest(now.monotonic, judge_at_); }
    void handle_clock_change(Now now);
    void handle_link_up(const Link& link, Now now);
    void handle_link_down(std::size_t slot, Instant now) { courier_.handle_link_down(slot, now); }
    void handle_extra(Link& from, wire::Extra extra, ByteView bytes, Now now);
    void handle_verdict(std::uint64_t key, bool is_valid, Now now);
    void forget_check(std::uint64_t key) { checks_.take(key); }

    void handle_timeout(Now now);
    std::optional<Instant> next_deadline() const;

private:
    // Unix time by this host's clock and by its neighbours', whichever is which.
    struct Clocks {
        std::uint64_t early_ms = 0;
        std::uint64_t late_ms = 0;
    };

    bool is_compared_with(const Link& link) const override;
    std::uint64_t digest() const override { return shelf_.sums().digest(); }
    Sums bucket_sums() const override { return shelf_.sums().of_buckets(); }
    Sums part_sums(std::size_t bucket) const override { return shelf_.sums().of_parts(bucket); }
    bool tell_digest(Link& link, bool wants_answer) override;
    void send_differing(Link& link, std::size_t bucket, std::uint64_t parts) override;
    std::vector<CatalogEntry> offered(std::size_t bucket, Now now) const override;
    std::vector<CatalogEntry> known(std::size_t bucket, Now now) const override;
    void handle_digest(Link& from, ByteView bytes, Instant now);
    void note_agreement();
    bool has_decisions_of(const Link& link, Instant now) const;
    void offer_news(Instant now);

    Clocks clocks(Now now) const;
    std::size_t room() const;
    KeptMessage own_head(std::uint64_t seq, std::uint64_t lifetime_ms, Now now) const;
    bool is_for_here(const KeptMessage& message) const;
    bool is_reply(const KeptMessage& message) const;
    bool is_due(const KeptStatement& message) const;
    bool may_take(const KeptStatement& statement, Now now) const;
    void check(const Courier::Arrival& arrival, Now now);
    void refuse(const KeptName& name);
    void note_if_missed(const KeptMessage& message, LinkMask known_by, Now now);
    void take(KeptStatement statement, LinkMask known_by, Now now);
    void drop(const KeptStatement& statement, Instant now);
    void tell_withdrawn(const KeptStatement& statement);
    void summarise_if_due(Now now);
    void drop_summarised(const KeptStatement* summary, Instant now);
    // False: there is no room for `cost` bytes more even without them.
    bool drop_receipts_for(std::size_t cost, Instant now);
    void make_room(Instant now);
    void drop_expired(Now now);
    void sweep(Now now);
    void judge(Now now);
    Instant deliver_at() const;
    void plan_receipt(Instant now);
    void say_receipt(Now now);

    Core& core_;
    Links& links_;
    Membership& membership_;
    Keeping& keeping_;
    Shelf shelf_;
    Comparison comparison_{core_, links_, *this, kTerms};
    Courier courier_{core_, links_, shelf_};
    Checks<KeptName, KeptStatement> checks_;
    std::set<KeptName> refused_;  // until what they were judged by changes
    std::vector<std::pair<crypto::Uid, LinkMask>> unoffered_;  // and who has them
    std::vector<Event> news_;  // a command has no outputs, the next call has
    Shelf::Messages due_;
    std::set<crypto::Uid> unopened_;  // of those on the shelf: sealed for this host in name only
    std::uint64_t published_ = 0;     // in this run
    std::optional<std::uint64_t>
        passed_on_;  // so many of them, when a neighbour last held the same
    std::uint64_t delivered_ = 0;
    std::uint64_t swept_ms_ = 0;        // what ends before is over
    std::uint64_t dropped_second_ = 0;  // when publish() last dropped what had expired
    std::uint64_t short_of_room_until_ms_ = 0;
    Instant deliver_by_{};         // though more is on its way
    Instant catching_up_until_{};  // though neighbours differ
    std::uint64_t catching_up_since_ms_ = 0;
    std::optional<Instant> judge_at_;
    std::optional<Instant> sweep_at_;
    std::optional<Instant> receipt_at_;
};

}  // namespace hearsay::gossip
