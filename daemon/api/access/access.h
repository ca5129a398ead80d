#pragma once

#include <sys/types.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "config/settings/config.h"
#include "daemon/api/access/account.h"

namespace hearsay::host {

// Who is at the other end of a connection, as the kernel says.
struct Peer {
    uid_t uid = 0;
    gid_t gid = 0;
    std::vector<gid_t> groups;  // supplementary
};

// What the system knows under a name; replaced in tests.
struct AccountNames {
    std::function<Account(const std::string&)> user;
    std::function<Account(const std::string&)> group;

    static AccountNames of_system() { return {Account::of_user, Account::of_group}; }
};

// The user of hearsay-web, which serves strangers: in the socket's group, but only to read.
inline constexpr const char* kWebUser = "_hearsay-web";

// One list of users and @groups out of [api]. Root and the daemon's own user are always in it,
// kWebUser only by its name. Names are looked up once, when it is made, and nothing waits for long:
// what a directory server answers later counts from then on.
class AccessList {
public:
    static constexpr auto kPatience = std::chrono::milliseconds(100);

    AccessList(const std::vector<std::string>& entries, uid_t own_user, const AccountNames& names);

    bool allows(const Peer& peer) const;
    // What is wrong with entries, in words: "there is no user ann on this host".
    std::vector<std::string> problems() const;

private:
    struct Entry {
        std::string name;
        bool is_group;
        Account account;
    };
    uid_t own_user_;
    Account web_user_;
    std::vector<Entry> entries_;
};

struct ApiAccess {
    AccessList publishers;
    AccessList administrators;

    ApiAccess(const config::Api& api, uid_t own_user, const AccountNames& names)
        : publishers(api.publishers, own_user, names),
          administrators(api.administrators, own_user, names) {}
};

}  // namespace hearsay::host
