#pragma once

#include <array>
#include <map>
#include <string_view>
#include <variant>

#include "api/job_rate.h"
#include "base/time.h"

// The settings of a durable queue, apart from its patterns and holders. The record, the listing,
// requests, the command's options, exports and backups all follow the table kQueueSettings.
namespace hearsay::api {

struct QueueSettings {
    std::uint64_t max_jobs = 10'000'000;
    std::uint64_t max_bytes = std::uint64_t{10} << 30;
    std::uint64_t attempts = 0;     // 0: each worker has its own limit
    Duration expires{};             // 0: never
    std::uint64_t max_running = 0;  // 0: any number of jobs may run at once
    JobRate max_rate{};
    bool is_keyed = false;

    bool operator==(const QueueSettings&) const = default;
};

// Each rises when its settings change. A stored record may lack one, and then loses every merge.
struct QueueSettingVersions {
    std::uint64_t limits_version = 0;
    std::uint64_t attempts_version = 0;
    std::uint64_t expiry_version = 0;
    std::uint64_t running_version = 0;
    std::uint64_t rate_version = 0;

    bool operator==(const QueueSettingVersions&) const = default;
};

// Describes one member of QueueSettings. Code that treats all settings alike has the value as a
// number: a count, bytes, nanoseconds, jobs a day, or 1 for a flag that is set.
struct QueueSetting {
    enum class Kind : std::uint8_t { count, size, duration, rate, flag };
    template <typename T>
    using Member = T QueueSettings::*;

    const char* name;  // in JSON and TOML; the command's option has dashes for its underscores
    Kind kind;
    std::variant<Member<std::uint64_t>, Member<Duration>, Member<JobRate>, Member<bool>> member;
    // Settings that share a version merge as one. Without a version, a setting cannot be undone.
    std::uint64_t QueueSettingVersions::*version;
    const char* version_key;  // in the record; null if an earlier setting has it
    const char* help;
    std::uint64_t min = 0;  // where 0 is allowed, it is the default and turns the setting off
    std::uint64_t max = (std::uint64_t{1} << 53) - 1;  // JSON readers count exactly up to here

    std::uint64_t get(const QueueSettings& settings) const;
    void set(QueueSettings& settings, std::uint64_t value) const;
};

inline constexpr auto kQueueSettings = [] {
    using enum QueueSetting::Kind;
    using Versions = QueueSettingVersions;
    return std::to_array<QueueSetting>({
        {"max_jobs", count, &QueueSettings::max_jobs, &Versions::limits_version, "limits",
         "Refuse new jobs while the queue holds N jobs, failed ones included (default: 10000000)",
         1},
        {"max_bytes", size, &QueueSettings::max_bytes, &Versions::limits_version, nullptr,
         "Refuse new jobs while the queue's jobs take this much space (default: 10GiB)", 1},
        {"attempts", count, &QueueSettings::attempts, &Versions::attempts_version, "retries",
         "Mark a job as failed after N attempts; 0 uses each worker's limit", 0, UINT32_MAX},
        {"expires", duration, &QueueSettings::expires, &Versions::expiry_version, "expiry",
         "Delete the queue once it has had no jobs and no workers for this long (default: never)",
         0, INT64_MAX},
        {"max_running", count, &QueueSettings::max_running, &Versions::running_version, "runs",
         "Run at most N jobs at once, on all hosts together; 0 removes the limit"},
        {"max_rate", rate, &QueueSettings::max_rate, &Versions::rate_version, "rates",
         "Start jobs no faster than RATE, such as 10/s or 100/min, on all hosts together; 0 "
         "removes the limit",
         0, JobRate::kPerSecondMax * JobRate::kDaySeconds},
        {"keyed", flag, &QueueSettings::is_keyed, nullptr, nullptr,
         "Run the jobs of each --job-key one at a time and in order; cannot be undone"},
    });
}();

// New values for some settings, by their names.
using QueueChanges = std::map<std::string_view, std::uint64_t>;

// Returns the settings that differ, with the values that they have `after`.
QueueChanges changes_between(const QueueSettings& before, const QueueSettings& after);

// Lists a setting among the fields of a struct, as api/reply.h describes them.
void setting_field(auto& field, auto& self, const QueueSetting& setting) {
    const auto list = [&](auto member) {
        setting.min > 0 ? field.required(setting.name, self.*member)
                        : field.sparse(setting.name, self.*member);
    };
    std::visit(list, setting.member);
}

}  // namespace hearsay::api
