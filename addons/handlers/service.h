#pragma once

#include <functional>
#include <set>
#include <string>

#include "addons/handlers/folder.h"
#include "addons/handlers/runner.h"
#include "base/installation.h"
#include "platform/health_report.h"

namespace hearsay::handlers {

struct Places {
    std::string handlers;
    std::string state;
    std::string run;
    std::string socket;       // of the daemon; "": the usual one
    std::string system_root;  // see SystemState
};

// Follows the topics of all handlers under one name, so that nothing is missed while this program
// or the daemon is restarted.
//
// An upgrade does not end it, as a handler may be what upgrades: when its program file has been
// replaced it takes no more jobs. Once those are done it leaves messages to the next one, and ends
// when none runs, to be started anew.
class Service {
public:
    Service(const Places& places, platform::HealthReport& health);

    // Until the program is to be started anew, or is told to end. Running jobs then have
    // `stop_timeout` to finish.
    void run(Duration stop_timeout);

private:
    // False: a signal has come.
    bool serve_until(const std::function<bool()>& is_over);
    void connect();
    void look_around();
    void listen_to_topics();
    void catch_up();
    void read_missed(const std::vector<std::string>& topics, std::uint64_t since_ms);
    void read_queued_orders();
    void read_past(client::Client& past, const std::function<void(const hearsay_item&)>& take);
    void answer_topics(const std::set<std::string>& topics);
    void write_news();
    void wait();

    Places places_;
    platform::HealthReport& health_;
    client::Client client_;
    Folder folder_;  // before the journal is written anew: it asks when that was last used
    Journal journal_;
    SystemState system_;
    Runner runner_;
    std::set<std::string> topics_;    // that the daemon sends
    std::set<std::string> answered_;  // whose questions it sends
    Clock::time_point next_look_{};
    Clock::time_point next_file_look_{};
    Clock::time_point next_news_{};
    bool has_begun_ = false;
    bool is_replaced_ = false;
    std::error_code status_error_;
    std::string told_;  // the last trouble
};

}  // namespace hearsay::handlers
