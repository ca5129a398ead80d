#pragma once

#include <array>
#include <numeric>

#include "daemon/gossip/statements/membership/accusations.h"
#include "daemon/gossip/statements/membership/own_presence.h"
#include "daemon/gossip/statements/membership/past_records.h"

namespace hearsay::gossip {

// The directory: who is known and who is alive.
//
// Rules:
//   1. Only a member speaks of itself; the newest (epoch, version) wins, whoever brings it.
//   2. Failed: accused and silent (see Accusations), or lapsed: no link and no refresh for long.
//   3. A node that has lost its last link and finds no other for kAloneAfter cannot know who lives:
//      everybody has failed.
//   4. A node that was itself asleep first listens for as long, at most kAloneAfter, then judges.
//      After kLongSleep its links are over and all that it knows is old: their silence accuses
//      nobody, and for kWaking nobody lapses or fails by rule 3. Sweep finds who has died.
//   5. At most limits.members entries. A full table lets go of the left and failed first, then of
//      those never linked: keys are cheap, links to this node are not.
//   6. A presence does not say that its member still lives. So a member that was learnt of within
//      kHearsayTime, that a neighbour reports as failed, and that answers no probe, has failed
//      without an accusation: the others know it already.
//   7. A member that is gone expires kReapAfter after it signed its last record. That age travels
//      with the record (PastRecord), so it expires everywhere at once and nobody fetches it back.
//   8. A record makes a member alive only if it is current: a neighbour vouches for it, or its date
//      is within its lifetime, or it follows one that came within kFollowsWithin. Any other is of
//      the past: it is listed as failed or left, raises no event that programs see, and is not
//      relayed. Expired records are remembered, as a neighbour may list them a little longer.
class Membership {
public:
    static constexpr Duration kAloneAfter = std::chrono::seconds(5);
    // Neighbours say for 75 s that they have given a link up, and then nothing.
    static constexpr Duration kLongSleep = std::chrono::minutes(1);
    // Until a radio has its network and an address again. A guess.
    static constexpr Duration kWaking = std::chrono::seconds(30);
    // Fetching the records of a large network, and some rounds of comparing. A guess.
    static constexpr Duration kHearsayTime = std::chrono::seconds(10);
    static constexpr Duration kReapAfter = std::chrono::hours(24);
    // A living member signs again within this time, so one with a wrong clock is found out.
    static constexpr Duration kFollowsWithin = std::chrono::milliseconds(wire::kLifetimeMsMax);
    // A member that is said to have failed, though it signed this lately, is probed: one neighbour
    // shall not hide a newcomer. A little more than OwnPresence::kRefreshInterval.
    static constexpr Duration kProbedWithin = std::chrono::minutes(2);
    // Ages of records whose signature is being checked: as many as VerifyDesk takes, and for
    // longer.
    static constexpr std::size_t kAgesMax = 4096;
    static constexpr Duration kAgeKeptFor = std::chrono::seconds(10);
    static constexpr std::size_t kExpiredMax = 16'384;  // 3 MB
    // All members are looked at for those that have lapsed or been gone for long, so often at most.
    static constexpr Duration kSweepPause = std::chrono::seconds(1);

    Membership(Core& core, Records& records, Instant now);

    // What we say of ourselves.
    OwnPresence& own() { return own_; }
    const OwnPresence& own() const { return own_; }

    enum class Standing { news, known, stale };
    // An accusation of somebody whom everybody doubts: its signature is not worth a check.
    bool is_ignored(const wire::BatchHeader& header, Instant now) const;
    // Of a record that claims to be `header`, before its signature is looked at.
    Standing standing_of(const wire::BatchHeader& header) const;
    // A verified record. False when its body is none.
    // `is_admitted`: a host that waits for admission, or is banned, accuses nobody.
    bool accept(const Record& record, Now now, bool is_admitted = true);

    // Rules 7 and 8. Before its signature is checked; false: it is of no use.
    bool expect(const PastRecord& past, Instant now);
    // Whether this record, or a newer one, has expired here.
    bool has_expired(const wire::RecordVersion& record) const;
    // Of a verified record: its age if it is of the past, and then is for accept_past().
    // `is_vouched_for`: its publisher is a neighbour, or the sender passes on only current ones.
    std::optional<Duration> age_if_past(const Record& record, bool is_vouched_for, Now now) const;
    // False when its body is none.
    bool accept_past(const Record& record, Duration age, Now now);
    // It lives, and this node has not just slept through the lifetime of its presence.
    static bool vouches_for(const Member& member, Instant now);

    // Of a record, before it is accepted: nobody needs to hear of it from us.
    bool is_superfluous(const Record& record) const;

    // `slot`: of the link.
    void handle_link_up(const crypto::NodeId& id, std::size_t slot, const Endpoint& at,
                        Instant now);
    void handle_link_down(const crypto::NodeId& id, std::size_t slot, bool is_silent, Instant now);
    void note_heard(std::size_t slot, Instant now);
    // False: it is alive, or not known.
    bool forget(const crypto::NodeId& id);
    // Silent where it should have answered: says so to everybody.
    void accuse(const crypto::NodeId& id, Instant now, Silence silence = Silence::probe);
    // The member has answered a probe with its key.
    void note_proof(const crypto::NodeId& id, Instant now);
    // A neighbour lists that state of a member as failed.
    void handle_failure_report(const Suspect& report, Instant now);
    // For Sweep: see Accusations, rule 3.
    const Member* take_recheck(Instant now) { return accusations_.take_recheck(now); }
    std::optional<Instant> next_recheck() const { return accusations_.next_recheck(); }
    // How a presence that was accepted came here.
    void note_presence(const crypto::NodeId& id, std::uint8_t hops, Instant now);

