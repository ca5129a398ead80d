#pragma once

#include "daemon/gossip/statements/member.h"

namespace hearsay::gossip {

// What we say of ourselves, how often, and what happens when somebody else speaks in our name.
class OwnPresence {
public:
    // Refreshes travel by record repair, one random neighbour every two seconds, so a minute is
    // enough for them to be everywhere; with more members each may speak more rarely.
    static constexpr Duration kRefreshInterval = std::chrono::seconds(90);
    static constexpr Duration kRefreshPerMember = std::chrono::milliseconds(500);
    // Half of the longest lifetime (wire::kLifetimeMsMax) and less: one refresh may be missed.
    static constexpr Duration kRefreshIntervalMax = std::chrono::minutes(25);
    static constexpr int kRefreshesMissed = 4;  // before a member nobody is linked to has lapsed
    // Of the first presence: hosts that start together do not know yet how many they are, and are
    // not to refresh together either. So the first refresh comes within half of this.
    static constexpr Duration kFirstLapse = std::chrono::minutes(50);
    static constexpr Duration kAnswerReturnsAgain = std::chrono::seconds(2);
    // For each member, where that is more: all of them answer, and each answer costs every node a
    // signature check. Else hosts that are overloaded take each other for failed for ever.
    static constexpr Duration kAnswerReturnsPause = std::chrono::milliseconds(70);
    // So many may flood their presence, each a moment after the other: a burst of half a megabyte a
    // second and node (6 copies of 450 bytes every 5 ms). More let it spread by repair.
    static constexpr std::size_t kFloodReturnsMax = 256;
    static constexpr Duration kFloodReturnsPause = std::chrono::milliseconds(5);
    static constexpr Duration kRefuteAgainAfter = std::chrono::milliseconds(200);
    // Who has been linked for so long has heard of its own past.
    static constexpr Duration kPastIsKnownAfter = std::chrono::seconds(10);
    static constexpr Duration kEpochBumpInterval = std::chrono::minutes(1);
    // An accusation may name a state that has not come here yet, but only a few ahead: the accused
    // must rise above what a liar names, and its versions must not run out.
    static constexpr std::uint64_t kVersionsAheadMax = 8;

    // `members`: the others; the more, the more rarely each speaks.
    OwnPresence(Core& core, const Members& members, Publications& publications, Instant now);

    const Presence& says() const { return presence_; }
    std::uint64_t version() const { return version_; }
    Instant started() const { return started_; }
    bool has_left() const { return has_left_; }

    void set_tags(std::vector<config::Tag> tags, Instant now);
    void set_name(std::string name, Instant now);
    void set_addresses(std::vector<Endpoint> addresses, Instant now);
    // Core::is_auto_leaf has changed. `why` is for the log.
    void tell_mode(std::string why, Instant now);
    void set_clock_skewed(bool is_skewed, Instant now);
    std::uint8_t secrets_mark() const { return secrets_mark_; }
    void set_secrets_mark(std::uint8_t mark, Instant now);
    void leave();
    // We were out of reach for so long that others may have given us up.
    void assert_alive(Instant now) { publish(true, now); }

    void note_linked(Instant now) { first_linked_at_ = first_linked_at_.value_or(now); }
    // A member that had failed is back without having restarted: nodes were apart, and over there
    // others are taken for failed. Each says that it lives.
    void answer_return(Instant now);
    // Somebody says that we are silent.
    void refute(const Suspect& suspect, Instant now);
    // A record that our own key has signed, which somebody else still holds.
    // `is_goodbye`: it was the last of its author.
    void handle_own_record(std::uint64_t epoch, std::uint64_t version, Instant now,
                           bool is_goodbye = false);
    // The same where the record itself has come, and says where its author is.
    void watch_for_clone(const Record& record, const std::vector<Endpoint>& addresses, Instant now);
    // A node there answers with our key.
    void note_clone(const Endpoint& at, std::uint64_t epoch);

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;
    Duration refresh_interval() const;

private:
    void publish(bool is_news, Instant now);
    void tell_updated(std::string text);
    bool put_off_refresh(Instant now);
    void rise_above(std::uint64_t epoch, Instant now, bool is_goodbye);
    void tell_of_clone(std::string text, const Endpoint& at = {});

    Core& core_;
    const Members& members_;
    Publications& publications_;
    Presence presence_;
    std::uint64_t version_ = 0;
    Instant refresh_at_;
    std::optional<Instant> put_off_until_;  // at most, if more members are known when it is due
    bool is_refresh_news_ = true;           // the first presence is
    std::optional<Instant> answered_return_at_;
    std::optional<Instant> first_linked_at_;
    Instant started_;
    std::optional<Instant> epoch_bumped_at_;
    Instant clone_told_until_;
    Instant refute_again_at_;
    std::uint8_t secrets_mark_ = 0;
    bool has_left_ = false;
};

}  // namespace hearsay::gossip
