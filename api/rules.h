#pragma once

#include "api/reply.h"
#include "api/words.h"

namespace hearsay::api {

enum class Standing : std::uint8_t { in, waiting, out, unknown };
constexpr auto words_of(Standing) { return std::array{"in", "waiting", "out", "unknown"}; }

// A keeper key that neighbours follow, and this host does not.
struct Claim {
    std::string keeper;
    Texts by;

    static void fields(auto& field, auto& self) {
        field.required("keeper", self.keeper);
        field.required("by", self.by);
    }
};

struct Keeper {
    static constexpr const char* kOperation = "network.keeper";

    std::optional<std::string> key;
    bool is_proven = false;
    bool is_here = false;
    std::vector<Claim> claims;

    static void fields(auto& field, auto& self) {
        field.required("keeper", self.key);
        field.required("proven", self.is_proven);
        field.required("is_keeper", self.is_here);
        field.required("claims", self.claims);
    }
};

struct ListedHost {
    std::string id;
    std::string short_id;
    std::string name;
    Standing standing = Standing::unknown;
    std::string decided_by;
    std::optional<std::string> since;
    Texts roles;
    std::string secret;  // whether it has the next secret of a rotation
    std::string listed_name;
    bool is_confirmed = false;
    bool is_keeper = false;
    bool is_online = false;
    bool is_too_old = false;  // always false
    bool has_invited_roles = false;  // its invitation gave them, and no person has changed any
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("short", self.short_id);
        field.required("name", self.name);
        field.required("standing", self.standing);
        field.required("by", self.decided_by);
        field.required("since", self.since);
        field.required("roles", self.roles);
        field.required("secret", self.secret);
        field.required("listed_name", self.listed_name);
        field.sparse("confirmed", self.is_confirmed);
        field.required("keeps", self.is_keeper);
        field.required("here", self.is_online);
        field.required("too_old", self.is_too_old);
        field.sparse("invited_roles", self.has_invited_roles);
        field.source(self.json);
    }
};

struct TopicRule {
    std::string topic;  // a pattern
    Texts roles;

    static void fields(auto& field, auto& self) {
        field.required("topic", self.topic);
        field.required("roles", self.roles);
    }
};

struct Invitation {
    Texts roles;
    std::optional<std::string> since;
    std::optional<std::string> until;
    bool is_passing = false;
    std::string name = {};

    static void fields(auto& field, auto& self) {
        field.required("roles", self.roles);
        field.required("since", self.since);
        field.required("until", self.until);
        field.required("passing", self.is_passing);
        field.sparse("name", self.name);
    }
};

struct Rules {
    static constexpr const char* kOperation = "network.rules";

    Keeper keeper;
    bool is_closed = false;
    Standing own = Standing::unknown;
    bool has_compared = false;  // decisions with a neighbour, since its start
    std::vector<ListedHost> hosts;
    std::vector<TopicRule> topics;
    std::vector<Invitation> invitations;
    std::string untrusted = {};    // why grants do not apply to this network; empty: they do
    bool allows_wildcard = false;  // "*" grants all the same
    bool is_complete = false;

    static void fields(auto& field, auto& self) {
        Keeper::fields(field, self.keeper);
        field.required("closed", self.is_closed);
        field.required("own", self.own);
        field.required("compared", self.has_compared);
        field.required("hosts", self.hosts);
        field.required("topics", self.topics);
        field.required("invitations", self.invitations);
        field.sparse("untrusted", self.untrusted);
        field.sparse("allows_wildcard", self.allows_wildcard);
        field.required("complete", self.is_complete);
    }
};

}  // namespace hearsay::api
