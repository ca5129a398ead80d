#pragma once

#include <deque>

#include "daemon/api/programs/subscriber_connection.h"
#include "daemon/messaging/messaging.h"

namespace hearsay::host {

// The programs of this host, and how each does its work (docs/decisions/services.md#programs).
// Commands, findings and metrics all read this.
//
// It is put together when somebody asks, from the counts that each SocketProgram keeps. All that it
// stores itself is the programs that have ended in trouble, and the callers that have ended.
class ProgramTable {
public:
    // With the longest patterns that would not fit one answer, so the bytes are bounded too.
    static constexpr std::size_t kListedMax = 2000;
    static constexpr std::size_t kCallersListedMax = 500;
    static constexpr std::size_t kListedBytesMax = std::size_t{900} << 10;
    static constexpr std::size_t kTopicsListed = 16;
    static constexpr std::size_t kEndedMax = 32;          // the oldest makes room
    static constexpr std::size_t kEndedCallersMax = 256;  // likewise
    static constexpr Duration kTroubleShownFor = RecentOutcomes::kCountFor;
    static constexpr Duration kEndedCountsFor = RecentOutcomes::kEndedCountFor;
    // The usual lifetime of a message.
    static constexpr Duration kBehindAfter = std::chrono::minutes(1);
    // A program is stuck if work waits behind its tasks, and it has had the same ones for
    // kBehindAfter and for so many times its usual latency. The factor is a guess.
    static constexpr int kStuckLatencies = 4;

    using Visit = std::function<void(SubscriberConnection&)>;

    // `for_each` visits all connections and channels.
    ProgramTable(Messaging& messaging, const ApiClock& now, AuditTrail& audit,
                 std::function<void(const Visit&)> for_each)
        : messaging_(messaging), now_(now), audit_(audit), for_each_(std::move(for_each)) {}

    WorkLedger& ledger() { return ledger_; }
    CallLedger& calls() { return calls_; }
    // Precondition: daemon/messaging has let go of it.
    void note_end(SubscriberConnection& client);
    // To be called every few seconds. It dates what subscribers lose, which costs them no clock.
    void keep_house();

    struct Query {
        std::string_view topic{};  // a pattern; empty: all
        bool only_problems = false;
        const Caller* reader_of_errors = nullptr;  // null: they are left out
    };
    // Fills in `clients`, `omitted` and, unless only problems are wanted, `callers`.
    api::HostClients list(const Query& query);
    // What `status` may show to this caller.
    std::vector<api::Client> problems(const Caller& caller);
    std::vector<api::WorkTotals> totals(const Caller& caller) const;
    std::vector<api::CalledService> called_services(const Caller& caller);

private:
    struct Ended {
        api::Client listed;  // without the counts of `record`
        WorkRecord record;
    };

    // The user, the program's name, the service and the process. Callers that have ended are added
    // up without the last, as a script may start a process for each call.
    using CallerKey = std::tuple<uid_t, std::string, std::string, pid_t>;
    struct EndedCaller {
        pid_t pid = 0;  // the last one
        WorkRecord record;
    };

    void keep_calls(const SocketProgram& program);
    std::vector<api::Client> list_callers(std::string_view topic,
                                          const std::function<std::string(uid_t)>& user_of);
    static void look_at(SubscriberConnection& client, Instant now);
    // Without its counts. nullopt: it has no such role.
    std::optional<api::Client> identify(SubscriberConnection& client, api::ClientKind kind) const;
    struct Backlog {
        std::uint64_t jobs = 0;          // that no worker has
        bool waits_for_running = false;  // for its limit or their keys, whatever room workers have
    };
    // By group and queue. It is filled when it is first needed.
    using Backlogs = std::optional<std::map<GroupName, Backlog>>;
    std::map<GroupName, Backlog> find_backlogs() const;
    // Returns how many requests or jobs wait for the program, if it is stuck, and otherwise 0.
    std::uint64_t count_held_up(const SocketProgram& program, api::ClientKind kind,
                                const OpenWork& open, Backlogs& backlogs) const;

    Messaging& messaging_;
    const ApiClock& now_;
    AuditTrail& audit_;  // knows the names of users
    std::function<void(const Visit&)> for_each_;
    WorkLedger ledger_;
    CallLedger calls_{std::bind_front(&Questions::has_responder, &messaging_.questions())};
    std::deque<Ended> ended_;
    std::map<CallerKey, EndedCaller> ended_callers_;
};

// Leaves what the caller's allow lists cover.
void hide_from(const Caller& caller, api::HostClients& host);

}  // namespace hearsay::host
