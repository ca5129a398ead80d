#pragma once

#include <map>
#include <optional>
#include <string>

#include "addons/files/local/line.h"
#include "addons/handlers/clock.h"
#include "addons/handlers/rule.h"
#include "addons/handlers/run/needed_file.h"
#include "client/hearsay.hpp"
#include "platform/network_state.h"

namespace hearsay::handlers {

// The files of one order (RUN-PROTOCOL.md, "Files"). It gathers what NeededFile judges by:
// from the daemon, from the records of hearsay-files, which are there while that is stopped too,
// and from the service itself.
class AwaitedFiles {
public:
    using State = FileStatus::State;

    // `network` has the roles of senders. Throws client::Error.
    void look(client::Client& daemon, const Event& event, const api::RunOrder& order,
              const platform::NetworkState& network, const std::string& own_key);

    // Looks are at least half a second apart, and take at most a tenth of the time.
    Clock::time_point next_look() const { return next_look_; }
    bool is_waiting() const { return state() == State::coming || state() == State::stalled; }
    State state() const { return status_.state; }
    // Names the file unless it is sealed.
    const std::string& why() const { return status_.why; }
    // Once stated files have arrived: no other version of them lands while this is open.
    std::optional<files::Line> take_lock() { return std::exchange(lock_, std::nullopt); }

private:
    FileStatus ask_about(const std::string& folder, const api::FileOffer& offer);
    FileStatus lock(const std::string& folder, const std::vector<std::string>& offers);

    FileStatus status_{State::coming, "list of offers"};
    Clock::time_point next_look_;
    std::map<std::string, Clock::time_point> unheard_since_;  // by the id of an offer that stands
    std::optional<files::Line> lock_;
};

}  // namespace hearsay::handlers
