#include "config/show.h"

#include "config/keys.h"

namespace hearsay::config {

namespace {

bool is_new(const Key& key) {
    const std::string path = key.path();
    return key.section == "files" || path == "network.keeper" || path == "flood.rate" ||
           path == "flood.leaf" || path == "flood.topics" || path == "flood.site_tag";
}

std::string show(const Config& config, bool is_for_any) {
    const Config defaults;
    std::string text;
    std::string_view section;
    for (const Key& key : keys()) {
        const std::string value = value_text(key, config);
        const std::string usual = value_text(key, defaults);
        if (is_for_any && is_new(key) && value == usual) continue;
        if (key.section != section) {
            section = key.section;
            text += (text.empty() ? "[" : "\n[") + std::string(section) + "]\n";
        }
        text += std::string(key.name) + " = " + value;
        text += value == usual ? "\n" : "  # default " + usual + "\n";
    }
    return text;
}

}  // namespace

std::string show(const Config& config) { return show(config, false); }
std::string show_to_any(const Config& config) { return show(config, true); }

}  // namespace hearsay::config
