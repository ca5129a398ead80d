#include "config/queue_options.h"

#include <algorithm>

#include "config/text/duration.h"

namespace hearsay::config {

std::string option_of(const api::QueueSetting& setting) {
    std::string option = std::string("--") + setting.name;
    std::ranges::replace(option, '_', '-');
    return option;
}

std::string options_for(const api::QueueChanges& changes) {
    using enum api::QueueSetting::Kind;
    std::string options;
    for (const api::QueueSetting& setting : api::kQueueSettings) {
        if (!changes.contains(setting.name)) continue;
        const std::uint64_t value = changes.at(setting.name);
        options += ' ' + option_of(setting);
        if (setting.kind == count) options += ' ' + std::to_string(value);
        if (setting.kind == size) options += ' ' + format_size(value);
        if (setting.kind == rate) options += ' ' + format_job_rate(value);
        if (setting.kind == duration)
            options += ' ' + (value == 0 ? "never" : format_duration(Duration(value)));
    }
    return options;
}

}  // namespace hearsay::config
