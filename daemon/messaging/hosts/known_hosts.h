#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "daemon/messaging/port/error.h"
#include "daemon/messaging/port/node_port.h"

namespace hearsay::host {

// Every host that this one has heard of: members, those on the roll, and those that
// the keeper has decided on. The one place where a typed word becomes the key of a recipient or of
// the subject of a decision.
//
// Any host can call itself anything, so a name counts only in this order:
//   1. A host that waits for admission or is banned has no name, except to be accepted or banned.
//   2. A name that a person has confirmed belongs to that key, online or not.
//   3. A host that has renamed itself loses to one that was admitted under that name.
//   4. A living host wins over an offline one, as after a reinstall, with a warning that has both
//      keys.
class KnownHosts {
public:
    struct Host {
        enum class Source {
            member,
            remembered,  // offline, and on the roll
            listed,      // known from the keeper alone
        };
        gossip::MemberSnapshot member;
        Source source = Source::member;
        gossip::Standing standing = gossip::Standing::in;
        std::string label = {};  // labels.h
        std::string listed_name = {};
        std::vector<std::string> roles = {};
        bool is_decided = false;   // the keeper key has admitted or banned it
        bool is_replaced = false;  // offline, and another host has taken its name since
        // Replaced in an inherited roll, in which a reinstall took even a confirmed name.
        bool has_lost_name = false;
        // Its tags, and its name unless the keeper lists one, are a neighbour's claim: see Roll.
        // It counts as an offline host of a group, and nothing is addressed to its key for that.
        bool is_secondhand = false;
        std::uint64_t last_day = 0;  // see RememberedHost

        std::string confirmed_name = {};
        const Host* name_owner = nullptr;  // if a person has confirmed its name for another key

        bool is_in() const { return standing == gossip::Standing::in; }
        // This host can trust its own name, unless that is another's.
        const std::string& provable_name() const {
            return member.is_self && name_owner == nullptr ? member.name : confirmed_name;
        }
        bool has_key_prefix(std::string_view word) const;
    };
    enum class Use {
        live,    // a question: members, and hosts that are expected back
        brief,   // a message that is not kept: the latter only by key, as they will miss it
        kept,    // a kept message: by key also a host that is not admitted
        grant,   // a role: also hosts that only the keeper knows
        revoke,  // the end of a role: also hosts that are not admitted; first those with it
        accept,  // likewise; of namesakes the one that is not admitted yet
        ban,     // likewise; of namesakes the one that is not banned yet
    };
    // A host, or why those that the word fits will not do; neither: it fits none.
    struct Found {
        const Host* host = nullptr;
        std::optional<ApiError> error = std::nullopt;
    };

    explicit KnownHosts(const NodePort& target);
    KnownHosts(const KnownHosts&) = delete;
    KnownHosts& operator=(const KnownHosts&) = delete;

    // Members first, in their order.
    const std::vector<Host>& all() const { return hosts_; }
    const Host* with_key(const crypto::NodeId& id) const;
    // All that a key, name or address could mean.
    std::vector<const Host*> matching(const std::string& word) const;
    // Other hosts of exactly its name, but for banned and replaced ones.
    std::vector<const Host*> namesakes_of(const Host& host) const;
    bool is_role(std::string_view word) const;
    // `role`: the one that is revoked.
    Found find(const std::string& word, Use use, std::vector<std::string>& warnings,
               std::string_view role = {}) const;
    // Only by what the host cannot choose itself: its key, or a name that a person has confirmed.
    Found find_proved(const std::string& word) const;

private:
    using Hosts = std::vector<const Host*>;

    Host& add(const gossip::MemberSnapshot& member, Host::Source source);
    Hosts candidates(const std::string& word) const;
    void find_name_owners();
    void label_hosts(gossip::Snapshot members);

    std::vector<Host> hosts_;
    std::map<crypto::NodeId, std::size_t> index_;
    // By key, and by the first label of the name in lower case: a selection has thousands of words.
    // Made when it is first needed.
    mutable std::multimap<std::string, const Host*> by_text_;
    mutable std::optional<std::set<std::string, std::less<>>> roles_;
    gossip::KeepingSnapshot keeping_;
};

ApiError name_is_anothers(const std::string& word, const KnownHosts::Host& owner,
                          const KnownHosts::Host& other);

}  // namespace hearsay::host
