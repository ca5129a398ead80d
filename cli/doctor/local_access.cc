#include "cli/doctor/local_access.h"

#include <algorithm>

#include "config/text/acl.h"
#include "config/text/hint.h"
#include "config/text/pattern_doubt.h"

namespace hearsay::client {

std::vector<Finding> unused_grants(const config::Api& api) {
    const std::string account = "_hearsay-files";
    std::vector<Finding> findings;
    const auto look_at = [&](const std::string& key, const std::vector<std::string>& list) {
        if (std::ranges::count(list, account) == 0) return;
        findings.push_back({"unused_grant",
                            key + " names " + account +
                                ", which has fixed rights and gains nothing from it; remove the "
                                "name, or write \"root\" if it is the only one",
                            {config::hint::edit_config() + "   # or its file in conf.d"},
                            true});
    };
    look_at("api.publishers", api.publishers);
    look_at("api.administrators", api.administrators);
    look_at("api.runners", api.runners);
    look_at("api.keepers", api.keepers);
    return findings;
}

std::vector<Finding> doubtful_acls(const api::Rules& rules) {
    std::vector<Finding> findings;
    for (const auto& [pattern, roles] : rules.topics) {
        const std::string doubt = config::pattern_warning(pattern);
        // A role's limit with such a pattern permits too little, which its hosts notice.
        if (doubt.empty() || roles.empty() || config::role_limit_in(pattern)) continue;
        findings.push_back(
            {"doubtful_acl",
             printable("an ACL does not protect the topics that it seems to: " + doubt),
             {config::hint::sudo() + "hearsay network allow " + shell_word(pattern) +
              " --everyone   # on an admin host, after you have added the right ACL"}});
    }
    return findings;
}

}  // namespace hearsay::client
