#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "addons/handlers/clock.h"
#include "addons/handlers/rule.h"
#include "api/run.h"
#include "client/hearsay.hpp"
#include "platform/network_state.h"

namespace hearsay::handlers {

// The files that one queued order waits for: those that its sender offers this host, and those that
// it offered when it queued the order (docs/RUN-PROTOCOL.md, "Queued orders").
class AwaitedFiles {
public:
    enum class State : std::uint8_t {
        arrived,
        coming,
        stalled,  // nobody can say when it comes
        missing,  // it will not come
    };

    // Asks hearsay-files, at most twice a second. `network` has the sender's roles. Throws
    // client::Error.
    void look(client::Client& daemon, const Event& order, const platform::NetworkState& network,
              const std::string& own_key);

    bool is_due() const { return Clock::now() >= next_look_; }
    bool is_waiting() const { return state_ == State::coming || state_ == State::stalled; }
    State state() const { return state_; }
    // Names the file unless it is sealed.
    const std::string& why() const { return why_; }

private:
    bool has_arrived(const std::string& folder, const api::RunFile& file, bool is_offered);

    State state_ = State::coming;
    std::string why_;
    std::set<std::string> arrived_;  // ids
    Clock::time_point next_look_;
    std::optional<Clock::time_point> unheard_since_;
};

}  // namespace hearsay::handlers
