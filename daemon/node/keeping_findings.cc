#include <algorithm>
#include <array>
#include <ctime>

#include "config/text/acl.h"
#include "config/text/escape.h"
#include "config/text/hint.h"
#include "config/text/pattern_doubt.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/node/findings.h"

namespace hearsay::host {
namespace {

using gossip::KeepingSnapshot;

template <typename Is>
std::vector<std::string> names_of(const KeepingSnapshot& keeping, Is is) {
    std::vector<std::string> names;
    for (const auto& host : keeping.hosts)
        if (is(host)) names.push_back(host.name.empty() ? crypto::short_text(host.id) : host.name);
    return names;
}

std::string hosts_text(const std::vector<std::string>& names, const char* one, const char* more) {
    return (names.size() == 1 ? std::string(one) : std::to_string(names.size()) + " " + more) +
           ": " + some_of(names);
}

// " on 2026-03-01": when that was decided about this host, by UTC.
std::string day_of_decision(const KeepingSnapshot& keeping, const crypto::NodeId& self) {
    for (const auto& host : keeping.hosts) {
        if (host.id != self || host.since_ms == 0) continue;
        const auto seconds = static_cast<std::time_t>(host.since_ms / 1000);
        std::tm parts{};
        gmtime_r(&seconds, &parts);
        std::array<char, 16> day{};
        std::strftime(day.data(), day.size(), " on %Y-%m-%d", &parts);
        return day.data();
    }
    return "";
}

void judge_this_host(const KeepingSnapshot& keeping, const crypto::NodeId& self,
                     std::vector<Finding>& findings) {
    const auto keepers = names_of(keeping, [](const auto& host) { return host.is_keeper; });
    const std::string where =
        keepers.empty() ? "on a host with the admin key" : "on " + some_of(keepers);
    if (keeping.own == gossip::Standing::out)
        findings.push_back({"banned",
                            Severity::error,
                            "this host was banned from the network" +
                                day_of_decision(keeping, self) + ", so other hosts ignore it",
                            {config::hint::sudo() + "hearsay network unban HOST   # " + where}});
    if (keeping.own == gossip::Standing::waiting)
        findings.push_back(
            {"waiting",
             Severity::error,
             "this host has not been admitted yet: it joined with an old token",
             {config::hint::sudo() + "hearsay network accept HOST   # " + where,
              config::hint::sudo() + "hearsay network join          # or here, with a new token"}});
    if (keeping.refused_topic)
        findings.push_back({"no_role",
                            Severity::notice,
                            "a message on " + *keeping.refused_topic +
                                " was refused: an ACL restricts that topic to other roles",
                            {"hearsay network rules"}});
}

// Releases up to 0.6.0 accepted an ACL such as "deploy/#", and their hosts take it literally.
void find_doubtful_acls(const KeepingSnapshot& keeping, std::vector<Finding>& findings) {
    for (const KeepingSnapshot::Rule& rule : keeping.rules) {
        const std::vector<std::string> meanings = config::possible_meanings(rule.pattern);
        // A role's limit with such a pattern permits too little, which its hosts notice.
        if (meanings.empty() || config::role_limit_in(rule.pattern)) continue;
        const std::string allow = config::hint::sudo() + "hearsay network allow ";
        std::string rest;
        for (const std::string& role : rule.roles) rest.append(" ").append(role);
        rest += "   # on an admin host";
        Finding finding{"doubtful_acl", Severity::notice,
                        std::string("the ACL '")
                            .append(rule.pattern)
                            .append("' is not written in hearsay's patterns, so it restricts ")
                            .append(some_of(meanings))
                            .append(" here, but not on hosts of 0.6.0")};
        for (const std::string& pattern : meanings)
            finding.commands.push_back(
                std::string(allow).append(config::shell_word(pattern)).append(rest));
        finding.commands.push_back(std::string(allow)
                                       .append(config::shell_word(rule.pattern))
                                       .append(" --everyone   # then"));
        findings.push_back(std::move(finding));
    }
}

}  // namespace

Finding untrusted_finding(const NetworkTrust& trust) {
    return {"untrusted_network",
            Severity::warning,
            "the user " + trust.changed_by +
                " has changed the network or its admin key, so roles and names in `from` and "
                "`files.senders` grant nothing on this host",
            {config::hint::sudo() + "hearsay network trust   # if that change was intended"}};
}

void find_keeping_problems(const NodeFacts& facts, std::vector<Finding>& findings) {
    const KeepingSnapshot& keeping = facts.keeping;
    judge_this_host(keeping, facts.status.id, findings);
    find_doubtful_acls(keeping, findings);
    if (facts.trust.suspends_grants()) findings.push_back(untrusted_finding(facts.trust));
    const auto waiting = names_of(keeping, [&](const auto& host) {
        return host.standing == gossip::Standing::waiting && host.is_here &&
               host.id != facts.status.id;
    });
    if (keeping.is_keeper && !waiting.empty())
        findings.push_back(
            {"hosts_wait",
             Severity::notice,
             hosts_text(waiting, "a host is waiting for approval",
                        "hosts are waiting for approval"),
             {config::hint::sudo() + "hearsay network accept HOST", "hearsay network rules"}});
    if (!keeping.claims.empty()) {
        std::vector<std::string> keys;
        for (const auto& claim : keeping.claims) keys.push_back(crypto::short_text(claim.keeper));
        findings.push_back({"keeper_claimed",
                            Severity::notice,
                            "neighbours trust an admin key that this host does not: " +
                                some_of(keys) + ". Confirm the key with the person who created it",
                            {"hearsay network keeper"}});
    }
}

}  // namespace hearsay::host
