#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/shared/host_addresses.h"
#include "cli/shared/host_groups.h"
#include "cli/shared/visit.h"

// Lists of hosts as people write and save them.
namespace hearsay::client {

// The parts between `separators`, without empty ones. A comma inside [ ] belongs to its range.
std::vector<std::string> split_host_words(std::string_view text, std::string_view separators);

// The words of --to in a file: one a line, or several names apart by spaces, commas or semicolons.
// `#` begins a comment, except in NAME#KEY. Or an Ansible inventory, in INI or YAML. The file is
// UTF-8. Throws LineMistake.
HostGroups parse_host_list(std::string_view bytes);
// `source` is FILE or FILE:GROUP, with "-" for standard input. Throws Stop.
VerifiedWords read_host_list(const Globals& globals, const std::string& source);

}  // namespace hearsay::client
