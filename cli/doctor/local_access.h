#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

#include "cli/shared/findings.h"
#include "config/handlers/handlers.h"
#include "config/settings/config.h"

// Which local accounts hold the rights that can lead to root, for `doctor` and `config harden`.
// This only reports: the daemon decides, by the rules in docs/operate/ACCESS-CONTROL.md.
namespace hearsay::client {

struct SocketUser {
    std::string name;
    std::vector<std::string> groups;  // as lists name them: "@sudo", "@27"
    std::string uid = {};
};

// The members of the socket's group, by name, without root, the daemon's user and hearsay's own
// service accounts. A directory server may not list all of its accounts.
std::vector<SocketUser> socket_users(const config::Api& api, std::optional<uid_t> daemon_user);
std::optional<uid_t> owner_of_socket(const std::string& path);

enum class Privilege { administer, keep, run, read_runs };

// The names of those who have it.
std::vector<std::string> holders_of(Privilege privilege, const config::Api& api,
                                    const std::vector<SocketUser>& users);
// To follow "may" in a sentence.
std::string privilege_text(Privilege privilege);
// "ann, bob and 12 more".
std::string accounts_text(const std::vector<std::string>& names);

struct AccessFacts {
    config::Api api;
    std::vector<SocketUser> users;
    std::string key;                 // of this host
    std::vector<std::string> roles;  // of this host
    bool is_keeper = false;
    std::vector<config::Handler> handlers;
};

// What is more open than it should be on such a host. All are notes.
std::vector<Finding> access_findings(const AccessFacts& facts);

}  // namespace hearsay::client
