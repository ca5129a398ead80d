#pragma once

#include <poll.h>

#include <list>
#include <map>
#include <memory>
#include <vector>

#include "addons/handlers/authorizer.h"
#include "addons/handlers/clock.h"
#include "addons/handlers/folder.h"
#include "addons/handlers/group_workers.h"
#include "addons/handlers/journal.h"
#include "addons/handlers/output.h"
#include "addons/handlers/responders.h"
#include "addons/handlers/rule.h"
#include "addons/handlers/run/orders.h"
#include "addons/handlers/run/refusal_log.h"
#include "addons/handlers/run/system_state.h"
#include "addons/handlers/subscriptions.h"
#include "addons/handlers/undecided.h"
#include "client/hearsay.hpp"
#include "os/process/job_pool.h"

namespace hearsay::handlers {

// Runs each handler for its messages, one at a time. They come from Subscriptions, which bounds how
// many wait here. A kept message runs only if it still stands when its turn comes.
//
// A command that fails runs again for that message after a growing pause, and later messages wait.
//
// A question is for the first handler that answers its topic and its host. It waits in the same
// queue, once Responders has taken it from the daemon, and no longer than the one who asked.
//
// Permission is checked twice: with a cached view when an event enters a queue, and with a fresh
// one just before its command starts. What fails either check goes to Undecided, from where a fresh
// view denies it for good or lets it back in.
class Runner {
public:
    static constexpr std::size_t kJobsMax = 64;  // at once

    // For a command to exit by itself when the system shuts down, as `reboot` is about to.
    static constexpr std::chrono::seconds kShutdownGrace{2};

    Runner(client::Client& client, Journal& journal, SystemState& system, const std::string& state,
           const std::string& run_folder, const std::string& socket);

    // What waits for a handler that was edited gets the new command, behind the one that runs. What
    // waits for one that is there no more does not run.
    void set_handlers(const std::vector<Listed>& handlers);
    // Tells the daemon now which questions they answer; advance() does that too.
    void answer_questions(bool may_take) { responders_.advance(rules_, may_take); }
    // A question or a queued order for the [[run]] tables. `is_followed`: it has to be confirmed.
    void take_order(const hearsay_item& item, bool is_followed);
    // Those that have landed and whose notice was lost.
    void take_missed_files(const std::string& handlers_folder);
    // The [[run]] tables have had the orders that were queued before them.
    void end_missed();
    // Whether an end of this program would lose one of those orders or files.
    bool owes_missed() const;
    // Takes leave of commands that have ended, and starts others. Without `may_start` it drains: it
    // starts only the questions that it has. Throws os::JobPool::Terminated when this program is
    // told to end.
    void advance(bool may_start);
    // Its workers leave. The jobs that run go on, and so do all other handlers.
    void take_no_more_jobs() { takes_jobs_ = false; }
    bool has_running_jobs() const { return !running_jobs_.empty(); }
    // Makes the next two calls stop all commands at once.
    void hurry() { is_hurried_ = true; }
    // At the end: drains, ends all commands but those of jobs, and reports the runs among them as
    // far as the daemon is there.
    void shut_down();
    // The last call. Running jobs may finish until then, or until another signal comes.
    void finish_jobs(Clock::time_point until, const std::function<void()>& meanwhile);

    void add_descriptors(std::vector<pollfd>& descriptors) const;
    int wait_ms() const;
    bool is_running() const {
        return !pool_.is_idle() || orders_.has_unread_output() || responders_.is_draining();
    }
    const std::list<Rule>& rules() const { return rules_; }
    const Undecided& undecided() const { return undecided_; }
    const std::string& distrust() const { return authorizer_.distrust(); }
    std::string report_problem() const { return orders_.report_problem(); }
    // Whether something has changed since it was last taken.
    bool has_news() const { return has_news_; }
    bool take_news() { return std::exchange(has_news_, false); }

private:
    struct Run {
        Run(Rule& its_rule, std::shared_ptr<Event> its_event)
            : rule(its_rule),
              event(std::move(its_event)),
              name(rule.handler.name),
              output(name, event->is_question, event->is_sealed) {}

        Rule& rule;
        std::shared_ptr<Event> event;
        std::string name;  // in the journal: an edit may give the rule another
        Output output;
        Clock::time_point began = Clock::now();
        std::uint64_t began_ms = unix_ms();
        std::uint64_t schedule_before = 0;  // see SystemState
        bool is_answered = false;
    };

    void update(Rule& rule, const Listed& listed);
    void weed(Rule& rule);
    void warn_of_ambiguous_words();
    void take(const hearsay_item& item, Rule& rule);
    void admit(const std::shared_ptr<Event>& event, Rule* rule);
    void hand_out(const std::shared_ptr<Event>& question);
    void offer(Undecided::Entry entry);
    void decide_undecided();
    void decide(Undecided::Entry entry, const AccessView& view);
    void allow(const Undecided::Entry& entry, Rule& rule);
    bool deny(const Undecided::Entry& entry, const Choice& choice);
    void give_up(const Undecided::Entry& entry);
    bool is_next_allowed(Rule& rule, const AccessView& view);
    void judge_anew(Rule& rule, const std::string& publisher);
    void set_unavailable(Rule& rule, const std::string& why);
    void answer(Run& run, const std::string& failure, client::StatusCode status);
    void answer(const Event& event, const std::string& text, client::StatusCode status);
    bool is_ready_to_run(Rule& rule, Event& event);
    static void wait_in(Rule& rule, const std::shared_ptr<Event>& event);
    // Null: nothing waits.
    static std::shared_ptr<Event> take_next(Rule& rule);
    bool drop_stale(Rule& rule);
    void hand_back_recalled(Rule& rule);
    void advance_bids(Rule& rule, bool may_start);
    bool is_next_ours(Rule& rule);
    bool choose_order(Rule& rule);
    void try_start(Rule& rule);
    bool waits_for_boot(const Rule& rule, const Event& event);
    void start_questions();
    void cancel(Event& question);
    void advance_workers(bool may_take);
    void drain();
    // Of the commands that are not for jobs.
    std::vector<std::string> other_commands() const;
    void wait_for_pool();
    void retry_in(std::chrono::milliseconds pause);
    void start(Rule& rule);
    void end(Run& run, const os::JobEnd& how);
    void plan_retry(Rule& rule, const std::shared_ptr<Event>& event);
    void look_for_skips();
    bool is_pausing(Rule& rule);
    // `rule` is null for an order.
    void finish(Event& event, const Rule* rule);

    client::Client& client_;
    Journal& journal_;
    SystemState& system_;
    Authorizer authorizer_;
    std::list<Rule> rules_;
    // The unfinished messages of each handler, by id, since one may come again on a new connection.
    // Orders have no handler here, as they may move between the [[run]] tables.
    std::map<std::pair<const Rule*, std::string>, std::shared_ptr<Event>> open_;
    std::string run_folder_;
    Subscriptions subscriptions_;
    GroupWorkers workers_;
    std::map<std::string, std::shared_ptr<Event>> running_jobs_;  // by their `about` in the pool
    Responders responders_;
    Undecided undecided_;
    RefusalLog denials_;
    std::string shown_distrust_;
    Clock::time_point next_word_check_{};
    std::optional<std::chrono::milliseconds> next_start_;  // until a pause is over
    os::JobPool pool_;
    Orders orders_;
    bool has_news_ = true;
    bool takes_jobs_ = true;
    bool is_ending_ = false;
    bool is_hurried_ = false;  // by a second signal, or the stop timeout
};

}  // namespace hearsay::handlers
