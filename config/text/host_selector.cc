#include "config/text/host_selector.h"

#include <algorithm>

#include "config/text/typed.h"

namespace hearsay::config {
namespace {

constexpr std::string_view kKeyAlphabet = "abcdefghijklmnopqrstuvwxyz234567";
constexpr std::string_view kRoleAlphabet = "abcdefghijklmnopqrstuvwxyz0123456789-";
constexpr std::size_t kRoleSizeMax = 32;

bool has_role(const HostFacts& host, std::string_view role) {
    return std::find(host.roles.begin(), host.roles.end(), role) != host.roles.end();
}

bool has_name(const HostFacts& host, std::string_view word, SelectorPolicy::Names names) {
    using Names = SelectorPolicy::Names;
    if (names == Names::none) return false;
    if (word == host.name || word == host.label) return true;
    if (names == Names::any_case) return small_letters(word) == small_letters(host.name);
    const std::size_t mark = word.rfind('#');
    if (names != Names::any_label || mark == word.npos || mark == 0 || word.ends_with('#'))
        return false;
    return word.substr(0, mark) == host.name && host.key.starts_with(word.substr(mark + 1));
}

}  // namespace

bool selects(const SelectorPolicy& policy, std::string_view word, const HostFacts& host) {
    if (word.empty()) return false;
    if (word == "*") return policy.accepts_wildcard;
    if (word.starts_with('@')) return has_role(host, word.substr(1));
    // A host may call itself by the key of another.
    if (word.size() == host.key.size() && word.find_first_not_of(kKeyAlphabet) == word.npos)
        return word == host.key;
    return (word.size() >= policy.key_prefix_min && host.key.starts_with(word)) ||
           (policy.accepts_bare_role && has_role(host, word)) || has_name(host, word, policy.names);
}

bool may_be_ambiguous(std::string_view word) {
    return word.size() <= kRoleSizeMax && word.find_first_not_of(kRoleAlphabet) == word.npos;
}

std::string ambiguity_warning(const SelectorPolicy& policy, const std::string& word) {
    return "\"" + word + "\" is both a role and a host, and means " + policy.ambiguous_means +
           " here; write @" + word +
           " for the role, or the key that `hearsay members` shows for the host";
}

}  // namespace hearsay::config
