#include <algorithm>
#include <map>

#include "config/text/hint.h"
#include "config/text/typed.h"
#include "daemon/node/findings.h"

namespace hearsay::host {
namespace {

using ListedHost = gossip::KeepingSnapshot::Host;

// As many as some_of() names.
constexpr std::size_t kAcceptancesShown = 3;

// `text` goes on from the hosts' names.
Finding acceptance_finding(std::string_view code, const std::vector<const ListedHost*>& hosts,
                           const char* text, bool is_advice) {
    Finding finding{code, Severity::notice, "", {}, is_advice};
    std::vector<std::string> names;
    for (const ListedHost* host : hosts) {
        names.push_back(host->name);
        if (finding.commands.size() < kAcceptancesShown)
            finding.commands.push_back(config::hint::sudo() + "hearsay network accept " +
                                       crypto::short_text(host->id) +
                                       "   # on a keeper, if this key is " + host->name + "'s");
    }
    finding.text = some_of(names) + ": " + text;
    return finding;
}

}  // namespace

void find_name_problems(const NodeFacts& facts, std::vector<Finding>& findings) {
    std::map<std::string, const ListedHost*> owners;
    for (const ListedHost& host : facts.keeping.hosts)
        if (host.is_confirmed) owners[config::small_letters(host.listed_name)] = &host;
    std::vector<const ListedHost*> unreachable;
    std::vector<const ListedHost*> unconfirmed;
    for (const ListedHost& host : facts.keeping.hosts) {
        if (host.standing != gossip::Standing::in || host.is_confirmed) continue;
        const auto owner = owners.find(config::small_letters(host.name));
        const bool is_renamed = !host.listed_name.empty() && host.listed_name != host.name;
        if (owner == owners.end()) {
            // The decisions beside an inherited roll may lack the acceptance of a listed host.
            if (host.listed_name == host.name && facts.inherited_hosts.contains(host.id))
                unconfirmed.push_back(&host);
        } else if (host.is_here && !owner->second->is_here && !is_renamed) {
            const auto former = facts.inherited_hosts.find(owner->second->id);
            const bool has_lost_name = former != facts.inherited_hosts.end() && former->second;
            (has_lost_name ? unconfirmed : unreachable).push_back(&host);
        }
    }
    if (!unreachable.empty())
        findings.push_back(acceptance_finding(
            "name_of_another_key", unreachable,
            "the name is confirmed for another key, which is offline, as after a reinstall. What "
            "is sent to the name does not reach the host that is online",
            false));
    if (!unconfirmed.empty())
        findings.push_back(acceptance_finding(
            "name_unconfirmed", unconfirmed,
            "--sealed refuses the name until it is confirmed for the host's key. This host's "
            "stored decisions may lack an earlier `network accept`",
            true));
}

}  // namespace hearsay::host
