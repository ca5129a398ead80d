#include "cli/doctor/local_access.h"

#include <algorithm>

#include "config/text/hint.h"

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

}  // namespace hearsay::client
