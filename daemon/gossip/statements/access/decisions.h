#pragma once

#include <array>
#include <map>

#include "daemon/gossip/statements/access/roles.h"
#include "daemon/gossip/types/keeping.h"

namespace hearsay::gossip {

// All decisions of a network that count: for each subject the one that outweighs the others. To
// merge is to add; in whatever order and however often decisions come, all who have got the same
// ones hold the same. Whoever adds has checked the signature.
//
// Until it is closed, who knows the secret of a network belongs, but for those that are out. The
// closing counts the hosts that were listed with it, and holds here once as many are known: whoever
// has got a part of the list would else take members for strangers, and keep the rest from them.
//
// An admission counts while its invitation is open, and is forgotten with its end: then the keeper
// has listed whom it admitted.
//
// Bounds: a keeper refuses what would push out anything in force (deciding.h), and leaves room for
// others that decide apart from it. What was lifted or has ended is remembered, or a host that was
// away would bring it back; the oldest of it leaves when room is needed, as do the oldest
// admissions. A stolen key signs anything: then a host that is in leaves before any that is out.
class Decisions {
public:
    static constexpr std::size_t kHostsInMax = 4096;
    static constexpr std::size_t kHostsMax = 8192;  // in and out
    static constexpr std::size_t kAdmissionsMax = 8192;
    static constexpr std::size_t kTopicsMax = 256;
    static constexpr std::size_t kHostsKept = 2 * kHostsMax;  // and as many about roles
    static constexpr std::size_t kTopicsKept = 2048;  // lifted ones too: one a night for years
    static constexpr std::size_t kInvitationsKept = 1024;
    static constexpr std::size_t kOthersKept = 512;  // keepers; all kinds of later versions
    static constexpr std::size_t kBuckets = 64;

    // False when it changes nothing: it is known, or outweighed, or admits by no open invitation.
    bool add(SignedDecision decision);
    const SignedDecision* find(About about, std::string_view subject) const;

    bool is_closed() const { return count(About::host) >= closed_from_; }
    // Everybody may say everything: nobody need be judged.
    bool limits_nobody() const {
        return count(About::host) == 0 && count(About::topics) == 0 && closed_from_ == UINT64_MAX;
    }
    Standing standing_of(const crypto::NodeId& host) const;
    // What lets it in; null: nothing was decided about it.
    const SignedDecision* admission_of(const crypto::NodeId& host) const;
    // The name that the keeper key has signed for it; empty: none. Not that of an admission, which
    // the host has signed itself.
    std::string_view listed_name(const crypto::NodeId& host) const;
    // By which a person has confirmed its name: an acceptance, else a role. A host with the keeper
    // key confirms its own. Null: none has, so the name is the host's own choice.
    const Decision* confirmation_of(const crypto::NodeId& host) const;
    // The keys that each confirmed name belongs to, in lower case. An acceptance moves a name, so
    // there are several only where stored decisions give roles to namesakes.
    std::multimap<std::string, crypto::NodeId> confirmed_names() const;
    // It has not been ended; its time may be over.
    bool is_open(const crypto::NodeId& invitation) const;
    // Those that were given to it, else those of its invitation.
    const std::vector<std::string>& roles_of(const crypto::NodeId& host) const;
    // `subject`: of any decision about that host's roles. Good until the next add().
    HostRoles about_roles(std::string_view subject) const;
    // Grows with the closing, and whenever a person puts a host out or lets one in.
    std::uint64_t standings() const { return standings_ + (is_closed() ? 1 : 0); }

    // By which two sides see whether they hold the same, and where not: the sum modulo 2^64, over
    // all or over a bucket, of the first 8 bytes of H(body).
    std::uint64_t digest() const { return digest_; }
    const std::array<std::uint64_t, kBuckets>& bucket_hashes() const { return hashes_; }

    // In the same order everywhere: what is about one thing together, hosts first.
    template <typename Visit>
    void for_each(const Visit& visit) const {
        for (const auto& [subject, entry] : entries_) visit(entry.decision);
    }
    template <typename Visit>
    void for_each(About about, const Visit& visit) const {
        for (auto it = entries_.lower_bound({about, {}});
             it != entries_.end() && it->first.first == about; ++it)
            visit(it->second.decision);
    }
    // Those of the buckets whose bits are set, bucket by bucket.
    std::vector<const SignedDecision*> list(std::uint64_t buckets) const;
    std::size_t size() const { return entries_.size(); }
    std::size_t count(About about) const { return counts_[place_of(about)]; }
    void check_invariants() const;

private:
    struct Entry {
        SignedDecision decision;
        std::size_t bucket = 0;
        std::uint64_t hash = 0;
    };
    using Subject = std::pair<About, std::string>;
    using Entries = std::map<Subject, Entry, std::less<>>;

    void put_in(const Entry& entry);
    void take_out(const Entry& entry);
    Entries::iterator erase(Entries::iterator entry);
    void forget_admissions_by(const crypto::NodeId& invitation);
    void find_roles(std::string_view subject);
    // Kinds of later versions share the first.
    static std::size_t place_of(About about) {
        return about <= About::secrets ? static_cast<std::size_t>(about) : 0;
    }
    Entries::iterator least_needed(About about);

    Entries entries_;
    std::uint64_t digest_ = 0;
    std::array<std::uint64_t, kBuckets> hashes_{};
    std::uint64_t closed_from_ = UINT64_MAX;  // so many hosts
    std::array<std::size_t, static_cast<std::size_t>(About::secrets) + 1> counts_{};
    std::uint64_t standings_ = 0;
    std::map<std::string, std::vector<std::string>, std::less<>>
        roles_;  // by prefix, of hosts with a list
};

}  // namespace hearsay::gossip
