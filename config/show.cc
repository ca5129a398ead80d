#include "config/show.h"

#include "config/allow_lists.h"
#include "config/keys.h"
#include "config/topic_tables.h"

namespace hearsay::config {

namespace {

bool is_new(const Key& key) {
    const std::string path = key.path();
    return key.section == "files" || path == "network.keeper" || path == "flood.rate" ||
           path == "flood.leaf" || path == "flood.topics" || path == "flood.site_tag" ||
           path == "api.runners" || path == "api.keepers" || path == "api.topic" ||
           path == "api.account" || path == "flood.routed" || path == "api.memory" ||
           path == "listen.offload" || path == "link.migration" ||
           path == "flood.one_sequence";
}

// These two also change in files that have only the old keys flood.redundancy and flood.leaf.
bool is_left_out(const Key& key, bool has_default) {
    return key.path() == "flood.adaptive" || key.path() == "flood.auto_leaf" ||
           (is_new(key) && has_default);
}

std::string show(const Config& config, bool is_for_any) {
    const Config defaults;
    std::string text;
    std::string_view section;
    for (const Key& key : keys()) {
        const std::string value = value_text(key, config);
        const std::string usual = value_text(key, defaults);
        if (is_for_any && is_left_out(key, value == usual)) continue;
        if (key.section != section) {
            section = key.section;
            text += (text.empty() ? "[" : "\n[") + std::string(section) + "]\n";
        }
        if (key.kind == Kind::topics && value != usual) continue;
        text += std::string(key.name) + " = " + value;
        text += value == usual ? "\n" : "  # default " + usual + "\n";
    }
    // Last, because a key below such a table would belong to it.
    for (const Api::Topic& topic : config.api.topics)
        text += "\n[[api.topic]]\n" + topic_table_text(topic, "\n") + "\n";
    for (const Api::Account& account : config.api.accounts)
        text += "\n[[api.account]]\n" + account_table_text(account, "\n") + "\n";
    return text;
}

}  // namespace

std::string show(const Config& config) { return show(config, false); }
std::string show_to_any(const Config& config) { return show(config, true); }

}  // namespace hearsay::config
