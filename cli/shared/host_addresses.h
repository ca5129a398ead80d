#pragma once

#include <string>
#include <vector>

#include "cli/shared/host_groups.h"
#include "cli/shared/visit.h"

namespace hearsay::client {

// An entry whose address is not known to be that of the member which its word selects.
struct AddressDoubt {
    std::string word;
    std::string text;
    bool is_another_member = false;  // else it may be the address of a NAT
};

struct VerifiedWords {
    std::vector<std::string> words;  // of --to, one for each entry
    std::vector<AddressDoubt> doubts;
};

// A name in an inventory is only an alias for its ansible_host, and staging often has the names of
// production, so the member of that name must have that address. Asks the daemon only if there is
// an address. `path` is for the texts.
VerifiedWords verified_words(const Globals& globals, const std::vector<HostEntry>& entries,
                             const std::string& path);

}  // namespace hearsay::client
