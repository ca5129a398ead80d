#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/settings/config.h"
#include "config/text/problem.h"
#include "config/value.h"

// The tables [[api.topic]], from TOML and back. Their grammar is checked by validate.h.
namespace hearsay::config {

inline constexpr std::array<std::string_view, 3> kTopicKeys{"match", "read", "write"};

// The tables that `file` has. If one has the wrong shape: nothing, and every reason in `problems`.
std::optional<std::vector<Api::Topic>> read_topic_tables(const Value& value,
                                                         const std::string& file,
                                                         std::vector<Problem>& problems);

// The keys of one table as TOML, with `separator` between them. Empty lists are left out.
std::string topic_table_text(const Api::Topic& topic, const std::string& separator);

}  // namespace hearsay::config
