#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "addons/handlers/access_view.h"
#include "addons/handlers/clock.h"
#include "client/hearsay.hpp"
#include "client/reconnect.h"

namespace hearsay::handlers {

// Asks the daemon who may do what. It has a connection of its own that never reconnects unnoticed,
// so every daemon is told to pin the network before any of its answers is used.
//
// A view is valid until the next call of the function that returned it. Only a fresh one may start
// a command or deny an event.
class Authorizer {
public:
    // How old a view may be that lets an event into a queue.
    static constexpr std::chrono::seconds kCacheAge{1};
    // A daemon without a link may have missed a beacon, of which one comes every five seconds.
    static constexpr std::chrono::seconds kStartup{6};

    // `on_connected` gets this host's key, which may be another one after a restart of the daemon.
    Authorizer(std::string socket, std::function<void(const std::string& key)> on_connected);

    // Reconnects, and follows distrust() while no events come.
    void advance();
    // Readable when the daemon has ended; -1 until it is back.
    int fd() const { return daemon_ ? daemon_->fd() : -1; }

    const AccessView& cached();
    // `with_names`: its network() also has the members.
    const AccessView& fresh(bool with_names = false);
    // Good for this event alone. Its cost does not grow with the list of hosts.
    const AccessView& fresh_for(const Event& event);

    // Whether a role and a host have this name. False also while the daemon does not say.
    bool is_ambiguous(const std::string& word);
    // As platform::NetworkState has it, some seconds ago at most.
    const std::string& distrust() const { return distrust_; }

private:
    bool connect();
    bool open();
    void pin();
    void disconnect(const client::Error& error);
    AccessView ask(const std::string& only_host);
    void note_distrust(const std::string& distrust);

    std::string socket_;
    std::function<void(const std::string&)> on_connected_;
    std::optional<client::Client> daemon_;
    std::string self_;
    std::string trouble_;
    std::string distrust_;
    std::string logged_;
    AccessView all_;
    AccessView one_;
    Clock::time_point cached_until_;
    Clock::time_point connected_at_;
    std::uint64_t connected_ms_ = 0;  // the same in Unix time
    bool has_compared_ = false;
    client::Reconnect reconnect_;
    Clock::time_point next_check_;
};

}  // namespace hearsay::handlers
