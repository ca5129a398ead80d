#pragma once

#include <set>
#include <string>
#include <vector>

#include "client/run/promise.h"
#include "client/run/record.h"
#include "client/run/rollout.h"

struct hearsay_client;

namespace hearsay::client {

// Takes each promised host from "asked" to exactly one end (REMOTE-EXECUTION.md, "States").
// A host is first looked at, and told to start only when it has said that it would: so one that is
// named as off, silent or refusing has not run the command. Every question may be put again, which
// is all that restarts take. It has a connection of its own. Throws Error.
class RunCourse {
public:
    RunCourse(const hearsay_client& owner, runs::Plan plan);

    // One of these two comes first.
    void begin();
    void look_up(const std::string& id);
    void stop();
    // False: nothing has changed in that time.
    bool next(hearsay_run_host& out, int wait_ms);

    const std::string& id() const { return plan_.order.id; }
    const std::vector<std::string>& warnings() const { return warnings_; }
    // Of the host that next() gave last, as JSON.
    const std::string& details() const { return details_; }

private:
    using Clock = runs::Clock;
    using Host = runs::Host;
    using Step = runs::Step;

    void adopt(runs::Promise promise);
    const runs::QueuedOrder& queue_order(const std::vector<std::string>& to, Secrecy secrecy);
    void queue_for_all();
    void look_at_all();
    void queue_for_offline_hosts();
    void cancel_order();
    void cancel(Host& host);
    void warn(const std::string& text);

    bool take_one(const std::optional<Clock::time_point>& deadline);
    void take_turn();
    void let_start();
    void release_parked(bool is_halted);
    void write_to_daemon(bool waits_for_disk);
    void write_record(bool waits_for_disk);

    void ask_due_hosts();
    std::optional<RunStep> step_to_ask(const Host& host) const;
    RunOrder order_for(RunStep step, const std::vector<std::string>& ids) const;
    void ask(RunStep step, const std::vector<std::string>& ids);

    void take(const hearsay_item& item);
    void hear(Host& host, RunReport report);
    void hear_new(Host& host, const RunReport& report);
    void hear_of_command(Host& host, RunReport report);
    void judge_earlier(Host& host, RunReport report);
    void pass_output(Host& host, RunReport& report);
    void miss(Host& host, const std::string& how, const std::string& text);
    void recover(Host& host, const RunReport* answer);
    bool is_missing_for(Host& host, runs::Span time);

    void give_up(Host& host, RunReport seen);
    void set(Host& host, Step step, RunReport report);
    bool has_step(Step step) const;
    bool is_over() const;

    Client client_;
    runs::Plan plan_;
    runs::Roster roster_{client_};
    runs::RecordWriter record_{client_};
    runs::Promise promise_;
    runs::Hosts& hosts_ = promise_.hosts;
    std::optional<runs::Rollout> rollout_;
    std::string goes_last_;  // a key

    bool only_looks_ = false;
    bool is_surveying_ = false;  // nobody may start yet
    bool is_stopped_ = false;
    bool has_asked_ = false;           // the daemon has taken a question
    std::optional<Error> disk_error_;  // is thrown when the run is over
    std::set<std::string> changed_;    // keys
    Clock::time_point daemon_lost_at_;
    Clock::time_point next_turn_;
    runs::Span turn_{0};
    std::vector<std::string> warnings_;
    std::string details_ = "{}";
};

}  // namespace hearsay::client
