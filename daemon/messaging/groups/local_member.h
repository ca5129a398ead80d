#pragma once

#include "daemon/messaging/groups/group.h"
#include "daemon/messaging/groups/roster.h"

namespace hearsay::host {

// Returns whether the host is a member or on the roll, from both of which `hearsay forget` takes
// it.
bool knows_host(const NodePort& node, const Rosters& rosters, const crypto::NodeId& host);

// This host as a member of a group or queue: it connects a Group with the other members, wherever
// the jobs come from.
class LocalMember {
public:
    // A host that seems to be the only one waits so long for the value of another that has joined
    // at the same moment, or both would coordinate.
    static constexpr Duration kSettleTime = std::chrono::milliseconds(250);
    // Other hosts take only 50 values a second of one host.
    static constexpr Duration kAnnouncePause = std::chrono::milliseconds(100);
    // An update that is lost for longer is replaced by a snapshot.
    static constexpr Duration kUpdateLifetime = std::chrono::seconds(10);
    // So long the value of a host outlasts it, and so long do the jobs live that are not durable.
    static constexpr Duration kFarewellLifetime = std::chrono::hours(1);
    // A value is signed again every 25 minutes, so it may end that much earlier than the farewell.
    static constexpr Duration kValueOutlastsMin = std::chrono::minutes(30);
    // Of updates that have overtaken their host's value. Beyond either, the oldest is dropped.
    static constexpr std::size_t kEarlyMax = 1024;
    static constexpr std::size_t kEarlyBytesMax = std::size_t{1} << 20;
    // So long jobs wait for the value that belongs to a farewell. That happens once, as a host that
    // was never in the group could send any number of them.
    static constexpr Duration kFarewellPatience = std::chrono::seconds(10);

    // `left`: see api::GroupRecord.
    LocalMember(NodePort& node, GroupName name, JobBudget& budget, std::uint64_t left);

    const GroupName& name() const { return name_; }
    // These two are for its value.
    std::uint64_t epoch() const { return epoch_; }
    std::uint64_t left() const { return left_; }

    // Returns whether this host's own value is in the roster.
    bool follow(const Rosters& rosters, Others others, Now now);
    const std::vector<GroupMember>& members() const { return members_; }
    // Fills in how many jobs each of them holds.
    void count_held(std::vector<api::GroupHost>& hosts) const;
    // It takes part once it knows the others. The owner calls activate() when that is due.
    std::optional<Instant> active_at() const { return has_left_ ? std::nullopt : active_at_; }
    void activate(Now now);

    // It counts only once its publisher is known to be in the group, or to have just left it.
    void handle_update(const gossip::Delivery& update, Now now);
    void handle_event(const gossip::Event& event, Now now);
    // Until when a farewell that does not count yet is waited for. It says which jobs are done.
    std::optional<Instant> awaits_farewell(Instant now) const;

    // `is_stopping`: the daemon ends. Otherwise it may join again, and read its own farewell.
    void leave(bool is_stopping, Now now);
    bool has_left() const { return has_left_; }

    Group& group() { return group_; }
    const Group& group() const { return group_; }

private:
    struct EarlyUpdate {
        crypto::NodeId publisher;
        Bytes bytes;
        bool is_farewell = false;
    };

    void handle_value_of(const crypto::NodeId& host, Now now);
    bool send(const std::vector<crypto::NodeId>& to, ByteView update);

    NodePort& node_;
    GroupName name_;
    std::string key_ = name_.key();
    std::uint64_t left_;
    Group group_;

    MemberId self_ = 0;
    std::uint64_t epoch_ = 0;
    std::vector<GroupMember> members_;
    std::deque<EarlyUpdate> early_;
    std::size_t early_bytes_ = 0;
    std::optional<Instant> patient_until_;
    std::optional<Instant> listed_since_;  // its own value stands
    std::optional<Instant> active_at_;     // until it takes part
    bool is_active_ = false;
    bool is_stopping_ = false;
    bool has_left_ = false;
};

}  // namespace hearsay::host
