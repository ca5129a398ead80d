#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "api/values.h"
#include "client/hearsay.hpp"
#include "client/run/recovery.h"

namespace hearsay::client::runs {

struct Selection {
    struct Host {
        std::string id;
        std::string label;
        std::string word = {};  // addresses it by key, and its successor by name
        bool is_secondhand = false;
    };
    std::vector<Host> hosts;
    std::vector<std::string> warnings;
    std::map<std::string, std::string> replaced;  // the new key of a reinstalled host, by its old
    std::string mistake = {};                     // see api::Selection
};

// What this host's daemon knows about the others. Throws Error unless a method says otherwise.
class Roster {
public:
    static constexpr std::chrono::seconds kDaemonBack{5};  // an upgrade takes one or two

    struct Member {
        std::string label = {};
        bool is_online = false;
        bool may_be_restarting = false;
        std::uint64_t epoch = 0;
    };

    explicit Roster(Client& daemon) : daemon_(daemon) {}

    Selection select(const std::vector<std::string>& words, bool is_kept = false);
    // The same for a sealed run.
    Selection recipients(const std::vector<std::string>& words);

    // Whether a host that gets a tag or a role later, or joins, can come to match these words.
    bool is_open(const std::vector<std::string>& words);

    void read_members();
    const std::map<std::string, Member>& members() const { return members_; }
    // Never throws. While the daemon is away or has just returned, anyone may be restarting.
    Member member_now(const std::string& id);
    // Call it often, so that an absence of the daemon is noticed.
    void watch_daemon();

    // By docs/reference/API.md, "Services and duties". Never throws.
    ServiceHealth health_of(const std::string& id, const std::string& service);

private:
    Client& daemon_;
    std::map<std::string, Member> members_;
    Clock::time_point members_read_at_;
    Clock::time_point connected_at_;
    std::optional<Clock::time_point> daemon_missed_at_;
    api::Values values_;
    Clock::time_point values_read_at_;
};

}  // namespace hearsay::client::runs
