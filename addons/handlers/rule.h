#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "addons/duties/bids.h"
#include "addons/handlers/clock.h"
#include "addons/handlers/loop_watch.h"
#include "client/hearsay.hpp"
#include "config/handlers/handlers.h"
#include "os/process/job_pool.h"
#include "platform/held_jobs.h"

namespace hearsay::handlers {

struct Rule;

// A message or job for one handler, a queued order, or a question, which one of them answers.
struct Event {
    explicit Event(const hearsay_item& item);

    bool is_kept() const { return !is_question && lifetime_ms > 3'600'000; }
    bool is_journalled() const { return !is_question && held_by == nullptr; }
    bool is_cancelled_job() const { return held_by != nullptr && held_by->is_cancelled(id); }
    bool is_recalled_job() const { return held_by != nullptr && held_by->is_recalled(id); }
    // How long from now the journal has to know it. A backlog keeps a message for a week beyond its
    // lifetime, and this host's clock may be days off.
    std::uint64_t remembered_ms() const;
    // The topic on which its sender has published it.
    std::string acl_topic() const;
    // For the log: the host, its key, and the user that it claims.
    std::string sender_text() const;

    std::string id;
    std::string topic;
    std::string publisher;  // its key
    std::string name;       // what that host calls itself
    std::string label;
    std::string user;          // on that host, by its own account: never a ground for permission
    std::string file;          // its name, if this says that a shared file is whole
    std::uint64_t created_ms;  // Unix time, by its publisher's clock
    std::uint64_t lifetime_ms;
    bool is_own;  // this host has published it
    bool is_question;
    bool is_sealed;
    Clock::time_point arrived = Clock::now();
    os::Job job;            // what each command for it is given: `input` is the payload
    unsigned failures = 0;  // of its handler's command, which runs again at `retry_at`
    Clock::time_point retry_at = {};
    bool is_skipped = false;    // by `hearsay handlers --skip`
    bool is_cancelled = false;  // a question, by its asker
    bool is_echo = false;       // see LoopWatch
    bool is_followed = false;   // the daemon sends it again unless it hears that it is finished
    // Of a job, which is for one handler. It has failed unless this says otherwise.
    platform::HeldJobs* held_by = nullptr;
    platform::HeldJobs::Outcome outcome = platform::HeldJobs::Outcome::failed;
    std::string error = "the handler has not run it";
};

// How the last run of a handler went, for people.
struct LastRun {
    std::uint64_t at_ms = 0;  // Unix time; 0: there was none
    double seconds = 0;
    std::string ended;  // "" is well
    std::string topic;
    std::string label;
    std::string id;
    std::string said;  // the last line that it printed
    bool killed_leftovers = false;
};

inline constexpr const char* kLeftoversNote =
    "left background processes, which were killed; start a daemon with `systemctl start` or "
    "`systemd-run`";

// How a command of this handler, or one that it allows, is started.
os::ChildOptions child_for(const config::Handler& handler, const std::vector<std::string>& words);

// One handler as it runs: a message at a time, in the order of their arrival. It stays the
// same while its file is edited.
struct Rule {
    config::Handler handler;
    std::deque<std::shared_ptr<Event>> waiting;
    std::unique_ptr<duties::Bids> bids;  // with `once`
    bool is_running = false;
    bool is_held = false;        // its file is missing: messages wait, and none is begun
    bool is_removed = false;     // it is here until its command has ended
    std::uint64_t since_ms = 0;  // since when its file asks for these messages
    std::uint64_t began_ms = 0;  // as in Listed
    bool has_missed = false;     // it has yet to get the orders that came before that was read
    LoopWatch loop;
    std::size_t orders_running = 0;  // of `hearsay run`, which run side by side
    std::uint64_t runs = 0;
    std::uint64_t failed = 0;
    std::uint64_t dropped = 0;  // messages that were gone before it could run for them
    std::uint64_t cut_off = 0;  // by an end of this program or of the host
    std::optional<Clock::time_point> dropped_at;  // the last time that the daemon had lost some
    std::uint64_t denied = 0;
    std::string last_denial;
    std::string unavailable;    // why permission for the next one cannot be checked; empty: it can
    std::string group_problem;  // why it is not in its group or queue; empty: it is
    LastRun last;
    std::weak_ptr<Event> failing;        // the message that it is retrying
    std::set<std::string> warned_words;  // of `from`, for being ambiguous

    bool is_busy() const { return is_running || orders_running > 0; }
};

// For people: what it means that `loop` has found one.
std::string loop_text(const Rule& rule);

// For people: that the handler is retrying this message, and how to skip it.
std::string retry_text(const Rule& rule, const Event& event);

// Whether the handler is for this topic or file. AccessView decides about the sender.
bool is_for(const config::Handler& handler, const Event& event);

}  // namespace hearsay::handlers
