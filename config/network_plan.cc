#include "config/network_plan.h"

#include <algorithm>
#include <set>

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

    std::uint64_t rate_at(const Value& table, const std::string& key) {
        const auto found = std::ranges::find(table.items, key, &Value::name);
        if (found == table.items.end()) return 0;
        const auto per_day = parse_job_rate(found->text);
        if (!per_day) report(*found, std::string(job_rate_problem(per_day.error())));
        return per_day ? *per_day : 0;
    }

    // The exports of 0.6.0 have "fixed_topics", which now holds for every queue.
    void read_queue(const Value& table) {
        check_keys(table, {"name", "topics", "max_jobs", "max_bytes", "attempts", "expires_seconds",
                           "fixed_topics", "paused", "max_running", "max_rate", "keyed"});
        const auto number = [&](const char* key) {
            return static_cast<std::uint64_t>(value_at(table, key, ValueType::integer).integer);
        };
        NetworkPlan::Queue queue{text_at(table, "name"),
                                 texts_at(table, "topics"),
                                 number("max_jobs"),
                                 number("max_bytes"),
                                 number("attempts"),
                                 number("expires_seconds"),
                                 value_at(table, "paused", ValueType::boolean).flag,
                                 number("max_running"),
                                 rate_at(table, "max_rate"),
                                 value_at(table, "keyed", ValueType::boolean).flag};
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
    const auto line = [](const std::string& key, std::uint64_t number) {
        return number == 0 ? "" : key + " = " + std::to_string(number) + "\n";
    };
    return "[[queue]]\nname = " + toml_string(queue.name) + "\n" +
           list_line("topics", queue.topics) + line("max_jobs", queue.max_jobs) +
           line("max_bytes", queue.max_bytes) + line("attempts", queue.attempts) +
           line("expires_seconds", queue.expires_seconds) + line("max_running", queue.max_running) +
           (queue.max_rate_per_day == 0
                ? ""
                : "max_rate = " + toml_string(format_job_rate(queue.max_rate_per_day)) + "\n") +
           (queue.is_keyed ? "keyed = true\n" : "") + (queue.is_paused ? "paused = true\n" : "");
}

}  // namespace hearsay::config
