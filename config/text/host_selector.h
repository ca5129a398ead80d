#pragma once

#include <span>
#include <string>
#include <string_view>

// Words that select hosts. docs/operate/ACCESS-CONTROL.md has the policies as a table.
namespace hearsay::config {

struct HostFacts {
    std::string_view key;
    std::string_view name;   // chosen by the host itself; empty: not known
    std::string_view label;  // the name, as NAME#KEY while another host has it too
    std::span<const std::string> roles;
};

// What a word may mean in one place. "@ROLE" and a whole key are accepted everywhere.
struct SelectorPolicy {
    enum class Names {
        none,       // where a word grants rights that a self-chosen name must not get
        exact,      // the name, or the current label
        any_case,   // also the name in other letters
        any_label,  // also NAME#KEY with any part of the key
    };

    Names names;
    std::size_t key_prefix_min;
    bool accepts_bare_role;
    bool accepts_wildcard;
    const char* ambiguous_means;  // for a word that is both a role and a host's name
};

// 80 bits of a key: too many for a host to generate a key that begins the same.
inline constexpr std::size_t kGrantKeyPrefixMin = 16;

namespace selectors {
using Names = SelectorPolicy::Names;
inline constexpr SelectorPolicy kHandlerFrom{Names::exact, kGrantKeyPrefixMin, true, true,
                                             "the role"};
inline constexpr SelectorPolicy kRunFrom{Names::none, kGrantKeyPrefixMin, false, false, "neither"};
inline constexpr SelectorPolicy kFileSenders{Names::none, kGrantKeyPrefixMin, true, true,
                                             "the role"};
inline constexpr SelectorPolicy kPrefer{Names::any_case, 8, false, false, "the host"};
// `--to`, and HOST in commands. For `--to` the daemon tries a bare word as a role if no host fits.
inline constexpr SelectorPolicy kMember{Names::any_label, 4, false, false, "the host"};
}  // namespace selectors

bool selects(const SelectorPolicy& policy, std::string_view word, const HostFacts& host);

// Whether both a role and a host could have this name.
bool may_be_ambiguous(std::string_view word);
// For when they do: what it means here, and what to write instead.
std::string ambiguity_warning(const SelectorPolicy& policy, const std::string& word);

}  // namespace hearsay::config
