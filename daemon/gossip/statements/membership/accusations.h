#pragma once

#include <deque>
#include <set>
#include <unordered_map>

#include "daemon/gossip/core/core.h"
#include "daemon/gossip/statements/member.h"

namespace hearsay::gossip {

// Who accuses more members than a correct one can is not believed for a while.
//
// Relays take only so many records of one publisher a second. Of more, each drops others, and so an
// accusation that some nodes have may never come to the accused, who then cannot answer it: two
// false accusers among 100 nodes could have half of the honest members called failed somewhere.
//
// A correct member leaves kPause between its accusations. Here each counts for that time, and what
// its publisher is ahead of the clock by is its level in a leaky bucket (GCRA, ITU-T I.371).
class Accusers {
public:
    // Two accusers are enough. When many have gone at once each is accused little more often than
    // that with this pause, without it by all its neighbours.
    static constexpr Duration kPause = std::chrono::milliseconds(100);
    // Who gets a link is told at once what was said in the last 10 s.
    static constexpr Duration kAheadMax = std::chrono::seconds(12);
    static constexpr Duration kDoubtedFor = std::chrono::minutes(10);
    // Who has been doubted for so long, and will be for as long yet, is not passed on or answered
    // either: by then everybody doubts it, and before it ends all pass it on again. So an
    // accusation that anybody believes has a way to the accused.
    static constexpr Duration kDoubtSpreads = std::chrono::seconds(6);

    explicit Accusers(const crypto::ShortHashKey& hash_key) : busy_until_(16, {hash_key}) {}

    // A verified accusation by a member. True when its publisher is doubted from now on.
    bool note(const crypto::NodeId& accuser, Instant now);
    bool is_believed(const crypto::NodeId& accuser, Instant now) const;
    bool is_ignored(const crypto::NodeId& accuser, Instant now) const;
    // Who has accused lately: at most twice as many as at any one time.
    std::size_t size() const { return busy_until_.size(); }

private:
    std::unordered_map<crypto::NodeId, Instant, KeyedHash> busy_until_;  // the past says nothing
    std::size_t clear_at_ = 64;  // entries: then those of the past go
};

// Who accuses whom of silence, and when that counts. Suspicion and refutation follow SWIM (Das,
// Gupta, Motivala 2002), with a member's own link to the accused as the question and Lifeguard's
// lesson (Dadgar, Phillips, Currey 2018) that an accuser must first be sure that it was not itself
// asleep; the engine sees to that.
//
// Rules:
//   1. An accusation names the (epoch, version) it is about; a newer presence refutes it, and its
//      accusers are not believed about that member for kNotBelievedFor. A refresh may spread more
//      slowly than the news that its publisher has died since: such a presence refutes nothing.
//      Who is no member here, or accuses more than a correct one can, is not believed at all.
//   2. Failed: two accusers and 500 ms unrefuted, one accuser and 3 s. Where three live, one
//      accuser and 500 ms: the third can carry the answer, but there may be nobody to confirm.
//      Where two live, at once. The time for our own accusation begins when it is published.
//   3. An accusation that is set aside may still be true, and nobody repeats it. So the member is
//      rechecked: Sweep probes it, and we accuse it ourselves if it is silent. A newer presence or
//      a datagram on a link cancels that. A recheck is due
//      - kRecheckAfter after the accusation of a refuted accuser: a live member refutes that too;
//      - when we may accuse again, if we had to hold ours back for kAccuseAgainAfter;
//      - when a presence has refuted ours, since it may have been signed before the member died.
//        Only once, as the member may just be unreachable from here.
//      - when a neighbour reports it as failed (FailureReports).
//   4. A member behind NAT or a firewall never answers a probe, and has to refute instead. So an
//      unanswered probe is a ground for one accusation in kNotBelievedFor, unless the member has
//      answered another since.
class Accusations {
public:
    static constexpr Duration kConfirmedAfter = std::chrono::milliseconds(500);
    static constexpr Duration kUnconfirmedAfter = std::chrono::seconds(3);
    static constexpr Duration kAccuseAgainAfter = std::chrono::seconds(10);
    static constexpr Duration kNotBelievedFor = std::chrono::minutes(1);
    // Up to three times as long, at random: the first to accuse spares most others the need.
    static constexpr Duration kRecheckAfter = std::chrono::milliseconds(500);
    static constexpr std::size_t kAccusersMax = 4;
    // With more than so many suspects at once one accuser of each has to do, and further ones are
    // not passed on: a mass failure costs every node less than half the traffic and memory, and
    // 2.5 s more until the last has failed.
    static constexpr std::size_t kManySuspects = 100;

    Accusations(Core& core, Members& members, Publications& publications);

    // A verified accusation by a member. False: it is not believed, whomever it accuses.
    bool is_credible(const crypto::NodeId& accuser, Instant now);
    // `alive`, here and below: how many members live, ourselves included.
    void accept(Member& member, const Suspect& suspect, const crypto::NodeId& accuser,
                std::size_t alive, Instant now);
    // It is not even passed on.
    bool is_ignored(const crypto::NodeId& accuser, Instant now) const {
        return accusers_.is_ignored(accuser, now);
    }
    // Of an accusation, before it is accepted: nobody needs to hear of it from us. So it is with
    // more than kManySuspects when we have passed on that somebody else accuses the same member.
    bool is_superfluous(const Member& member, const Suspect& suspect) const;
    // Silent where it should have answered: says so to everybody.
    void accuse(Member& member, Silence silence, std::size_t alive, Instant now);
    // Those that waited while we heard the member ourselves.
    void act_on(Member& member, std::size_t alive, Instant now);

    static bool does_refute(const Member& member, const Record& presence);
    // Forgives, and remembers who was refuted.
    void accept_refutation(Member& member, Instant now);
    void forgive(Member& member);
    void drop(Member& member);
    // Before the member is forgotten.
    void forget(Member& member) { drop(member); }

    // Not before `from`. Of two that are planned the earlier stays.
    void plan_recheck(Member& member, Instant from);
    // The next member whose recheck is due, or null.
    const Member* take_recheck(Instant now);
    std::optional<Instant> next_recheck() const;

    // The next member whose time to answer is over, or null.
    Member* next_failed(std::size_t alive, Instant now);
    // Signs what we accuse others of, in turn.
    void publish(Instant now);
    std::optional<Instant> next_deadline() const;
    void check_invariants() const;

private:
    static Suspicion& against(Member& member);
    static void note_accused_version(Member& member, const Suspect& suspect);
    void add(Member& member, const crypto::NodeId& accuser, Instant now);
    bool retract_doubted(Member& member, std::size_t alive, Instant now);
    bool is_accused_by_us(const Member& member) const;
    bool is_heard(const Member& member, Instant now) const;
    void set_fail_at(Member& member, std::optional<Instant> at);
    void cancel_recheck(Member& member);

    Core& core_;
    Members& members_;
    Publications& publications_;
    Accusers accusers_;
    std::set<std::pair<Instant, crypto::NodeId>> failing_;  // who fails, and when
    std::set<std::pair<Instant, crypto::NodeId>> rechecks_;
    std::deque<crypto::NodeId> accusing_;                   // in turn, Accusers::kPause apart
    Instant accuse_next_at_;
    std::uint64_t count_ = 0;  // numbers what we publish
};

}  // namespace hearsay::gossip
