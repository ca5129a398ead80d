#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "addons/handlers/access_view.h"
#include "addons/handlers/clock.h"
#include "addons/handlers/journal.h"
#include "addons/handlers/rule.h"
#include "addons/handlers/run/awaited_files.h"
#include "addons/handlers/run/kept_reports.h"
#include "addons/handlers/run/live_output.h"
#include "addons/handlers/run/refusal_log.h"
#include "addons/handlers/run/reports.h"
#include "addons/handlers/run/script_file.h"
#include "addons/handlers/run/system_state.h"
#include "api/run.h"

namespace hearsay::handlers {

// What `hearsay run` asks of this host (docs/internals/RUN-PROTOCOL.md).
//
// A run begins at most once, however often it is asked for: the journal has it on disk before. Its
// report is shown to who may run commands as the same user; that of a sealed run only to sealed
// questions of the host that started it.
class Orders {
public:
    static constexpr std::size_t kRunningMax = 16;  // a quarter of all commands
    // Its beginning and its end. `dpkg -l` fits, and all reports take 32 MiB at most.
    static constexpr std::size_t kOutputMax = std::size_t{256} << 10;
    // An answer waits so long for the end, which is less than who asks waits for the answer.
    static constexpr std::chrono::seconds kHold{2};

    // `sender_of_queued`: the key of the host that has sent the message with this id, if that is an
    // order that has yet to be dealt with; else empty.
    Orders(client::Client& client, Journal& journal, os::JobPool& pool, SystemState& system,
           const std::string& state, const std::string& run_folder,
           std::function<std::string(const std::string&)> sender_of_queued);

    // Runs that were made under another key are not this host's: they are neither reported nor
    // started again. Such a run may be what has replaced the key.
    void set_identity(const std::string& key);

    // `rule` is the one that allows its host, and `network` has the roles of senders of files.
    void answer(const Event& question, Rule& rule, const platform::NetworkState& network);
    void refuse(const Event& question, const Verdict& verdict);

    // For a message, before either of the next two: takes over the report that this host has
    // published before its state was restored, or a cancellation. False: the daemon does not say.
    bool recall(const Event& message);
    // Whether begin_kept() would start a command.
    bool is_new(const Event& message) const;
    // Why a new one has to wait for files; empty: it need not. If they will not come, it has failed
    // and is new no more. `network` has the roles of its sender.
    std::string await_files(const Event& message, const platform::NetworkState& network);
    // Whether await_files() would only say the same.
    bool is_awaiting_files(const Event& message) const;
    // The rule runs until the report is on its way to the publisher, or has to wait for it.
    // `on_done` follows when the order need not come again.
    void begin_kept(const Event& message, Rule& rule, std::function<void()> on_done);
    // For good, unless it has begun before. True: it has not.
    bool refuse_kept(const Event& message, const Verdict& verdict, std::function<void()> on_done);

    // Whether the host is about to go down, so that what can wait for the next boot should.
    bool holds_queue();
    // The system is shutting down: notes which commands have asked for that.
    void note_shutdown();
    // This program is ending: nothing starts, and what is stopped from now on has this cause.
    void set_ending(const char* cause) { ending_cause_ = cause; }

    void advance();
    // Whether advance() has to be called more often than every kHold.
    bool has_waiting() const { return !held_.empty() || kept_reports_.is_due(); }
    // Somebody is reading the output of a command that has ended, which is only in memory.
    bool has_unread_output() const;
    std::string report_problem() const { return kept_reports_.problem(); }
    bool take_news() { return std::exchange(has_news_, false); }

private:
    struct Running {
        Rule* rule;
        Reports::Entry entry;
        LastRun last;
        bool reboots;
        std::uint64_t schedule_before;
        std::vector<std::string> words;  // as it was started
        bool has_asked_for_shutdown;
        std::unique_ptr<ScriptFile> script;
        std::optional<files::Line> files_lock;
        std::uint64_t size = 0;  // of its output
        bool is_stopped = false;
    };
    struct Live {
        LiveOutput output;
        std::optional<Clock::time_point> ended_at = {};
        bool is_sent = false;  // its last byte, at least once
    };
    struct Held {
        std::string question;
        std::string run;
        std::string user;          // as whom its sender may run commands
        std::string sealed_asker;  // empty: the question is plain
        Clock::time_point until;
        std::optional<api::RunOffsets> offsets;  // if it is for live output
        std::uint64_t read_max;
    };

    Reports::Entry report_of(const std::string& id) const;
    api::RunReport report_of_new(const std::string& id);
    void save(const std::string& id, const Reports::Entry& entry);
    void settle(const std::string& id, const Reports::Entry& entry, std::uint64_t remembered_ms);
    bool may_be_replay(const Event& question) const;
    std::string await_files(const api::RunOrder& order, const Event& event,
                            const platform::NetworkState& network);
    void begin(const api::RunOrder& order, const Event& event, Rule& rule);
    const char* why_not_now(const Event& event);
    os::Job job_for_order(const api::RunOrder& order, const Event& event, Running& running);
    void end(const std::string& id, const os::JobEnd& how);
    const char* cause_of(const Running& run, const os::JobEnd& how);
    void stop(const std::string& id, const Event& question);
    bool answer_held(const Held& held);
    void forget_live_output();
    void reply(const std::string& question, api::RunReport report);
    void log_refusal(const Event& event, const std::string& id, const std::string& why);

    client::Client& client_;
    Journal& journal_;
    os::JobPool& pool_;
    SystemState& system_;
    std::string identity_file_;
    std::string identity_;
    ScriptFile::Folders script_folders_;
    std::function<std::string(const std::string&)> sender_of_queued_;
    Reports reports_;
    KeptReports kept_reports_;
    RefusalLog refusals_;
    std::map<std::string, Running> running_;
    // By run: direct ones, and the first queued one of each sender.
    std::map<std::string, AwaitedFiles> awaited_;
    std::map<std::string, Live> live_;  // of those that run, and of kRunningMax that have ended
    std::vector<Held> held_;            // the daemon gives 64 questions at most
    std::uint64_t state_lost_ms_ = 0;   // Unix time when it was found empty; 0: it was not
    Clock::time_point replays_until_;
    const char* ending_cause_ = nullptr;
    bool has_news_ = false;
};

}  // namespace hearsay::handlers
