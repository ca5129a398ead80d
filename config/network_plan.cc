#include "config/network_plan.h"

#include <algorithm>
#include <set>
#include <utility>

#include "config/parse.h"
#include "config/text/duration.h"
#include "config/text/pattern_doubt.h"
#include "config/text/suggest.h"
#include "config/text/toml.h"
#include "config/text/typed.h"
#include "config/toml_value.h"
#include "crypto/ids.h"

namespace hearsay::config {
namespace {

using SettingKind = api::QueueSetting::Kind;

constexpr std::uint64_t kNanosecondsPerSecond = 1'000'000'000;

std::string plan_key_of(const api::QueueSetting& setting) {
    return setting.name + std::string(setting.kind == SettingKind::duration ? "_seconds" : "");
}

// A duration is rounded up to seconds.
std::string plan_value_of(const api::QueueSetting& setting, std::uint64_t value) {
    if (setting.kind == SettingKind::flag) return "true";
    if (setting.kind == SettingKind::rate) return toml_string(format_job_rate(value));
    const bool is_duration = setting.kind == SettingKind::duration;
    return std::to_string(is_duration ? (value - 1) / kNanosecondsPerSecond + 1 : value);
}

class PlanReading {
public:
    PlanReading(const std::string& file, std::vector<Problem>& problems)
        : file_(file), problems_(problems) {}

    void read(const Value& tables) {
        if (tables.name == "queue" && tables.type == ValueType::list) {
            for (const Value& table : tables.items) read_queue(table);
            return;
        }
        if ((tables.name != "host" && tables.name != "acl") || tables.type != ValueType::list)
            return report(tables,
                          "this file has only [[host]] and [[acl]] tables, and [[queue]] tables");
        for (const Value& table : tables.items)
            tables.name == "host" ? read_host(table) : read_acl(table);
    }

    NetworkPlan take() { return std::move(plan_); }

private:
    void report(const Value& at, std::string what) {
        problems_.push_back({file_, at.line, at.column, shown(at.name), std::move(what)});
    }

    void check_keys(const Value& table, const std::vector<std::string_view>& known) {
        for (const Value& item : table.items)
            if (std::ranges::count(known, item.name) == 0)
                report(item, "is not a key of this table" + did_you_mean(item.name, known));
    }

    std::string text_of(const Value& value) {
        if (value.type != ValueType::string)
            report(value, "is " + describe(value) + ", not a string");
        return value.text;
    }

    std::string text_at(const Value& table, const std::string& key) {
        const auto found = std::ranges::find(table.items, key, &Value::name);
        return found == table.items.end() ? "" : text_of(*found);
    }

    std::vector<std::string> texts_at(const Value& table, const std::string& key) {
        std::vector<std::string> texts;
        const auto found = std::ranges::find(table.items, key, &Value::name);
        if (found == table.items.end()) return texts;
        if (found->type != ValueType::list) report(*found, R"(is a list, such as ["ops"])");
        texts.reserve(found->items.size());
        for (const Value& item : found->items) texts.push_back(text_of(item));
        return texts;
    }

    // An empty value if the key is missing.
    Value value_at(const Value& table, const std::string& key, ValueType type) {
        const auto found = std::ranges::find(table.items, key, &Value::name);
        if (found == table.items.end()) return {};
        if (found->type != type)
            report(*found, "is " + describe(*found) + ", not " + std::string(to_text(type)));
        if (found->integer < 0) report(*found, "must not be negative");
        return *found;
    }

    void require_once(const Value& table, const std::string& kind, const std::string& word) {
        if (!word.empty() && !seen_.emplace(kind, word).second)
            report(table, "the " + kind + " " + in_quotes(word) + " appears in two tables");
    }

    void read_host(const Value& table) {
        check_keys(table, {"key", "name", "roles"});
        NetworkPlan::Host host{small_letters(trimmed(text_at(table, "key"))),
                               text_at(table, "name"), texts_at(table, "roles"), table.line};
        if (!crypto::node_id_from_text(host.key))
            report(table, "a [[host]] needs its full key, as `hearsay key show` prints it there");
        require_once(table, "key", host.key);
        require_once(table, "name", small_letters(host.name));
        plan_.hosts.push_back(std::move(host));
    }

