#pragma once

#include "daemon/gossip/messages/flood/intake.h"
#include "daemon/gossip/statements/membership/record_repair.h"

namespace hearsay::gossip {

// Delivery comes from here; flooding only makes it fast. Neighbours tell each other what they
// hold (Have) and ask for what they miss (Want): messages by ranges of their publisher's stream, as
// follows, records by bucket hashes (RecordRepair).
//
// What is told: after a link comes up everything; then, every kTellInterval, one random neighbour
// learns which streams changed since it was last told. Nobody acknowledges a Have, so every
// change is told kTellRounds times, the last time once the neighbour has echoed a heartbeat that
// was sent after the time before. A neighbour that is only told of a publisher's messages (Tree)
// learns of each kTellLazily after it came, but not more often than every kTellLazilyPause; of a
// lone one on a clean link with the next heartbeat (Spread).
//
// What is asked: only what is missing, not Forbidden, and was announced by that neighbour, some
// time after the announcement (it may be on its way), from one neighbour at a time, at most
// kOutstandingMax at once from all, again after kWantRetry, elsewhere if another has announced it.
//
// That time is kWantDelay where messages come quickly. Where all is busy they come later, and to
// ask too early is to make it busier. So when an announced batch is pushed by another neighbour
// after all, the time for that stream and announcer rises to twice what it took. It halves each
// kDelayHalfLife, so a disturbance does not slow the next repair. But while neighbours have
// backlogs for this host, it rises to kWantDelayMax at once and stays. A neighbour that announces
// what nobody has yet delays the wants that go to itself, and no others.
//
// Behind a narrow link, what is missing mostly waits in a queue, and to ask others for it would
// send it through the bottleneck again. So while a neighbour with a backlog brings a publisher's
// messages only that one is asked. A host of another site is asked kWantOutsideDelay later, and not
// for what comes from within the site or is offered there.
// Of what this host had before a restart, Refetch chooses what is asked for, and of whom.
// Whatever slips through here, Gaps finds and offers again.
//
// Bounds, each against a neighbour that lies: kAnnouncedMax announcements remembered per link
// (its own older ones make room, never another's); ranges clamped to the stream window; a want
// unanswered kTriesMax times is dropped; AnswerBudget for what a neighbour asks for. Nor do the
// same numbers announced 256 times cost much: a turn looks at kLookedMax of them, and at none while
// kOutstandingMax wants are unanswered.
class Repair {
public:
    static constexpr Duration kTellInterval = std::chrono::milliseconds(250);
    static constexpr Duration kWantDelay = std::chrono::milliseconds(20);
    static constexpr Duration kWantDelayMax = std::chrono::seconds(1);
    static constexpr Duration kDelayHalfLife = std::chrono::milliseconds(500);
    static constexpr Duration kWantOutsideDelay = std::chrono::milliseconds(500);  // of the site
    // The first Have on a link may come before the neighbour has its keys. The second must come
    // before it asks another site.
    static constexpr Duration kRetellAfter = std::chrono::milliseconds(200);
    static constexpr Duration kTellLazily = std::chrono::milliseconds(5);
    static constexpr Duration kTellLazilyPause = std::chrono::milliseconds(100);
    static constexpr Duration kWantRetry = std::chrono::milliseconds(200);
    static constexpr Duration kElsewhereFirst = std::chrono::milliseconds(10);
    static constexpr Duration kWantRetryMax = std::chrono::seconds(1);
    static constexpr Duration kWantPause = std::chrono::milliseconds(5);
    static constexpr std::size_t kAnnouncedMax = 256;
    // More would only queue up before this host, ahead of new messages. Each neighbour may be asked
    // for kOutstandingMin in any case, so that one that does not answer holds up no other.
    static constexpr std::size_t kOutstandingMax = 256;
    static constexpr std::size_t kOutstandingMin = 16;
    static constexpr std::size_t kLookedMax = 2048;  // numbers, in a turn and for one neighbour
    static constexpr unsigned kTriesMax = 10;
    static constexpr std::uint64_t kRangeSizeMax = 65'536;
    static constexpr std::size_t kDelaysMax = 32;  // streams of a link whose time is not the least

    Repair(Core& core, MessageParts parts, const Intake& intake, Spread& spread, Refetch& refetch);

    void handle_link_up(Link& link, Instant now);
    void handle_link_down(std::size_t slot);
    void handle_have(Link& from, const wire::Have& have, Now now);
    void handle_want(Link& from, const wire::Want& want, Instant now);
    void handle_known_of_us(Link& from, std::uint64_t epoch, std::uint64_t version, Instant now) {
        records_.handle_known_of_us(from, epoch, version, now);
    }
    // The neighbour has a queue for this host.
    void handle_backlog(Link& from, Instant now);

