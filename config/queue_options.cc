#include "config/queue_options.h"

#include <algorithm>

#include "config/text/duration.h"

namespace hearsay::config {

std::string option_of(const api::QueueSetting& setting) {
    std::string option = std::string("--") + setting.name;
    std::ranges::replace(option, '_', '-');
    return option;
}

std::string format_setting(const api::QueueSetting& setting, std::uint64_t value) {
    using enum api::QueueSetting::Kind;
    if (setting.kind == size) return format_size(value);
    if (setting.kind == rate) return format_job_rate(value);
    if (setting.kind == duration) return value == 0 ? "never" : format_duration(Duration(value));
    if (setting.kind == flag) return value == 0 ? "false" : "true";
    return std::to_string(value);
}

std::string options_for(const api::QueueChanges& changes) {
    std::string options;
    for (const api::QueueSetting& setting : api::kQueueSettings) {
        if (!changes.contains(setting.name)) continue;
        options += ' ' + option_of(setting);
        if (setting.kind != api::QueueSetting::Kind::flag)
            options += ' ' + format_setting(setting, changes.at(setting.name));
    }
    return options;
}

std::optional<std::string> kombu_prefix(const std::string& name, const std::string& pattern) {
    const std::size_t end = pattern.rfind("//");
    if (end == std::string::npos) return std::nullopt;
    const std::string prefix = pattern.substr(0, end + 1);
    std::string expected = prefix == "kombu/" ? "" : prefix;
    std::ranges::replace(expected, '/', '.');
    return name == expected + pattern.substr(end + 2) ? std::optional(prefix) : std::nullopt;
}

}  // namespace hearsay::config
