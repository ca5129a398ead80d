#pragma once

#include <grp.h>

#include <string>
#include <vector>

namespace hearsay::client {

// They include `primary`.
inline std::vector<gid_t> gids_of_user(const std::string& name, gid_t primary) {
    int count = 0;
    getgrouplist(name.c_str(), primary, nullptr, &count);
    std::vector<gid_t> ids(static_cast<std::size_t>(count), primary);
    getgrouplist(name.c_str(), primary, ids.data(), &count);
    return ids;
}

}  // namespace hearsay::client