    void read_acl(const Value& table) {
        check_keys(table, {"topic", "roles"});
        NetworkPlan::Acl acl{text_at(table, "topic"), texts_at(table, "roles"), table.line};
        if (acl.topic.empty() || acl.roles.empty())
            report(table, "an [[acl]] needs a topic and roles");
        require_once(table, "topic", acl.topic);
        plan_.acls.push_back(std::move(acl));
    }

    // Returns 0 if the key is missing, which stands for the default.
    std::uint64_t setting_at(const Value& table, const api::QueueSetting& setting) {
        const std::string key = plan_key_of(setting);
        if (setting.kind == SettingKind::flag)
            return value_at(table, key, ValueType::boolean).flag ? 1 : 0;
        const auto found = std::ranges::find(table.items, key, &Value::name);
        if (found == table.items.end()) return 0;
        if (setting.kind == SettingKind::rate) {
            const auto per_day = parse_job_rate(found->text);
            if (!per_day) report(*found, std::string(job_rate_problem(per_day.error())));
            return per_day ? *per_day : 0;
        }
        const std::int64_t number = value_at(table, key, ValueType::integer).integer;
        const auto unit = setting.kind == SettingKind::duration ? kNanosecondsPerSecond : 1;
        if (std::cmp_greater(number, setting.max / unit))
            report(*found, "is at most " + std::to_string(setting.max / unit));
        return static_cast<std::uint64_t>(number) * unit;
    }

    // The exports of 0.6.0 have "fixed_topics", which now holds for every queue.
    void read_queue(const Value& table) {
        std::vector<std::string> keys{"name", "topics", "paused", "fixed_topics"};
        std::ranges::transform(api::kQueueSettings, std::back_inserter(keys), plan_key_of);
        check_keys(table, {keys.begin(), keys.end()});
        NetworkPlan::Queue queue{text_at(table, "name"),
                                 texts_at(table, "topics"),
                                 {},
                                 value_at(table, "paused", ValueType::boolean).flag};
        for (const api::QueueSetting& setting : api::kQueueSettings)
            if (const std::uint64_t value = setting_at(table, setting); value != 0)
                setting.set(queue.settings, value);
        if (queue.name.empty() || queue.topics.empty())
            report(table, "a [[queue]] needs a name and topics");
        for (const std::string& pattern : queue.topics)
            if (std::string doubt = pattern_warning(pattern); !doubt.empty())
                report(table, std::move(doubt));
        require_once(table, "queue", queue.name);
        plan_.queues.push_back(std::move(queue));
    }

    const std::string& file_;
    std::vector<Problem>& problems_;
    NetworkPlan plan_;
    std::set<std::pair<std::string, std::string>> seen_;
};

std::string list_line(const std::string& key, const std::vector<std::string>& texts) {
    std::string list;
    for (const std::string& text : texts)
        list.append(list.empty() ? "" : ", ").append(toml_string(text));
    return texts.empty() ? "" : key + " = [" + list + "]\n";
}

}  // namespace

NetworkPlan read_network_plan(std::string_view text, const std::string& file,
                              std::vector<Problem>& problems) {
    PlanReading reading(file, problems);
    for (const toml::table& part : parse(text, file, problems))
        for (const auto& [key, node] : part) {
            Value tables = value_of(node);
            tables.name = key.str();
            reading.read(tables);
        }
    NetworkPlan plan = reading.take();
    if (plan.hosts.empty() && problems.empty())
        problems.push_back({file, 0, 0, "", "has no [[host]] table"});
    return plan;
}

std::string to_text(const NetworkPlan::Host& host) {
    return "[[host]]\nkey = " + toml_string(host.key) + "\n" +
           (host.name.empty() ? "" : "name = " + toml_string(host.name) + "\n") +
           list_line("roles", host.roles);
}

std::string to_text(const NetworkPlan::Acl& acl) {
    return "[[acl]]\ntopic = " + toml_string(acl.topic) + "\n" + list_line("roles", acl.roles);
}

std::string to_text(const NetworkPlan::Queue& queue) {
    std::string text =
        "[[queue]]\nname = " + toml_string(queue.name) + "\n" + list_line("topics", queue.topics);
    for (const api::QueueSetting& setting : api::kQueueSettings)
        if (const std::uint64_t value = setting.get(queue.settings); value != 0)
            text += plan_key_of(setting) + " = " + plan_value_of(setting, value) + "\n";
    return text + (queue.is_paused ? "paused = true\n" : "");
}

}  // namespace hearsay::config
