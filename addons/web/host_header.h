#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace hearsay::web {

// Whether a request with this Host header may be answered.
//
// A page elsewhere can make a name of its own lead to this host, and a browser would then let it
// read what is here (DNS rebinding). It cannot do that with an address, nor with "localhost", nor
// with a name that the operator has given.
bool is_known_host(std::string_view header, const std::vector<std::string>& names);

}  // namespace hearsay::web
