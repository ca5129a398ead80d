#pragma once

#include <map>

#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/statements/sums.h"

namespace hearsay::gossip {

// One kind of statements, as a Comparison sees it.
class Compared {
public:
    virtual bool is_compared_with(const Link& link) const = 0;
    virtual std::uint64_t digest() const = 0;
    virtual Sums bucket_sums() const = 0;
    virtual Sums part_sums(std::size_t /*bucket*/) const { return {}; }
    // In the frame of this kind. False: the link has no room.
    virtual bool tell_digest(Link& link, bool wants_answer) = 0;
    // What lies in the parts of `bucket` whose bits are set; without parts, in such buckets.
    virtual void send_differing(Link& link, std::size_t bucket, std::uint64_t differing) = 0;

protected:
    ~Compared() = default;
};

// How neighbours come to hold the same statements, whatever is lost on the way.
//
// Each tells a digest of all it holds until both have said the same; then nothing is sent. Who
// hears another digest than its own answers with the sums of 64 buckets; where there are many
// statements it is then sent the sums of 64 parts for each bucket that differs. Who gets the finest
// sums sends what it has where they differ, and the receiver takes what is newer than its own.
// A round that is cut off anywhere leaves digests that differ.
class Comparison {
public:
    // A round is up to four datagrams in a row, which may each be lost. With 30% loss one
    // in four gets through, and all of so many fail once in a hundred times. Who still differs then
    // will for long, as it is not let in or has no room, and the pauses double.
    static constexpr unsigned kQuickRounds = 16;
    // For one neighbour: one lasting difference in each bucket, and room for passing ones.
    static constexpr std::size_t kDifferencesMax = 4 * kSumCount;

    struct Terms {
        wire::Extra buckets{};
        std::optional<wire::Extra> parts;
        std::size_t buckets_together = 0;  // whose parts are told in one round
        Duration tell_again{};
        Duration tell_again_max{};
        Duration answer_pause{};        // short frames have long answers: so often at most
        bool tells_of_nothing = false;  // else silence says that nothing is held
        // The statements change all the time, so the pauses between rounds never grow. Instead,
        // those between the questions about one difference do.
        bool remembers_differences = false;
    };

    Comparison(Core& core, Links& links, Compared& statements, const Terms& terms)
        : core_(core), links_(links), statements_(statements), terms_(terms) {}

    void handle_link_up(const Link& link, Instant now);
    // Of what is held, of what would be taken, or of whom it is compared with. It is told after a
    // pause, when what is new has spread: a digest on its way would differ everywhere.
    void note_change(Instant now);
    void tell_at_once(Instant now) { note_change(now - terms_.tell_again); }
    // This host may now take what it has refused, or an answer has brought something.
    void forget_differences() {
        for (Talk& talk : talks_) talk.differences.clear();
    }
    // The neighbour has said that it holds what is held here.
    bool agrees_with(const Link& link) const {
        return talks_[link.slot()].theirs == statements_.digest();
    }

    // `wants_answer`: nullopt if the frame can't say so. True: not the digest it told before.
    bool handle_digest(Link& from, std::uint64_t theirs, std::optional<bool> wants_answer,
                       Instant now);
    void handle_buckets(Link& from, ByteView bytes, Instant now);
    void handle_parts(Link& from, ByteView bytes);

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const { return tell_at_; }

private:
    struct Difference {
        Instant ask_at{};  // not before
        Duration pause{};
    };
    struct Talk {
        std::optional<std::uint64_t> theirs;  // its digest
        std::optional<std::uint64_t> told;    // ours, when it was last told
        Instant copies_until{};               // the same digest again is a retransmission
        unsigned rounds = 0;                  // since either has changed
        unsigned repeats = 0;                 // of its digest
        Instant tell_at{};
        Instant answer_digest_at{};  // not before
        Instant answer_buckets_at{};
        // By its sum of a bucket less ours, which stays the same while other statements change.
        std::map<std::uint64_t, Difference> differences;
    };

    // The parts of a bucket have been told to a neighbour, whose answer is still due.
    struct Asked {
        std::uint64_t their_sum = 0;
        std::size_t slot = 0;
        Instant until{};
    };

    void tell(Link& link);
    void tell_if_due(Link& link, Instant now);
    bool may_ask_about(std::uint64_t difference, const Link& link, Instant now);
    bool may_answer(Instant& not_before, Instant now) const;

    Core& core_;
    Links& links_;
    Compared& statements_;
    Terms terms_;
    std::array<Talk, kLinksMax> talks_;
    std::array<Asked, kSumCount> asked_;
    std::optional<Instant> tell_at_;
};

}  // namespace hearsay::gossip
