#include "daemon/api/access/access.h"

#include <algorithm>

namespace hearsay::host {

AccessList::AccessList(const std::vector<std::string>& entries, uid_t own_user,
                       const AccountNames& names)
    : own_user_(own_user), web_user_(names.user(kWebUser)) {
    for (const std::string& entry : entries) {
        const bool is_group = entry.starts_with('@');
        const std::string name = entry.substr(is_group ? 1 : 0);
        entries_.push_back({name, is_group, is_group ? names.group(name) : names.user(name)});
    }
    const auto end = std::chrono::steady_clock::now() + kPatience;
    for (const Entry& entry : entries_) entry.account.wait_until(end);
}

bool AccessList::allows(const Peer& peer) const {
    if (peer.uid == 0 || peer.uid == own_user_) return true;
    const bool is_web = peer.uid == web_user_.id();
    if (entries_.empty()) return !is_web;
    return std::any_of(entries_.begin(), entries_.end(), [&](const Entry& entry) {
        const std::optional<id_t> id = entry.account.id();
        if (!id) return false;
        if (!entry.is_group) return *id == peer.uid;
        return !is_web && (*id == peer.gid || std::ranges::count(peer.groups, *id) > 0);
    });
}

std::vector<std::string> AccessList::problems() const {
    std::vector<std::string> problems;
    for (const Entry& entry : entries_) {
        const std::string who = (entry.is_group ? "group " : "user ") + entry.name;
        if (!entry.account.is_answered())
            problems.push_back("the user directory has not said yet who the " + who + " is");
        else if (!entry.account.id())
            problems.push_back("there is no " + who + " on this host");
    }
    return problems;
}

}  // namespace hearsay::host
