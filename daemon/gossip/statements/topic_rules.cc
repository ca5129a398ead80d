#include "daemon/gossip/statements/topic_rules.h"

#include <algorithm>

#include "config/text/glob.h"

namespace hearsay::gossip {
namespace {

bool share_one(const std::vector<std::string>& a, const std::vector<std::string>& b) {
    return std::any_of(a.begin(), a.end(), [&](const std::string& role) {
        return std::find(b.begin(), b.end(), role) != b.end();
    });
}

}  // namespace

bool TopicRules::allows(const std::vector<std::string>& roles, std::string_view topic) {
    const Needed& needed = needed_for(topic);
    return std::all_of(needed.begin(), needed.end(),
                       [&](const auto* wanted) { return share_one(*wanted, roles); });
}

std::uint64_t TopicRules::hash_of_needed(std::string_view topic) {
    std::string text;
    for (const std::vector<std::string>* const roles : needed_for(topic)) {
        for (const std::string& role : *roles) text += role + ' ';
        text += ';';
    }
    return std::hash<std::string>{}(text);
}

const TopicRules::Needed& TopicRules::needed_for(std::string_view topic) {
    const auto known = found_.find(topic);
    if (known != found_.end()) return known->second;
    if (found_.size() >= kTopicsKept) found_.clear();
    Needed& needed = found_[std::string(topic)];
    decisions_.for_each(About::topics, [&](const SignedDecision& rule) {
        if (!rule.says.is_out && config::glob_matches(rule.says.subject, topic))
            needed.push_back(&rule.says.roles);
    });
    return needed;
}

}  // namespace hearsay::gossip
