#pragma once

#include <string>
#include <string_view>

namespace hearsay::services {

enum class Transport { udp, tcp };

// The reply to a message of DNS, by the table in `names_file`; empty: it gets none. Names outside
// the zone are refused, nothing is passed on, and nothing may be cached, not even "no such name".
std::string answer_query(std::string_view message, Transport transport,
                         const std::string& names_file);

}  // namespace hearsay::services
