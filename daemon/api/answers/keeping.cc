#include "daemon/api/answers/keeping.h"

#include <algorithm>
#include <set>
#include <sstream>

#include "api/names.h"
#include "api/rules.h"
#include "api/values.h"
#include "config/text/acl.h"
#include "config/text/escape.h"
#include "config/text/hint.h"
#include "config/validate.h"
#include "daemon/api/answers/planned_network.h"
#include "daemon/api/lines/sync.h"
#include "daemon/api/output/reply.h"
#include "daemon/messaging/hosts/known_hosts.h"
#include "daemon/messaging/hosts/members.h"
#include "daemon/node/request_findings.h"
#include "wire/signed_bytes.h"

namespace hearsay::host {
namespace {

using gossip::KeepingSnapshot;

// Beginning of a key that names it among claims: as much as people read to each other.
constexpr std::size_t kKeyStartMin = 16;

api::Standing standing_of(gossip::Standing standing) {
    switch (standing) {
        case gossip::Standing::in:
            return api::Standing::in;
        case gossip::Standing::waiting:
            return api::Standing::waiting;
        case gossip::Standing::out:
            return api::Standing::out;
    }
    return api::Standing::unknown;
}

std::string_view name_of(gossip::DecidedBy by) {
    switch (by) {
        case gossip::DecidedBy::nobody:
            return "nobody";
        case gossip::DecidedBy::keeper:
            return "keeper";
        case gossip::DecidedBy::person:
            return "person";
        case gossip::DecidedBy::invitation:
            return "invitation";
    }
    return "";
}

std::string_view name_of(gossip::HasSecret secret) {
    switch (secret) {
        case gossip::HasSecret::unknown:
            return "unknown";
        case gossip::HasSecret::no:
            return "no";
        case gossip::HasSecret::yes:
            return "yes";
        case gossip::HasSecret::same:
            return "same";
    }
    return "";
}

api::Keeper keeper_of(const KeepingSnapshot& keeping) {
    api::Keeper keeper{std::nullopt, keeping.is_proven, keeping.is_keeper, {}};
    if (keeping.keeper) keeper.key = crypto::to_text(*keeping.keeper);
    for (const auto& claim : keeping.claims) {
        keeper.claims.push_back({crypto::to_text(claim.keeper), {}});
        for (const crypto::NodeId& id : claim.by)
            keeper.claims.back().by.push_back(crypto::to_text(id));
    }
    return keeper;
}

api::Rules rules_of(const KeepingSnapshot& keeping) {
    api::Rules rules;
    rules.keeper = keeper_of(keeping);
    rules.is_closed = keeping.is_closed;
    rules.own = standing_of(keeping.own);
    rules.has_compared = keeping.has_compared;
    for (const KeepingSnapshot::Host& host : keeping.hosts)
        rules.hosts.push_back({.id = crypto::to_text(host.id),
                               .short_id = crypto::short_text(host.id),
                               .name = host.name,
                               .standing = standing_of(host.standing),
                               .decided_by = std::string(name_of(host.by)),
                               .since = utc_text_if_set(host.since_ms),
                               .roles = host.roles,
                               .secret = std::string(name_of(host.secret)),
                               .listed_name = host.listed_name,
                               .is_confirmed = host.is_confirmed,
                               .is_keeper = host.is_keeper,
                               .is_online = host.is_here,
                               .has_invited_roles = host.has_invited_roles});
    for (const auto& rule : keeping.rules) rules.topics.push_back({rule.pattern, rule.roles});
    for (const auto& invitation : keeping.invitations)
        rules.invitations.push_back({invitation.roles, utc_text_if_set(invitation.since_ms),
                                     utc_text_if_set(invitation.until_ms), invitation.is_passing,
                                     invitation.name});
    return rules;
}

// The words of a request that gives either one or a list. None: it has both, or neither.
api::Texts one_or_many(const std::optional<std::string>& one,
                       const std::optional<api::Texts>& many) {
    if (one.has_value() == many.has_value()) return {};
    return one ? api::Texts{*one} : *many;
}

// Returns why the ACLs of `topics` must not all be set to the roles of `keys`.
std::optional<ApiError> check_acls(const KeepingSnapshot& keeping, const api::Texts& topics,
                                   const AllowRequest& keys) {
    api::Texts roles = keys.roles;
    if (const auto problem = gossip::put_in_order(roles)) return error_of(*problem);
    if (!std::ranges::all_of(topics, wire::is_valid_topic)) return error_of(refusals::kBadTopic);
    if (roles.empty()) return std::nullopt;
    for (const std::string& topic : topics)
        if (auto error = refuse_doubtful_acl(topic)) return error;
    const bool is_met = std::ranges::any_of(keeping.hosts, [&](const KeepingSnapshot::Host& host) {
        return host.standing == gossip::Standing::in &&
               std::ranges::find_first_of(host.roles, roles) != host.roles.end();
    });
    std::set<std::string> added(topics.begin(), topics.end());
    for (const KeepingSnapshot::Rule& rule : keeping.rules) {
        const bool is_replaced = added.erase(rule.pattern) > 0 && rule.roles != roles;
        if (!is_replaced || is_met || keys.sure) continue;
        std::string typed;
        for (const std::string& role : roles) typed += " " + role;
        return ApiError{"unmet_acl",
                        "no admitted host has a role of the new ACL, so none could " +
                            std::string(config::answered_pattern_in(rule.pattern) ? "meet the ACL "
                                                                                  : "publish on ") +
                            rule.pattern + " any more; `hearsay network rules` shows the roles. " +
                            "To replace the ACL anyway: " + config::hint::sudo() +
                            "hearsay network allow '" + rule.pattern + "'" + typed + " --yes"};
    }
    if (!added.empty() && keeping.rules.size() + added.size() > gossip::kRulesMax)
        return error_of(refusals::kTooManyRules);
    return std::nullopt;
}

// Whether a host answers requests within the pattern, and no ACL says which hosts may.
bool is_open_to_any_responder(const NodePort& node, const std::string& pattern) {
    if (glob_matches(api::kOwnTopics, pattern)) return false;
    for (const KeepingSnapshot::Rule& rule : node.keeping().rules)
        if (const auto answered = config::answered_pattern_in(rule.pattern);
            answered && globs_overlap(*answered, pattern))
            return false;
    for (const gossip::Value* const value : node.values()) {
        std::istringstream lines(value->key == api::kRespondersKey ? value->text : "");
        for (std::string line; std::getline(lines, line) && !line.empty();)
            if (globs_overlap(line, pattern)) return true;
    }
    return false;
}

// A call that names hosts as the keeper knows them.
class Answer : private ApiCall {
public:
    explicit Answer(const ApiCall& call) : ApiCall(call), target_(call.context.target) {}