    // Whether this neighbour is asked for that stream at all: leaves relay nothing.
    bool is_source(const Link& link, const StreamKey& key) const;
    // As if it had come in a Have. `is_overdue`: it is asked for whatever else is on its way.
    void note_offer(const Link& from, const StreamKey& key, wire::NumberRange range,
                    bool is_overdue, Instant now);
    void withdraw_offer(const Link& from, const StreamKey& key, wire::NumberRange range);
    // This host wants less than before. Gaps finds again what it still wants.
    void forget_offers();
    // What these neighbours have offered and is still being asked for.
    RangeSet offers(const StreamKey& key, LinkMask from);

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;
    // How many numbers the neighbour asked last had looked at for it. For tests.
    std::size_t looked() const { return looked_; }

private:
    struct Announced {
        StreamKey key;
        wire::NumberRange range;
        Instant offered_at;
        Instant ready_at;
        unsigned tries = 0;          // of its lowest number still missing
        std::uint64_t asked_to = 0;  // the highest asked for
        bool is_overdue = false;
        bool is_history = false;
    };
    struct Asked {
        std::size_t slot = 0;
        Instant until;
    };
    using Seq = std::pair<StreamKey, std::uint64_t>;
    struct Outstanding {
        Seq seq;
        Instant offered_at;
        Instant until;
    };
    struct Delay {
        StreamKey key;
        Duration length{};
        Instant set_at;
    };
    struct Peer {
        std::deque<Announced> announced;
        std::deque<Outstanding> outstanding;
        std::vector<Delay> delays;  // oldest first
        std::optional<Instant> ask_at;
        std::optional<Instant> tell_at;  // of what it is not sent
        std::optional<Instant> retell_at;
        Instant told_at{};
    };
    // One Want being put together.
    struct Asking {
        std::vector<std::pair<StreamKey, wire::NumberRange>> ranges;
        std::vector<wire::WantedChunks> chunks;
        bool is_full() const;
    };

    void add_offer(const Link& from, Announced offer, Instant now);
    bool is_behind(const Link& link) const;
    void tell_streams(Link& link, Instant now);
    void tell_frames(Link& link, std::size_t round, Instant now);
    bool tell_round(Link& link, std::size_t round, Instant now);
    void schedule_lazy_tells(Instant now);
    void tend_peers(Instant now);
    // Returns whether the batch has come from another neighbour than that of `slot`.
    bool learn_delay(std::size_t slot, const Seq& seq, Instant offered_at, Instant now);
    Duration delay_of(const Peer& peer, const StreamKey& key, Instant now) const;
    bool is_only_sender(const Link& hub, Instant now) const;
    bool may_be_outside(const Link& link) const;
    bool is_coming_otherwise(const Link& link, const StreamKey& key, Instant now) const;
    bool has_asked_enough(const Peer& peer, bool is_history = false) const {
        const bool is_sparing =
            asked_.size() >= kOutstandingMax || is_history || refetch_.is_reader_waiting();
        return peer.outstanding.size() >= (is_sparing ? kOutstandingMin : kOutstandingMax);
    }
    void ask(Link& link, Peer& peer, Instant now);
    // What to do with the announcement afterwards.
    bool ask_range(Link& link, Peer& peer, Announced& announced, Asking& asking, Instant now);
    bool ask_one(Link& link, Peer& peer, const Seq& seq, Instant offered_at, Asking& asking,
                 Instant now);
    static Duration patience_with(const Link& link, Instant now);
    bool add_want(const Link& link, const Seq& seq, Asking& asking);
    void refetch(Instant now);
    void send_want(Link& link, Asking& asking);
    Instant free_at(const Seq& seq, std::size_t slot) const;
    void settle_outstanding(Peer& peer, std::size_t slot, Instant now);
    std::optional<std::uint64_t> next_missing(const StreamKey& key, std::uint64_t from) const;
    void answer_stream(Link& to, const wire::StreamRanges& wanted, Instant now);
    void answer_chunk(Link& to, StoredBatch& batch, std::size_t index, Instant now);

    Core& core_;
    MessageParts parts_;
    const Intake& intake_;
    Spread& spread_;
    Refetch& refetch_;
    AnswerBudget answers_;
    RecordRepair records_;
    PerLink<Peer> peers_;
    Instant peers_due_ = Instant::max();  // no time to do something for a peer is earlier
    std::map<Seq, Asked> asked_;
    std::size_t looked_ = 0;
    Instant tell_at_{};
    Instant refetch_at_{};
    Instant repairing_until_{};  // the last want for something new may be unanswered until then
    Instant congested_until_{};  // a throttled publisher's bursts are seconds apart
};

}  // namespace hearsay::gossip
