#include "daemon/gossip/statements/decisions.h"

#include <algorithm>

#include "base/byte_io.h"
#include "base/insist.h"
#include "crypto/hash.h"

namespace hearsay::gossip {
namespace {

constexpr std::size_t kHostsKept = 2 * Decisions::kHostsMax;
// Ended ones stay, or who missed the end would open them again: one is made a day for months.
constexpr std::size_t kInvitationsKept = 1024;
constexpr std::size_t kOthersKept = 2 * Decisions::kTopicsMax;

std::size_t most_of(About about) {
    if (about == About::host || about == About::roles) return kHostsKept;
    if (about == About::admission) return Decisions::kAdmissionsMax;
    return about == About::invitation ? kInvitationsKept : kOthersKept;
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
    if (count_of(about) <= most_of(about)) return true;
    const auto least = least_needed(about);
    const bool is_kept = least != found;
    if (about == About::invitation) forget_admissions_by(key_of(least->second.decision.says));
    erase(least);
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
    ++count_of(entry.decision.says.about);
}

void Decisions::take_out(const Entry& entry) {
    digest_ -= entry.hash;
    hashes_[entry.bucket] -= entry.hash;
    --count_of(entry.decision.says.about);
}

std::size_t& Decisions::count_of(About about) {
    switch (about) {
        case About::host:
            return hosts_;
        case About::roles:
            return roles_;
        case About::invitation:
            return invitations_;
        case About::admission:
            return admissions_;
        case About::topics:
            return topics_;
        case About::keeper:
        case About::closing:
            break;
    }
    return later_;
}

// By what they say alone, so that all let go of the same: the oldest admission; else the last one
// that is not out, by subject; else the last.
Decisions::Entries::iterator Decisions::least_needed(About about) {
    const auto first = entries_.lower_bound(Subject{about, {}});
    auto least = first;
    for (auto it = first; it != entries_.end() && it->first.first == about; ++it) {
        const Decision& says = it->second.decision.says;
        const Decision& chosen = least->second.decision.says;
        const bool is_less = about == About::admission ? says.decided_ms < chosen.decided_ms
                                                       : !says.is_out || chosen.is_out;
        if (is_less) least = it;
    }
    return least;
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

bool Decisions::is_open(const crypto::NodeId& invitation) const {
    const SignedDecision* decision = find(About::invitation, subject_of(invitation));
    return decision != nullptr && !decision->says.is_out;
}

const std::vector<std::string>& Decisions::roles_of(const crypto::NodeId& host) const {
    static const std::vector<std::string> kNone;
    if (const SignedDecision* given = find(About::roles, subject_of(host)))
        return given->says.is_out ? kNone : given->says.roles;
    const SignedDecision* admission = admission_of(host);
    if (admission == nullptr || admission->says.about != About::admission) return kNone;
    return find(About::invitation, subject_of(invitation_of(admission->says)))->says.roles;
}

void Decisions::check_invariants() const {
    std::uint64_t digest = 0;
    std::size_t hosts = 0;
    for (const auto& [subject, entry] : entries_) {
        const Decision& says = entry.decision.says;
        INSIST(subject.first == says.about && subject.second == says.subject);
        INSIST(entry.bucket == bucket_of(says));
        digest += entry.hash;
        hosts += says.about == About::host ? 1U : 0U;
    }
    INSIST(digest == digest_ && hosts == hosts_);
    INSIST(hosts_ + roles_ + invitations_ + admissions_ + topics_ + later_ == entries_.size());
    INSIST(hosts_ <= kHostsKept && invitations_ <= kInvitationsKept && topics_ <= kOthersKept);
    INSIST(admissions_ <= kAdmissionsMax);
}

}  // namespace hearsay::gossip