    // Members whose addresses are new to us.
    std::vector<crypto::NodeId> take_news() { return std::exchange(news_, {}); }
    // Members that have failed, left or restarted since the last call.
    std::size_t take_departures() { return std::exchange(departures_, 0); }
    // Presences since the last call by which a member has joined or refuted an accusation.
    std::size_t take_signs_of_life() { return std::exchange(signs_of_life_, 0); }
    // Members that have expired, but for the forgotten.
    std::vector<Whereabouts> take_reaped() { return std::exchange(reaped_, {}); }
    Publications take_publications() { return std::exchange(publications_, {}); }

    // This node was not running for so long: what others said meanwhile is still to be heard, and
    // they may have given it up.
    void note_slept(Duration length, Instant now);
    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

    const Member* find(const crypto::NodeId& id) const;
    const Members& all() const { return members_; }
    // Up to `count` members that `fits` (const Member&), drawn at random: without looking at all of
    // them where many fit.
    template <typename Fits>
    std::vector<const Member*> draw(std::size_t count, const Fits& fits) const;
    std::size_t alive_count() const { return alive_others_ + 1; }
    std::size_t failed_count() const { return failed_count_; }
    // It has failed everybody by rule 3, and the living have not had the time to answer.
    bool is_unsure(Instant now) const { return now < unsure_until_; }
    // Of the members that are alive or suspect, this node included.
    const MemberSums& living() const { return living_; }
    // Everybody worth dialling after a restart.
    std::vector<Whereabouts> remembered() const;
    void check_invariants() const;

private:
    bool accept_presence(const Record& record, Now now);
    bool accept_suspect(const Record& record, Now now, bool is_admitted);
    bool accept_leave(const Record& record, Now now);
    static void take_goodbye(Member& member, const Record& leave);
    void take_presence(Member& member, const Record& record, Presence presence);
    void note_signed(Member& member, const Record& record, Now now);
    bool follows_another(const crypto::NodeId& id, Instant now) const;
    bool is_slept_through(Instant now) const { return now < awake_at_ && now < judge_at_; }
    static void clear_doubt(Member& member);
    // Null: there is no room. `first_state`: of a new one.
    Member* get(const crypto::NodeId& id, Instant now,
                MemberState first_state = MemberState::alive);
    void reap(Member& member, Instant now);
    bool is_full() const { return members_.size() + 1 >= core_.config.limits.members; }
    bool make_room(Instant now);
    void forget(Member& member);
    void set_state(Member& member, MemberState state, Instant now);
    static Instant lapse_of(const Member& member);
    void fail(Member& member, const crypto::NodeId& accuser, std::string why, Instant now);
    void sweep(Instant now);
    void fail_everybody(Instant now);

    Core& core_;
    Records& records_;
    Members members_;  // all but ourselves
    Publications publications_;
    OwnPresence own_;
    Accusations accusations_;
    std::array<Member*, kLinksMax> neighbours_{};  // by the slot of their link, once known
    Instant sweep_at_ = Instant::max();            // nobody lapses or is forgotten earlier
    std::size_t alive_others_ = 0;
    MemberSums living_;
    std::size_t departures_ = 0;
    std::size_t signs_of_life_ = 0;
    std::size_t failed_count_ = 0;
    std::size_t linked_count_ = 0;
    std::optional<Instant> alone_at_;  // no link was left, and for how long that is borne
    Instant unsure_until_ = Instant::min();
    Instant judge_at_{};               // nobody fails or is accused earlier
    Instant awake_at_{};               // kWaking after a long sleep
    std::vector<crypto::NodeId> news_;
    std::vector<Whereabouts> reaped_;
    FadingMap<crypto::Signature, Duration> ages_{kAgeKeptFor, kAgesMax};
    struct Expired {
        std::uint64_t epoch = 0;
        std::uint64_t version = 0;
        Instant came_at;
    };
    FadingMap<crypto::NodeId, Expired> expired_{kReapAfter, kExpiredMax};
};

// From a random bucket on, by a step that comes to every one of them before it returns.
template <typename Fits>
std::vector<const Member*> Membership::draw(std::size_t count, const Fits& fits) const {
    std::vector<const Member*> drawn;
    const std::size_t buckets = members_.bucket_count();
    std::size_t step = 1 + core_.random.below(buckets);
    while (std::gcd(step, buckets) != 1) step = 1 + core_.random.below(buckets);
    std::size_t bucket = core_.random.below(buckets);
    for (std::size_t i = 0; i < buckets && drawn.size() < count; ++i) {
        for (auto each = members_.begin(bucket); each != members_.end(bucket); ++each)
            if (fits(each->second)) drawn.push_back(&each->second);
        bucket = (bucket + step) % buckets;
    }
    while (drawn.size() > count) {  // the last bucket had more than were wanted
        std::swap(drawn[core_.random.below(drawn.size())], drawn.back());
        drawn.pop_back();
    }
    return drawn;
}

}  // namespace hearsay::gossip
