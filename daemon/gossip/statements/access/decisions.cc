#include "daemon/gossip/statements/access/decisions.h"

#include <algorithm>
#include <set>

#include "base/byte_io.h"
#include "base/insist.h"
#include "config/text/typed.h"
#include "crypto/hash.h"

namespace hearsay::gossip {
namespace {

std::size_t most_of(About about) {
    if (about == About::host || about == About::roles) return Decisions::kHostsKept;
    if (about == About::admission) return Decisions::kAdmissionsMax;
    if (about == About::topics) return Decisions::kTopicsKept;
    return about == About::invitation ? Decisions::kInvitationsKept : Decisions::kOthersKept;
}

// By what they say alone, so that all let go of the same. `later` is so by its subject. An
// invitation that is older than all that are kept is over: Deciding::invite() sees to that.
bool is_needed_less(const Decision& later, const Decision& other) {
    if (later.about == About::admission || later.about == About::invitation)
        return later.decided_ms < other.decided_ms;
    if (later.about == About::topics)
        return later.is_out != other.is_out ? later.is_out : later.number < other.number;
    return !later.is_out || other.is_out;
}

std::uint64_t weight_of_standing(const Decision& says) {
    return says.about == About::host ? 2 * says.number + (says.is_out ? 1 : 0) : 0;
}

std::uint64_t first_bytes(const crypto::Hash& hash) { return ByteReader(hash.view()).u64(); }

std::size_t bucket_of(const Decision& decision) {
    const auto about = static_cast<std::uint8_t>(decision.about);
    const crypto::Hash hash = crypto::blake2b({ByteView(&about, 1), bytes_of(decision.subject)});
    return hash.bytes[0] % Decisions::kBuckets;
}

}  // namespace

bool Decisions::add(SignedDecision decision) {
    const About about = decision.says.about;
    if (about == About::admission && !is_open(invitation_of(decision.says))) return false;
    const auto [found, is_new] = entries_.try_emplace(Subject{about, decision.says.subject});
    Entry& entry = found->second;
    if (!is_new) {
        if (!outweighs(decision, entry.decision)) return false;
        take_out(entry);
    }
    entry.bucket = bucket_of(decision.says);
    entry.hash = first_bytes(crypto::blake2b({decision.body}));
    entry.decision = std::move(decision);
    put_in(entry);
    const Decision& says = entry.decision.says;
    if (about == About::closing) closed_from_ = says.limit;
    if (about == About::invitation && says.is_out) forget_admissions_by(key_of(says));
    if (about == About::roles) find_roles(says.subject);
    if (count(about) <= most_of(about)) return true;
    const auto least = least_needed(about);
    const bool is_kept = least != found;
    if (about == About::invitation) forget_admissions_by(key_of(least->second.decision.says));
    const std::string dropped = least->first.second;
    erase(least);
    if (about == About::roles) find_roles(dropped);
    return is_kept;
}

Decisions::Entries::iterator Decisions::erase(Entries::iterator entry) {
    take_out(entry->second);
    return entries_.erase(entry);
}

void Decisions::forget_admissions_by(const crypto::NodeId& invitation) {
    auto entry = entries_.lower_bound(Subject{About::admission, {}});
    while (entry != entries_.end() && entry->first.first == About::admission)
        entry = invitation_of(entry->second.decision.says) == invitation ? erase(entry)
                                                                         : std::next(entry);
}

void Decisions::put_in(const Entry& entry) {
    digest_ += entry.hash;
    hashes_[entry.bucket] += entry.hash;
    ++counts_[place_of(entry.decision.says.about)];
    standings_ += weight_of_standing(entry.decision.says);
}

void Decisions::take_out(const Entry& entry) {
    digest_ -= entry.hash;
    hashes_[entry.bucket] -= entry.hash;
    --counts_[place_of(entry.decision.says.about)];
    standings_ -= weight_of_standing(entry.decision.says);
}

Decisions::Entries::iterator Decisions::least_needed(About about) {
    auto least = entries_.lower_bound(Subject{about, {}});
    for (auto it = least; it != entries_.end() && it->first.first == about; ++it)
        if (is_needed_less(it->second.decision.says, least->second.decision.says)) least = it;
    return least;
}

HostRoles Decisions::about_roles(std::string_view subject) const {
    const std::string prefix(subject.substr(0, kRolesPrefixSize));
    HostRoles roles;
    for (auto it = entries_.lower_bound(Subject{About::roles, prefix});
         it != entries_.end() && it->first.first == About::roles &&
         it->first.second.starts_with(prefix);
         ++it)
        roles.add(it->second.decision.says);
    return roles;
}

void Decisions::find_roles(std::string_view subject) {
    const std::string prefix(subject.substr(0, kRolesPrefixSize));
    const HostRoles decided = about_roles(prefix);
    if (decided.list() == nullptr)
        roles_.erase(prefix);
    else
        roles_[prefix] = decided.held();
}

const SignedDecision* Decisions::find(About about, std::string_view subject) const {
    const auto found = entries_.find(Subject{about, std::string(subject)});
    return found == entries_.end() ? nullptr : &found->second.decision;
}

std::vector<const SignedDecision*> Decisions::list(std::uint64_t buckets) const {
    std::vector<const Entry*> entries;
    for (const auto& [subject, entry] : entries_)
        if ((buckets >> entry.bucket & 1) != 0) entries.push_back(&entry);
    std::stable_sort(entries.begin(), entries.end(),
                     [](const Entry* a, const Entry* b) { return a->bucket < b->bucket; });
    std::vector<const SignedDecision*> decisions;
    for (const Entry* entry : entries) decisions.push_back(&entry->decision);
    return decisions;
}

Standing Decisions::standing_of(const crypto::NodeId& host) const {
    const SignedDecision* decision = admission_of(host);
    if (decision == nullptr) return is_closed() ? Standing::waiting : Standing::in;
    return decision->says.is_out ? Standing::out : Standing::in;
}

const SignedDecision* Decisions::admission_of(const crypto::NodeId& host) const {
    const std::string subject = subject_of(host);
    if (const SignedDecision* decision = find(About::host, subject)) return decision;
    const auto admission = entries_.lower_bound(Subject{About::admission, subject});
    const bool is_its = admission != entries_.end() && admission->first.first == About::admission &&
                        admission->first.second.starts_with(subject);
    return is_its ? &admission->second.decision : nullptr;
}

const Decision* Decisions::confirmation_of(const crypto::NodeId& host) const {
    for (const About about : {About::host, About::roles, About::keeper}) {
        const SignedDecision* const decision = find(about, subject_of(host));
        if (decision == nullptr) continue;
        const Decision& says = decision->says;
        if (says.is_out) return nullptr;
        if (!says.name.empty() && (says.number > 0 || about == About::keeper)) return &says;
    }
    return nullptr;
}

std::multimap<std::string, crypto::NodeId> Decisions::confirmed_names() const {
    std::set<crypto::NodeId> hosts;
    for (const About about : {About::host, About::roles, About::keeper})
        for_each(about, [&](const SignedDecision& each) {
            const bool may_confirm = each.says.number > 0 || about == About::keeper;
            if (may_confirm && !HostRoles::is_change(each.says)) hosts.insert(key_of(each.says));
        });
    std::multimap<std::string, crypto::NodeId> names;
    std::map<std::string, std::uint64_t> accepted_ms;
    for (const crypto::NodeId& host : hosts) {
        const Decision* const says = confirmation_of(host);
        if (says == nullptr) continue;
        const std::string name = config::small_letters(says->name);
        const std::uint64_t rank = says->about == About::host ? says->decided_ms : 0;
        std::uint64_t& highest = accepted_ms[name];
        if (rank > highest) names.erase(name);
        if (rank >= highest) names.emplace(name, host);
        highest = std::max(highest, rank);
    }
    return names;
}

std::string_view Decisions::listed_name(const crypto::NodeId& host) const {
    if (const Decision* const confirmed = confirmation_of(host)) return confirmed->name;
    for (const About about : {About::host, About::roles, About::keeper}) {
        const SignedDecision* decision = find(about, subject_of(host));
        if (decision == nullptr) continue;
        if (decision->says.is_out) return {};
        if (!decision->says.name.empty()) return decision->says.name;
    }
    return {};
}

bool Decisions::is_open(const crypto::NodeId& invitation) const {
    const SignedDecision* decision = find(About::invitation, subject_of(invitation));
    return decision != nullptr && !decision->says.is_out;
}

const std::vector<std::string>& Decisions::roles_of(const crypto::NodeId& host) const {
    static const std::vector<std::string> kNone;
    const auto given = roles_.find(text_of(host.view().first(kRolesPrefixSize)));
    if (given != roles_.end()) return given->second;
    const SignedDecision* admission = admission_of(host);
    if (admission == nullptr || admission->says.about != About::admission) return kNone;
    return find(About::invitation, subject_of(invitation_of(admission->says)))->says.roles;
}

void Decisions::check_invariants() const {
    std::uint64_t digest = 0;
    decltype(counts_) counts{};
    for (const auto& [subject, entry] : entries_) {
        const Decision& says = entry.decision.says;
        INSIST(subject.first == says.about && subject.second == says.subject);
        INSIST(entry.bucket == bucket_of(says));
        digest += entry.hash;
        ++counts[place_of(says.about)];
        INSIST(count(says.about) <= most_of(says.about));
    }
    INSIST(digest == digest_ && counts == counts_);
}

}  // namespace hearsay::gossip
