#pragma once

#include <string>
#include <vector>

namespace hearsay::client {

// Advice for standard error after `hosts` have refused a run or a share: the `hearsay setup` line
// that allows the key `sender` there beside all who are allowed already.
std::string run_grant_hint(const std::vector<std::string>& hosts, const std::string& sender);
std::string files_grant_hint(const std::vector<std::string>& hosts, const std::string& sender);

}  // namespace hearsay::client
