#pragma once

#include "base/result.h"
#include "daemon/gossip/statements/access/decisions.h"

namespace hearsay::gossip {

// A host that the keeper has seen, today or long ago.
struct SeenHost {
    crypto::NodeId id;
    std::string name;
    std::uint64_t since_ms = 0;  // Unix time
    bool is_here = false;        // a living member
};

// What a keeper has to sign for each thing that a person decides. Nothing to sign: it is so
// already.
//
// The first ban or invitation closes the network: everybody who was ever seen is listed with it, or
// they would be put out by somebody else's ban. Decisions::kHostsInMax keeps out no host that is
// here: a list that the dead have filled takes the living all the same.
class Deciding {
public:
    using Result = hearsay::Result<std::vector<Decision>, Refusal>;

    // `seen`: whoever belongs by now and may not be listed yet, in the order in which they get
    // room. `now_ms`: Unix time.
    Deciding(const Decisions& decisions, std::vector<SeenHost> seen, std::uint64_t now_ms)
        : decisions_(decisions), seen_(std::move(seen)), now_ms_(now_ms) {}

    // Ends the open invitations too: whoever is put out may have kept one. Never lacks room for
    // a host that is listed.
    Result ban(const SeenHost& host) const;
    // Or takes a ban back, or signs the present name of a host that is in. Nothing else replaces a
    // name that was signed: a host that renames itself would get what is sealed for that name.
    Result accept(const SeenHost& host) const;
    // accept() in constant time, for a name that no host owns. The caller checks the limits.
    std::vector<Decision> admit(const SeenHost& host) const;
    // Lists who belongs, and turns admission control on.
    std::vector<Decision> list_and_close() const;
    // Ends the open invitation of its name, and those that have expired.
    Result invite(const Invite& invitation) const;
    Result end_invitation(const std::string& name) const;
    Result set_role(const SeenHost& host, const std::string& role, bool has_it,
                    const crypto::NodeId& keeping_host = {}) const;
    // Only these roles publish where the pattern matches; none: everybody.
    Result set_topics(const LimitTopics& rule) const;
    // Who belongs and is not listed yet, as the daemon does it by itself; with the roles that its
    // invitation gave.
    std::vector<Decision> list_seen() const;
    // Lists of roles anew, where they say something else than the changes (roles.h).
    std::vector<Decision> merge_roles() const;
    // The next one about that subject: above whatever was decided.
    Decision about(About about, std::string subject) const;

private:
    bool has_room(About about, const crypto::NodeId& host, std::size_t most) const;
    // Those of seen_ that are not listed yet and find room.
    std::vector<const SeenHost*> fitting_hosts() const;
    void close(std::vector<Decision>& decisions) const;
    Decision end_of(const Decision& invitation) const;
    bool is_replaced(const Decision& invitation, const std::string& name) const;
    Result replace_invitations(const std::string& name) const;
    void list_roles(const SeenHost& host, std::vector<Decision>& decisions) const;
    std::size_t count_in() const;
    std::string name_to_sign(const SeenHost& host) const;
    std::vector<crypto::NodeId> owners_of(const std::string& name) const;
    void take_name_from(const crypto::NodeId& host, std::vector<Decision>& decisions) const;
    Decision same_roles(const crypto::NodeId& host) const;
    std::string name_to_confirm(const SeenHost& host, bool gets_role) const;

    const Decisions& decisions_;
    std::vector<SeenHost> seen_;
    std::uint64_t now_ms_;
};

}  // namespace hearsay::gossip
