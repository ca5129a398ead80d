#pragma once

#include "daemon/messaging/durable/readers.h"
#include "daemon/messaging/groups/job_reader.h"
#include "daemon/messaging/groups/roster.h"

namespace hearsay::host {

// A group that this host belongs to: it connects a Group with the store, the values and the
// network. The host stays in the group without workers, so that jobs wait and those that expire are
// reported.
class LocalGroup {
public:
    // A pattern that no worker here uses is kept for so long, and the group ends with its last one.
    static constexpr Duration kKeep = NamedReaders::kKeep;
    // That time is shorter while workers use other patterns, as it was probably replaced.
    static constexpr Duration kKeepBesideOthers = std::chrono::hours(1);
    // A host that seems to be the only one waits so long for the value of another that has joined
    // at the same moment, or both would coordinate.
    static constexpr Duration kSettleTime = std::chrono::milliseconds(250);
    // Other hosts take only 50 values a second of one host.
    static constexpr Duration kAnnouncePause = std::chrono::milliseconds(100);
    static constexpr Duration kAnnounceAgainAfter = std::chrono::seconds(1);
    static constexpr Duration kDropPause = std::chrono::milliseconds(500);
    // An update that is lost for longer is replaced by a snapshot.
    static constexpr Duration kUpdateLifetime = std::chrono::seconds(10);
    // So long the value of a host outlasts it, and so long do the jobs live that are not durable.
    static constexpr Duration kFarewellLifetime = std::chrono::hours(1);
    // A value is signed again every 25 minutes, so it may end that much earlier than the farewell.
    static constexpr Duration kValueOutlastsMin = std::chrono::minutes(30);
    // Of updates that have overtaken their host's value. Beyond either, the oldest is dropped.
    static constexpr std::size_t kEarlyMax = 1024;
    static constexpr std::size_t kEarlyBytesMax = std::size_t{1} << 20;

    // `left`: see api::GroupRecord.
    LocalGroup(NodePort& node, std::string name, WallTime began, std::uint64_t left, Now now);

    // Returns whether any is new here.
    bool add_patterns(const std::vector<std::string>& patterns, Now now);
    // Forgets patterns that have not been among these for too long. Returns whether it has.
    bool keep_patterns(const std::set<std::string>& in_use, WallTime now);
    // Those of this host's own workers.
    const std::vector<std::string>& patterns() const { return patterns_; }

    // Sets the value, if it has changed.
    std::optional<Refusal> announce(Now now);
    // `others_known_at`: by then this host has the values of the others, if there are any.
    void follow(const Rosters& rosters, std::optional<Instant> others_known_at, Now now);
    // It counts only once its publisher is known to be in the group, or to have just left it.
    void handle_update(const gossip::Delivery& update, Now now);
    // That host has set or unset its value for this group, so its early updates count.
    void handle_value_of(const crypto::NodeId& host, Now now);
    // The keeper has decided something, which may allow jobs again that were forbidden.
    void note_decision() { has_new_rules_ = true; }
    // Returns what was missing from the store. `may_read`: it may look for new jobs.
    gossip::Gap serve(bool may_read, Now now);
    bool has_work(bool may_read) const;
    std::optional<Instant> next_deadline() const;
    // `is_stopping`: the daemon ends. Otherwise it may join again, and read its own farewell.
    void leave(bool is_stopping, Now now);
    // Open jobs that no other host of the group could do.
    std::uint64_t count_jobs_of_its_own() const;
    // The jobs whose messages have left the store, once they have been collected for kDropPause.
    std::uint64_t take_dropped(Instant now);

    void save(ByteWriter& writer) const;
    bool restore(ByteReader& reader, Now now);
    // Adds what only a host of the group knows.
    void describe(api::Group& listed, WallTime now) const;

    Group& group() { return group_; }
    const Group& group() const { return group_; }
    JobReader& reader() { return reader_; }
    const JobReader& reader() const { return reader_; }

    gossip::Gap untold_gap;  // waits for a worker

private:
    struct EarlyUpdate {
        crypto::NodeId publisher;
        Bytes bytes;
    };

    void track_patterns(Now now);
    bool send(const std::vector<crypto::NodeId>& to, ByteView update);

    NodePort& node_;
    std::string name_;
    WallTime began_;
    std::uint64_t left_;
    Group group_;
    JobReader reader_{node_, group_.jobs()};
    std::vector<std::string> patterns_;
    std::map<std::string, WallTime> used_at_;  // of each of them
    WallTime made_at_;
    std::set<std::string> announced_patterns_;  // by any host of the group
    // Both together. So the jobs of a host that has gone are still reported.
    std::vector<std::string> tracked_;
    MemberId self_ = 0;
    std::uint64_t epoch_ = 0;
    std::vector<GroupMember> members_;
    std::deque<EarlyUpdate> early_;
    std::size_t early_bytes_ = 0;
    std::string announced_;  // empty: the value has to be set
    Instant announced_at_{};
    std::optional<Instant> announce_at_;
    std::optional<Instant> listed_since_;  // its own value stands
    std::optional<Instant> active_at_;     // until it takes part
    std::optional<Instant> tell_dropped_at_;
    bool is_active_ = false;
    bool is_stopping_ = false;
    bool has_left_ = false;
    bool has_unread_ = false;
    bool has_new_rules_ = false;
};

}  // namespace hearsay::host
