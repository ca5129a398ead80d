#include "config/show.h"

#include "config/allow_lists.h"
#include "config/keys.h"
#include "config/topic_tables.h"

namespace hearsay::config {

std::string show(const Config& config) {
    const Config defaults;
    std::string text;
    std::string_view section;
    for (const Key& key : keys()) {
        const std::string value = value_text(key, config);
        const std::string usual = value_text(key, defaults);
        if (key.section != section) {
            section = key.section;
            text += (text.empty() ? "[" : "\n[") + std::string(section) + "]\n";
        }
        if (key.kind == Kind::topics && value != usual) continue;
        // No value stands for its default: an empty list would be read as root alone.
        if (key.path() == "api.publishers") {
            text += value == usual ? "# publishers is not set\n" : "publishers = " + value + "\n";
            continue;
        }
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

}  // namespace hearsay::config
