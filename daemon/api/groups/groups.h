#pragma once

#include "daemon/api/groups/local_group.h"
#include "daemon/api/groups/worker_connection.h"

namespace hearsay::host {

// The queue groups of this host and the connections that work in them. It serves their operations,
// and passes on what the node says. A host that is in no group does nothing here.
class QueueGroups {
public:
    // A new group replaces none, since that would drop its jobs without a report.
    static constexpr std::size_t kCountMax = 64;
    static constexpr std::size_t kPatternsMax = 1024;  // of one group
    static constexpr std::uint64_t kLimitMax = NamedReader::kUnconfirmedMax;
    static constexpr std::size_t kIdsMax = 1024;  // of one request
    // Of the jobs that are lost in one turn, so many are reported one by one, and the rest
    // together.
    static constexpr std::size_t kReportsMax = 16;
    // After its first link a host needs a moment to learn who else is in its groups. After its
    // start it waits for that link, but not for ever.
    static constexpr Duration kLearnTime = std::chrono::milliseconds(500);
    static constexpr Duration kLinkWaitMax = std::chrono::seconds(3);
    // So long after that it may still be fetching older messages (docs/DELIVERY.md).
    static constexpr Duration kCatchUpTime = std::chrono::seconds(5);

    QueueGroups(NodeCommands& node, Feed& feed, MemberNames& names)
        : node_(node),
          feed_(feed),
          names_(names),
          others_known_at_(now().monotonic + kLinkWaitMax) {}

    // A job was lost: the line for `events` and for the workers of that group.
    std::function<void(const std::string& group, std::string_view line)> on_report;
    std::function<void(std::string_view sentence)> warn;

    void subscribe(const ApiRequest& request, Output& client);
    void unsubscribe(const ApiRequest& request, Output& client);
    void confirm(const ApiRequest& request, Output& client);
    void extend(const ApiRequest& request, Output& client);
    void release(const ApiRequest& request, Output& client);
    void leave_group(const ApiRequest& request, Output& client);
    // All groups of the network, or only those that this host belongs to.
    std::vector<api::Group> list(bool only_own);

    // Null: it works in no group.
    const WorkerConnection* worker_of(const Output& client) const;
    // Whether it takes jobs although the ACLs of the network no longer let this host.
    bool is_barred(const Output& client) const;
    // It gets no more jobs. Its requests that are still unread can confirm those that it has.
    void stop_listening(const Output& client);
    void remove(const Output& client);
    // A worker that has unsubscribed and holds no job may become something else.
    void remove_if_drained(const Output& client);

    // Returns true if the message is one between the hosts of a group, which no program gets.
    bool take(const gossip::Delivery& delivery);
    void handle_event(const gossip::Event& event);
    void handle_reload();
    // To be called every few seconds.
    void forget_unused();
    void add_patterns_to(std::set<std::string>& patterns) const;

    bool has_work() const;
    // Not while the node delivers.
    void serve();
    std::optional<Instant> next_deadline() const;
    // The daemon stops. Precondition: the node has not been told yet.
    void leave();

    // For the file: what it holds, a number that rises when that changes, and who waits for it.
    Bytes encode() const;
    // Returns false if it is damaged.
    bool decode(ByteView content);
    std::uint64_t revision() const;
    Confirmations& awaiting_disk() { return awaiting_disk_; }

private:
    Now now() const { return feed_.now(); }
    std::optional<ApiError> refuse_request(const ApiRequest& request, const Output& client) const;
    std::optional<ApiError> join(const ApiRequest& request);
    void enter(WorkerConnection& worker);
    template <typename Act>
    void for_each_job(const ApiRequest& request, Output& client, const Act& act);
    void erase(const std::string& name);
    void follow_rosters();
    bool may_read() const;
    void tell_gap(const std::string& name, LocalGroup& group, JobReader::Gap gap);
    void report_losses(const std::string& name, LocalGroup& group);
    void report(const std::string& group, std::string_view kind, std::vector<JobTable::Lost> jobs);

    NodeCommands& node_;
    Feed& feed_;
    MemberNames& names_;
    std::map<std::string, LocalGroup> groups_;
    std::map<const Output*, WorkerConnection> workers_;
    Confirmations awaiting_disk_;
    std::set<crypto::NodeId> links_;
    Instant others_known_at_;
    std::uint64_t revision_ = 0;
    std::uint64_t left_ = 0;  // groups, since the daemon started
    bool are_rosters_stale_ = true;
    bool is_changed_ = true;
    bool has_left_ = false;
};

}  // namespace hearsay::host
