#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "config/settings/config.h"
#include "config/text/problem.h"
#include "config/value.h"

// The tables [[api.account]], from TOML and back. Their grammar is checked by validate.h.
namespace hearsay::config {

struct AllowList {
    std::string_view name;
    std::vector<std::string> Api::Account::*patterns;
};
// All keys of such a table but `users`.
inline constexpr std::array<AllowList, 8> kAllowLists{{{"publish", &Api::Account::publish},
                                                       {"read", &Api::Account::read},
                                                       {"ask", &Api::Account::ask},
                                                       {"answer", &Api::Account::answer},
                                                       {"work", &Api::Account::work},
                                                       {"manage", &Api::Account::manage},
                                                       {"get", &Api::Account::get},
                                                       {"set", &Api::Account::set}}};
inline constexpr std::string_view kEverybody = "*";

// The number of a user or a group, if the word is one.
std::optional<std::uint32_t> account_number(std::string_view word);

// The tables that `file` has. If one has the wrong shape: nothing, and every reason in `problems`.
std::optional<std::vector<Api::Account>> read_account_tables(const Value& value,
                                                             const std::string& file,
                                                             std::vector<Problem>& problems);

// The keys of one table as TOML, with `separator` between them. Empty lists are left out.
std::string account_table_text(const Api::Account& account, const std::string& separator);

}  // namespace hearsay::config