    void rules(const RulesRequest& keys);
    void ban(const BanRequest& keys) {
        if (const auto host = host_named(keys.member, KnownHosts::Use::ban))
            decide({gossip::BanHost{*host, keys.sure}});
    }
    void accept(const AcceptRequest& keys) {
        if (keys.name) return accept_unseen(keys);
        if (const auto host = host_named(keys.member, KnownHosts::Use::accept))
            decide({gossip::AcceptHost{*host}});
    }
    void role(const RoleRequest& keys);
    void allow(const AllowRequest& keys);
    void apply();
    void invite(const InviteRequest& keys);
    void keeper(const KeeperRequest& keys);
    void secret(const StepRequest& keys);
    void forget(const MemberRequest& keys) {
        const KnownHosts known(target_);
        auto hosts = known.matching(keys.member);
        std::erase_if(hosts, [](const KnownHosts::Host* host) {
            return host->source == KnownHosts::Host::Source::listed && !host->is_secondhand;
        });
        // Of a reinstalled host, the former key is meant.
        const auto is_online = [](const KnownHosts::Host* host) { return !host->member.is_gone(); };
        if (!std::ranges::all_of(hosts, is_online)) std::erase_if(hosts, is_online);
        if (hosts.size() != 1)
            return refuse(hosts.empty() ? no_such_member() : ambiguous_member(hosts.size()));
        const crypto::NodeId id = hosts.front()->member.id;
        audit.add("key", crypto::to_text(id));
        if (std::string warning = context.use.warn_of_losing(id); !warning.empty())
            warnings_.push_back(std::move(warning));
        done(target_.forget(id));
    }

private:
    using ApiCall::refuse;
    void done(std::optional<Refusal> error) {
        if (error) return refuse(*error);
        ok([&](JsonWriter& json) {
            if (subject_) json.key("member").text(crypto::to_text(*subject_));
            if (!subjects_.empty()) write_texts(json, "members", subjects_);
            write_warnings(json, warnings_);
        });
    }
    // The orders are of one kind, and there is at least one.
    void decide(const std::vector<gossip::Order>& orders);
    void warn_of_responders(const std::string& subject);
    void accept_unseen(const AcceptRequest& keys);
    void refuse(Refusal error);
    void token(const Result<std::string, Refusal>& token) {
        if (!token) return refuse(token.error());
        ok([&](JsonWriter& json) {
            json.key("token").text(*token);
            write_warnings(json, warnings_);
        });
    }
    std::optional<crypto::NodeId> host_named(const std::string& word, KnownHosts::Use use);
    // Null: the request has been refused.
    const KnownHosts::Host* find_host(const KnownHosts& known, const std::string& word,
                                      KnownHosts::Use use, const std::string& role = "");
    std::optional<crypto::NodeId> keeper_named(const std::string& text) const;

