#include "daemon/gossip/statements/access/roles.h"

#include <algorithm>

#include "base/byte_io.h"
#include "crypto/hash.h"

namespace hearsay::gossip {

void HostRoles::add(const Decision& decision) {
    if (!is_change(decision)) {
        list_ = &decision;
        return;
    }
    ByteReader reader(decision.detail);
    const Change change{&decision, reader.u64(), reader.u64(), reader.u64()};
    if (reader.ok() && decision.roles.size() == 1)
        changes_[decision.roles.front()].push_back(change);
}

// A list without a limit is of a keeper that knows no changes, and replaces those before it.
std::uint64_t HostRoles::changes_count_from() const {
    if (list_ == nullptr) return 1;
    return std::max<std::uint64_t>(1, list_->limit == 0 ? list_->number : list_->limit);
}

// Each keeping host only counts up, so who has seen as many as there are has seen all.
HostRoles::Tally HostRoles::tally(const std::string& role) const {
    Tally all;
    const auto found = changes_.find(role);
    if (found == changes_.end()) return all;
    for (const Change& change : found->second) {
        all.takings += change.takings;
        all.changes += change.says->number;
        all.counts |= change.says->limit >= changes_count_from();
    }
    bool was_given = false;
    bool is_settled = false;
    for (const Change& change : found->second) {
        was_given |= !change.says->is_out;
        is_settled |= change.changes_seen >= all.changes;
        all.is_held |= !change.says->is_out && change.takings_seen >= all.takings;
    }
    all.is_overruled = all.counts && was_given && !all.is_held && !is_settled;
    return all;
}

std::vector<std::string> HostRoles::held() const {
    std::vector<std::string> roles;
    if (list_ != nullptr && !list_->is_out) roles = list_->roles;
    for (const auto& [role, changes] : changes_) {
        const Tally all = tally(role);
        if (!all.counts) continue;
        std::erase(roles, role);
        if (all.is_held) roles.push_back(role);
    }
    std::sort(roles.begin(), roles.end());
    return roles;
}

std::vector<std::string> HostRoles::overruled() const {
    std::vector<std::string> roles;
    for (const auto& [role, changes] : changes_)
        if (tally(role).is_overruled) roles.push_back(role);
    return roles;
}

// A change has no time: the list that is signed with it has one.
Decision HostRoles::make_change(const crypto::NodeId& host, const std::string& role, bool has_it,
                                const crypto::NodeId& keeping_host,
                                std::uint64_t list_number) const {
    const crypto::Hash hash = crypto::blake2b({keeping_host.view(), bytes_of(role)});
    Decision next;
    next.about = About::roles;
    next.subject = subject_of(host).substr(0, kRolesPrefixSize);
    next.subject += text_of(hash.view().first(crypto::NodeId::kSize - kRolesPrefixSize));
    next.is_out = !has_it;
    next.limit = list_number;
    next.roles = {role};
    Change last;
    if (const auto found = changes_.find(role); found != changes_.end())
        for (const Change& change : found->second)
            if (change.says->subject == next.subject) last = change;
    next.number = last.says == nullptr ? 1 : last.says->number + 1;
    const Tally all = tally(role);
    const std::uint64_t taking = has_it ? 0 : 1;
    ByteWriter writer(next.detail);
    writer.u64(last.takings + taking);
    writer.u64(all.takings + taking);
    writer.u64(all.changes + 1);
    return next;
}

void HostRoles::fill_list(Decision& next, std::vector<std::string> roles) const {
    for (const auto& [role, changes] : changes_)
        if (roles.size() > kRolesMax && tally(role).counts) std::erase(roles, role);
    next.roles = std::move(roles);
    next.limit = changes_count_from();
}

}  // namespace hearsay::gossip
