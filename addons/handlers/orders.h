#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "addons/handlers/clock.h"
#include "addons/handlers/journal.h"
#include "addons/handlers/rule.h"
#include "client/run_protocol.h"

namespace hearsay::handlers {

// What `hearsay run` asks of this host (docs/API.md, "run").
//
// A run begins at most once, however often it is asked for: the journal has it on disk before. Its
// report is a file, of which the last kReportsMax stay; where that cannot be written it stays in
// memory. It is shown to who may run commands as the same user.
class Orders {
public:
    static constexpr std::size_t kRunningMax = 16;  // a quarter of all commands
    static constexpr std::size_t kReportsMax = 128;
    // Its beginning and its end. `dpkg -l` fits, and all reports take 32 MiB at most.
    static constexpr std::size_t kOutputMax = std::size_t{256} << 10;
    // In a report that all hosts keep: 1,000 hosts take a sixteenth of that room.
    static constexpr std::size_t kKeptOutputMax = std::size_t{4} << 10;
    // An answer waits so long for the end, which is less than who asks waits for the answer.
    static constexpr std::chrono::seconds kHold{2};

    Orders(client::Client& client, Journal& journal, os::JobPool& pool, const std::string& state);

    // `rule` is the one that allows its host; null: none does.
    void answer(const Event& question, Rule* rule);
    // Of a message. The rule runs until the report is on its way to the publisher; then `on_told`.
    void begin_kept(const Event& message, Rule& rule, std::function<void()> on_told);
    void advance();
    // Whether advance() has to be called now and then.
    bool has_waiting() const { return !held_.empty() || !untold_.empty(); }
    bool take_news() { return std::exchange(has_news_, false); }

private:
    struct Running {
        Rule* rule;
        client::RunReport report;
        LastRun last;
        std::uint64_t left_out = 0;  // bytes of its output
        bool is_stopped = false;
    };
    struct Held {
        std::string question;
        std::string run;
        Clock::time_point until;
        bool is_queued;  // behind another one that is kept
    };
    struct Untold {
        std::string run;
        std::string asker;
        std::uint32_t lifetime_ms;
        std::function<void()> on_told;
        Clock::time_point try_at = {};
    };

    client::RunReport report_of(const std::string& id) const;
    std::string file_of(std::string id) const;
    void save(const std::string& id, const client::RunReport& report);
    void begin(const client::RunOrder& order, const Event& event, Rule& rule);
    void end(const std::string& id, const os::JobEnd& how);
    void stop(const std::string& id);
    void reply(const std::string& question, const client::RunReport& report);
    bool tell_asker(Untold& untold);

    client::Client& client_;
    Journal& journal_;
    os::JobPool& pool_;
    std::string folder_;
    std::map<std::string, Running> running_;
    std::map<std::string, client::RunReport> unsaved_;
    std::vector<Held> held_;      // the daemon gives 64 questions at most
    std::vector<Untold> untold_;  // one of each rule
    bool has_news_ = false;
};

}  // namespace hearsay::handlers
