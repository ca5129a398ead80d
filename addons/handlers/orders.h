#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "addons/handlers/clock.h"
#include "addons/handlers/journal.h"
#include "addons/handlers/refusal_log.h"
#include "addons/handlers/reports.h"
#include "addons/handlers/rule.h"
#include "client/run_protocol.h"

namespace hearsay::handlers {

// What `hearsay run` asks of this host (docs/API.md, "run").
//
// A run begins at most once, however often it is asked for: the journal has it on disk before. Its
// report is shown to who may run commands as the same user; that of a sealed run only to sealed
// questions of the host that started it.
class Orders {
public:
    static constexpr std::size_t kRunningMax = 16;  // a quarter of all commands
    // Its beginning and its end. `dpkg -l` fits, and all reports take 32 MiB at most.
    static constexpr std::size_t kOutputMax = std::size_t{256} << 10;
    // In a report that all hosts keep: 1,000 hosts take a sixteenth of that room.
    static constexpr std::size_t kKeptOutputMax = std::size_t{4} << 10;
    // An answer waits so long for the end, which is less than who asks waits for the answer.
    static constexpr std::chrono::seconds kHold{2};

    // `is_queued`: whether the message with this id is an order that has yet to be dealt with.
    Orders(client::Client& client, Journal& journal, os::JobPool& pool, const std::string& state,
           std::function<bool(const std::string&)> is_queued);

    // Runs that were made under another key are not this host's: they are neither reported nor
    // started again. Such a run may be what has replaced the key.
    void set_identity(const std::string& key);

    // `rule` is the one that allows its host.
    void answer(const Event& question, Rule& rule);
    void refuse(const Event& question, const std::string& why);

    // For a message, before either of the next two: takes over the report that this host has
    // published before its state was restored. False: the daemon does not say.
    bool recall(const Event& message);
    // The rule runs until the report is on its way to the publisher, or has to wait for it.
    // `on_told` follows when it is on its way.
    void begin_kept(const Event& message, Rule& rule, std::function<void()> on_told);
    // For good, unless it has begun before. True: it has not.
    bool refuse_kept(const Event& message, const std::string& why, std::function<void()> on_told);

    void advance();
    // Whether advance() has to be called more often than every kHold.
    bool has_waiting() const;
    bool take_news() { return std::exchange(has_news_, false); }

private:
    struct Running {
        Rule* rule;
        client::RunReport report;
        std::string sealed_to;
        LastRun last;
        std::uint64_t left_out = 0;  // bytes of its output
        bool is_stopped = false;
    };
    struct Held {
        std::string question;
        std::string run;
        std::string user;          // as whom its sender may run commands
        std::string sealed_asker;  // empty: the question is plain
        Clock::time_point until;
        bool is_queued;  // behind another one that is kept
    };
    struct Untold {
        std::string run;
        std::string asker;
        bool is_sealed;
        std::uint32_t lifetime_ms;
        Clock::time_point expires;
        Rule* busy_rule;  // null: none waits for it
        std::function<void()> on_told;
        std::string refusal = {};  // the cause, if it was refused by this process
        Clock::time_point try_at = {};
    };

    Reports::Entry report_of(const std::string& id) const;
    void save(const std::string& id, const Reports::Entry& entry);
    void begin(const client::RunOrder& order, const Event& event, Rule& rule);
    void end(const std::string& id, const os::JobEnd& how);
    void stop(const std::string& id);
    void reply(const std::string& question, const client::RunReport& report);
    void log_refusal(const Event& event, const std::string& id, const std::string& why);
    Untold& tell_later(const Event& message, Rule* busy_rule, std::function<void()> on_told);
    bool tell_asker(Untold& untold);
    void publish_report(const Untold& untold);
    void release_rule(Untold& untold);
    std::optional<std::string> own_published_report(const std::string& id);

    client::Client& client_;
    Journal& journal_;
    os::JobPool& pool_;
    std::string identity_file_;
    std::string identity_;
    std::function<bool(const std::string&)> is_queued_;
    Reports reports_;
    RefusalLog refusals_;
    std::map<std::string, Running> running_;
    std::vector<Held> held_;      // the daemon gives 64 questions at most
    std::vector<Untold> untold_;  // their messages are unconfirmed, which the daemon limits
    bool has_news_ = false;
};

}  // namespace hearsay::handlers
