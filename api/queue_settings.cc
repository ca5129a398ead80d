#include "api/queue_settings.h"

namespace hearsay::api {
namespace {

std::uint64_t setting_number(std::uint64_t count) { return count; }
std::uint64_t setting_number(JobRate rate) { return rate.per_day; }
std::uint64_t setting_number(Duration time) { return static_cast<std::uint64_t>(time.count()); }

}  // namespace

std::uint64_t QueueSetting::get(const QueueSettings& settings) const {
    return std::visit([&](auto field) { return setting_number(settings.*field); }, member);
}

void QueueSetting::set(QueueSettings& settings, std::uint64_t value) const {
    const auto assign = [&]<typename T>(Member<T> field) {
        if constexpr (std::is_same_v<T, JobRate>)
            settings.*field = JobRate{value};
        else
            settings.*field = static_cast<T>(value);
    };
    std::visit(assign, member);
}

QueueChanges changes_between(const QueueSettings& before, const QueueSettings& after) {
    QueueChanges changes;
    for (const QueueSetting& setting : kQueueSettings)
        if (setting.get(before) != setting.get(after)) changes[setting.name] = setting.get(after);
    return changes;
}

}  // namespace hearsay::api