    NodeCommands& target_;
    std::optional<crypto::NodeId> subject_;
    api::Texts subjects_;  // the keys, in place of `subject_`, if the request has a list of hosts
    std::vector<std::string> warnings_;
};

// Every host is checked before the first one is changed.
void Answer::role(const RoleRequest& keys) {
    const api::Texts words = one_or_many(keys.member, keys.members);
    if (words.empty())
        return refuse({"bad_request", R"(network.role needs either "member" or "members")"});
    const KnownHosts known(target_);
    const auto use = keys.on ? KnownHosts::Use::grant : KnownHosts::Use::revoke;
    std::vector<gossip::Order> orders;
    for (const std::string& word : words) {
        const KnownHosts::Host* const host = find_host(known, word, use, keys.name);
        if (host == nullptr) return;
        api::Texts roles = keys.on ? host->roles : api::Texts();
        roles.push_back(keys.name);
        if (const auto problem = gossip::put_in_order(roles)) return refuse(*problem);
        orders.emplace_back(gossip::SetRole{host->member.id, keys.name, keys.on});
        if (keys.member) subject_ = host->member.id;
        if (keys.members) subjects_.push_back(crypto::to_text(host->member.id));
    }
    decide(orders);
}

void Answer::allow(const AllowRequest& keys) {
    const api::Texts topics = one_or_many(keys.topic, keys.topics);
    if (topics.empty())
        return refuse({"bad_request", R"(network.allow needs either "topic" or "topics")"});
    // Without the admin key, the refusal says where to run the command instead.
    if (const KeepingSnapshot keeping = target_.keeping(); keeping.is_keeper)
        if (const auto error = check_acls(keeping, topics, keys)) return refuse(*error);
    std::vector<gossip::Order> orders;
    for (const std::string& topic : topics)
        orders.emplace_back(gossip::LimitTopics{topic, keys.roles});
    decide(orders);
}

void Answer::apply() { decide({plan.take().value_or(gossip::Revision{})}); }

void Answer::invite(const InviteRequest& keys) {
    const std::string name = keys.name.value_or("");
    if (keys.name && !config::is_valid_tag_key(name))
        return refuse({"bad_name", "an invitation's name has 1 to 32 characters of a-z 0-9 . _ -"});
    if (keys.revoke) return decide({gossip::EndInvitation{name}});
    if (keys.name) {
        const gossip::Snapshot snapshot = target_.snapshot();
        for (const KeepingSnapshot::Host& host : target_.keeping().hosts)
            if (host.is_keeper && std::ranges::any_of(snapshot.members, [&](const auto& member) {
                    return member.id == host.id && member.software.starts_with("hearsay 0.6.");
                }))
                warnings_.push_back("the admin host " + host.name +
                                    " runs 0.6.0, where `network token` may print any invitation "
                                    "and `network token --new` revokes them all; upgrade it");
    }
    token(target_.invite(
        {keys.roles.value_or(api::Texts()), keys.lifetime, keys.passing, caller.user(), name}));
}

void Answer::decide(const std::vector<gossip::Order>& orders) {
    std::optional<Refusal> error;
    for (auto next = orders.begin(); next != orders.end() && !error; ++next)
        error = target_.decide(*next, caller.user());
    const gossip::Order& order = orders.front();
    const bool is_ban = std::holds_alternative<gossip::BanHost>(order);
    const bool may_bar = is_ban || std::holds_alternative<gossip::SetRole>(order) ||
                         std::holds_alternative<gossip::LimitTopics>(order) ||
                         std::holds_alternative<gossip::Revision>(order);
    if (!error && may_bar)
        for (std::string& warning : context.use.warn_of_decision(is_ban ? subject_ : std::nullopt))
            warnings_.push_back(std::move(warning));
    if (const auto* const acl = std::get_if<gossip::LimitTopics>(&order);
        !error && acl != nullptr && !acl->roles.empty())
        warn_of_responders(acl->pattern);
    done(error);
}

void Answer::warn_of_responders(const std::string& subject) {
    if (config::answered_pattern_in(subject)) {
        for (Finding& finding : find_unenforced_acls(target_.facts()))
            warnings_.push_back(std::move(finding.text));
    } else if (is_open_to_any_responder(target_, subject)) {
        warnings_.push_back("any host may still answer the requests on " + subject +
                            ". To restrict that: " + config::hint::sudo() +
                            "hearsay network allow --answer " + config::shell_word(subject) +
                            " ROLE");
    }
}

void Answer::rules(const RulesRequest& keys) {
    KeepingSnapshot keeping = target_.keeping();
    if (keys.member) {
        const auto id = crypto::node_id_from_text(*keys.member);
        if (!id) return refuse({"bad_request", "\"member\" must be a host's full key here"});
        std::erase_if(keeping.hosts, [&](const auto& host) { return host.id != *id; });
    }
    api::Rules reply = rules_of(keeping);
    reply.is_complete = is_complete(target_.sync().access);
    if (const NetworkTrust& trust = target_.trust(); !trust.changed_by.empty()) {
        reply.untrusted = sentence_of(untrusted_finding(trust));
        reply.allows_wildcard = trust.allows_wildcard();
    }
    send(reply);
}

void Answer::accept_unseen(const AcceptRequest& keys) {
    subject_ = crypto::node_id_from_text(keys.member);
    if (!subject_)
        return refuse({"bad_request", R"(with "name", "member" is the whole key of a host)"});
    if (!keys.name->empty() && !config::is_valid_node_name(*keys.name))
        return refuse({"bad_name", "the name of a host has 1 to 63 letters, digits and . _ -"});
    decide({gossip::AcceptHost{*subject_, keys.name}});
}

// With the names of the hosts that it speaks of.
void Answer::refuse(Refusal error) {
    ApiError refusal = error_of(error);
    std::string names;
    bool is_any_here = false;
    if (error == refusals::kNotKeeper)
        for (const auto& host : target_.keeping().hosts) {
            if (host.is_keeper) names += (names.empty() ? "" : ", ") + host.name;
            is_any_here |= host.is_keeper && host.is_here;
        }
    if (!names.empty()) refusal.message += ": " + names;
    if (error == refusals::kNotKeeper && !is_any_here)
        refusal.message += ". If that host is lost: `" + config::hint::sudo() +
                           "hearsay network keeper --recover`";
    refuse(refusal);
}

std::optional<crypto::NodeId> Answer::host_named(const std::string& word, KnownHosts::Use use) {
    const KnownHosts known(target_);
    if (const KnownHosts::Host* const host = find_host(known, word, use))
        subject_ = host->member.id;
    return subject_;
}

const KnownHosts::Host* Answer::find_host(const KnownHosts& known, const std::string& word,
                                          KnownHosts::Use use, const std::string& role) {
    if (!target_.status().network) {
        refuse(refusals::kNoNetwork);
        return nullptr;
    }
    const auto [host, error] = known.find(word, use, warnings_, role);
    if (host != nullptr) {
        audit.add("host", host->member.name).add("key", crypto::to_text(host->member.id));
        return host;
    }
    ApiError refusal = error.value_or(no_such_member());
    if (request.find<api::Texts>("members") != nullptr)
        refusal.message = "no host was changed, because of " + word + ": " + refusal.message;
    refuse(refusal);
    return nullptr;
}

// A whole key, or the beginning of one that neighbours claim.
std::optional<crypto::NodeId> Answer::keeper_named(const std::string& text) const {
    if (auto whole = crypto::node_id_from_text(text)) return whole;
    if (text.size() < kKeyStartMin) return std::nullopt;
    for (const auto& claim : target_.keeping().claims)
        if (crypto::to_text(claim.keeper).starts_with(text)) return claim.keeper;
    return std::nullopt;
}

void Answer::secret(const StepRequest& keys) {
    using Step = gossip::ChangeSecret::Step;
    const std::pair<std::string_view, Step> steps[] = {
        {"offer", Step::offer}, {"use", Step::use}, {"retire", Step::retire}};
    for (const auto& [name, step] : steps)
        if (name == keys.step) return decide({gossip::ChangeSecret{step}});
    refuse({"bad_request", "\"step\" is \"offer\", \"use\" or \"retire\""});
}

void Answer::keeper(const KeeperRequest& keys) {
    const std::string step = keys.step.value_or("show");
    const bool needs_key = step == "follow" || step == "import" || step == "recover";
    if (needs_key && !keys.keeper)
        return refuse({"bad_request", "\"step\": \"" + step + "\" needs \"keeper\""});
    if (step == "export") {
        const auto refused = target_.decide(gossip::NoteKeyPutAway{}, caller.user());
        return refused ? refuse(*refused) : token(target_.export_keeper());
    }
    std::optional<Refusal> error;
    if (step == "create") {
        error = target_.create_keeper();
    } else if (step == "import") {
        error = target_.import_keeper(*keys.keeper);
    } else if (step == "recover") {
        error = target_.recover_keeper(*keys.keeper, caller.user());
    } else if (step == "follow") {
        const auto keeper = keeper_named(*keys.keeper);
        error = keeper ? target_.follow_keeper(*keeper) : refusals::kOtherKeeper;
    } else if (step != "show") {
        return refuse({"bad_request",
                       "\"step\" is \"show\", \"create\", \"follow\", \"export\", \"import\" or "
                       "\"recover\""});
    }
    if (error) return refuse(*error);
    send(keeper_of(target_.keeping()));
}

}  // namespace

void answer_rules(const ApiCall& to, const RulesRequest& request) { Answer(to).rules(request); }
void answer_ban(const ApiCall& to, const BanRequest& request) { Answer(to).ban(request); }
void answer_accept(const ApiCall& to, const AcceptRequest& request) { Answer(to).accept(request); }
void answer_role(const ApiCall& to, const RoleRequest& request) { Answer(to).role(request); }
void answer_allow(const ApiCall& to, const AllowRequest& request) { Answer(to).allow(request); }
void answer_apply(const ApiCall& to) { Answer(to).apply(); }
void answer_invite(const ApiCall& to, const InviteRequest& request) { Answer(to).invite(request); }
void answer_keeper(const ApiCall& to, const KeeperRequest& request) { Answer(to).keeper(request); }
void answer_secret(const ApiCall& to, const StepRequest& request) { Answer(to).secret(request); }
void answer_forget(const ApiCall& to, const MemberRequest& request) { Answer(to).forget(request); }

}  // namespace hearsay::host
