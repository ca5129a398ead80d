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

// The main loop. It keeps Runner's handlers as their folder has them, and follows queued runs under
// a name, so that none is missed while this program or the daemon is restarted.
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
    void follow_orders();
    void read_queued_orders();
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
    std::set<std::string> answered_;  // the topics whose questions the daemon sends
    Clock::time_point next_look_{};
    Clock::time_point next_file_look_{};
    Clock::time_point next_news_{};
    bool has_begun_ = false;
    bool follows_orders_ = false;
    bool is_replaced_ = false;
    std::error_code status_error_;
    std::string told_;  // the last trouble
};

}  // namespace hearsay::handlers
