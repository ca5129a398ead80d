#pragma once

#include <functional>
#include <list>
#include <map>

#include "daemon/api/answers/operations.h"
#include "daemon/api/answers/pings.h"
#include "daemon/api/programs/client_surveys.h"
#include "daemon/api/programs/drain.h"
#include "daemon/api/programs/group_operations.h"
#include "daemon/api/programs/queue_operations.h"
#include "daemon/api/programs/subscriber_connection.h"
#include "daemon/api/publishing/publishing.h"
#include "daemon/api/values/values.h"
#include "daemon/messaging/messaging.h"

namespace hearsay::host {

class StateTransfer;

// What the connections of the local API share. It hands them what the engine says, and knows no
// more of each than its SubscriberConnection. No sockets: control.h has them.
class ApiHub {
public:
    struct Environment {
        ApiClock now;
        uid_t own_user = 0;
        AccountNames names;
        // Who takes all connections, if somebody does.
        std::function<std::optional<Finding>()> crowd = nullptr;
        AuditTrail::Write audit = nullptr;
        AuditTrail::NameOf user_name = nullptr;
        Publishing::RunAside run_aside = nullptr;
        SetupPlaces places = {};
        // Why the files of the API are not on disk; empty: they are.
        std::function<std::string()> disk_problem = nullptr;
        QueueDisk* queue_disk = nullptr;
        AnswerSpool::Disk spool_disk = {};
        std::uint64_t usable_memory = std::uint64_t{4} << 30;  // of the whole daemon
    };

    struct Client {
        SubscriberConnection* subscriber;
        std::function<void()> check_rights;
    };
    using Place = std::list<Client>::iterator;

    ApiHub(NodeCommands& target, Environment environment);
    ApiHub(const ApiHub&) = delete;
    ApiHub& operator=(const ApiHub&) = delete;

    // Null where there is no state directory.
    StateTransfer* transfer = nullptr;

    // What the engine says. Only queue.
    void handle_delivery(gossip::DeliveryRun run);
    void handle_event(const gossip::Event& event);
    void handle_reload();
    // The daemon has been told to stop. It goes on serving until it has handed over its work.
    void note_stopping();
    // To be called every 10 seconds.
    void sample_rates();
    // To be called every second. It wakes those that have waited for memory.
    void watch_memory();

    // `check_rights` is called when the configuration or the ACLs of the network have changed.
    Place add(SubscriberConnection& subscriber, std::function<void()> check_rights);
    void remove(Place place);
    // Whether it gets the events of the operation `events`.
    void set_events(SubscriberConnection& subscriber, bool is_on, bool with_sync = false);
    std::size_t channels_of(uid_t user) const;
    // Of all its channels, which keep the count.
    std::size_t& patterns_of(uid_t user) { return patterns_[user]; }

    NodeCommands& target() { return target_; }
    const config::Api& config() const { return target_.config().api; }
    LocalAccess& access() { return access_; }
    MemoryBudget& memory() { return memory_; }
    Messaging& messaging() { return messaging_; }
    MessageLines& lines() { return lines_; }
    const AnswerSpool::Disk& spool_disk() const { return environment_.spool_disk; }
    Feed& feed() { return messaging_.feed(); }
    const std::string& backlogs_problem() const { return messaging_.feed().backlogs().problem(); }
    Publishing& publishing() { return publishing_; }
    Questions& questions() { return messaging_.questions(); }
    Values& values() { return values_; }
    QueueGroups& groups() { return messaging_.groups(); }
    DurableQueues& queues() { return messaging_.queues(); }
    WorkerConnections& workers() { return messaging_.workers(); }
    QueueOperations& queue_operations() { return queue_operations_; }
    GroupOperations& group_operations() { return group_operations_; }
    RunRecorder& runs() { return runs_; }
    MemberPings& pings() { return pings_; }
    ProgramTable& programs() { return programs_; }
    ClientSurveys& surveys() { return surveys_; }
    HostDrain& drain() { return drain_; }
    ApiContext context();

    // Questions and answers that have come, values that have changed, and jobs: a turn of their own
    // serves them, as what is asked of the node then could not be asked while it delivers.
    bool has_letters() const {
        return messaging_.has_work() || values_.has_work() || messaging_.workers().has_expelled() ||
               drain_.has_tag_changed();
    }
    void serve_letters();
    std::optional<Instant> next_deadline() const;

private:
    Now now() const { return environment_.now(); }
    void follow_drain();
    std::uint64_t memory_for_programs() const;
    std::optional<Finding> memory_finding();

    NodeCommands& target_;
    Environment environment_;
    LocalAccess access_;
    MemoryBudget memory_{memory_for_programs()};
    MemoryBudget::Share largest_user_;  // when memory was last refused
    Instant pressure_shown_until_{};
    Components components_;
    Messaging messaging_{target_, environment_.now, environment_.queue_disk};
    MemberPings pings_{target_};
    SealedOrders sealed_;
    RunRecorder runs_{target_, environment_.now};
    Values values_{target_, messaging_.names(), environment_.now};
    MessageLines lines_{messaging_.names(), sealed_};
    GroupOperations group_operations_{target_, messaging_, environment_.now};
    QueueOperations queue_operations_{target_, messaging_};
    Publishing publishing_{
        {target_, questions(), queues(), runs_, sealed_, environment_.now, environment_.run_aside}};
    ProgramTable programs_{messaging_, environment_.now, access_.audit(),
                           [this](const auto& visit) {
                               for (const Client& client : clients_) visit(*client.subscriber);
                           }};
    ClientSurveys surveys_{target_, questions(), programs_, environment_.now,
                           std::bind_front(&Publishing::when_accepted, &publishing_)};
    HostDrain drain_{target_, messaging_, environment_.now};
    std::list<Client> clients_;                          // connections, and their channels
    std::map<SubscriberConnection*, bool> with_events_;  // true: also sync_changed
    std::map<uid_t, std::size_t> channels_;              // by user
    std::map<uid_t, std::size_t> patterns_;              // likewise
    RecentTopics topics_;
    ApiRates rates_;
    std::uint64_t lagged_before_ = 0;  // of connections that have gone
    std::uint64_t missed_before_ = 0;  // likewise
    bool have_rules_changed_ = false;
    bool is_stopping_ = false;
    crypto::Uid last_batch_;
    Instant delivered_at_{};
};

}  // namespace hearsay::host
