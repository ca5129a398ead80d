#include "config/network_plan.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "api/names.h"
#include "config/parse.h"
#include "config/queue_options.h"
#include "config/text/acl.h"
#include "config/text/duration.h"
#include "config/text/suggest.h"
#include "config/text/toml.h"
#include "config/text/typed.h"
#include "config/toml_value.h"
#include "config/validate.h"
#include "crypto/ids.h"

namespace hearsay::config {
namespace {

using SettingKind = api::QueueSetting::Kind;

// The daemon has the same limits. Here they let the whole file be checked before anything changes.
constexpr std::size_t kPlanRolesMax = 8, kPlanRoleSizeMax = 32, kPlanQueueNameSizeMax = 64,
                      kPlanPatternSizeMax = 255;

bool is_word_of(std::string_view word, std::string_view signs, std::size_t size_max) {
    return !word.empty() && word.size() <= size_max && std::ranges::all_of(word, [&](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || signs.find(c) != signs.npos;
    });
}

class PlanReading {
public:
    PlanReading(const std::string& file, std::vector<Problem>& problems)
        : file_(file), problems_(problems) {}

    void read(const Value& tables) {
        const std::string& kind = tables.name;
        if (kind == "network") {
            plan_.network = trimmed(text_of(tables));
            return;
        }
        const std::vector<std::string_view> kinds{"host", "ban", "acl", "restrict", "queue"};
        if (std::ranges::count(kinds, kind) == 0 || tables.type != ValueType::list)
            return report(tables,
                          "this file has only `network`, and the tables [[host]], [[ban]], "
                          "[[acl]], [[restrict]] and [[queue]]");
        plan_.has_queues |= kind == "queue";
        for (const Value& table : tables.items) {
            if (kind == "host") {
                plan_.hosts.push_back(read_host(table, {"key", "name", "roles"}));
                require_once(table, "name", small_letters(plan_.hosts.back().name));
            }
            if (kind == "ban") plan_.bans.push_back(read_host(table, {"key", "name"}));
            if (kind == "acl") read_acl(table);
            if (kind == "restrict") read_restriction(table);
            if (kind == "queue") read_queue(table);
        }
    }

    NetworkPlan take() { return std::move(plan_); }

private:
    void report(const Value& at, std::string what) {
        const std::string key = at.name.empty() ? "" : shown(at.name);
        problems_.push_back({file_, at.line, at.column, key, std::move(what)});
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

    std::vector<std::string> checked_roles(const Value& table, std::vector<std::string> roles) {
        std::ranges::sort(roles);
        roles.erase(std::unique(roles.begin(), roles.end()), roles.end());
        for (const std::string& role : roles)
            if (!is_word_of(role, "-", kPlanRoleSizeMax))
                report(table, in_quotes(role) + " is no role, which has 1 to 32 of a-z, 0-9 and -");
        if (roles.size() > kPlanRolesMax) report(table, "a table has at most 8 roles");
        return roles;
    }

    void check_pattern(const Value& table, const std::string& pattern,
                       std::size_t size_max = kPlanPatternSizeMax) {
        const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7f; };
        if (pattern.empty() || pattern.size() > size_max ||
            std::ranges::any_of(pattern, is_control))
            report(table, in_quotes(pattern) + " is no topic, which has 1 to " +
                              std::to_string(size_max) + " bytes and no control character");
    }

    bool flag_of(const Value& value) {
        if (value.type != ValueType::boolean)
            report(value, "is " + describe(value) + ", not true or false");
        return value.flag;
    }

    void require_once(const Value& table, const std::string& kind, const std::string& word) {
        if (!word.empty() && !seen_.emplace(kind, word).second)
            report(table, "the " + kind + " " + in_quotes(word) + " appears in two tables");
    }

    NetworkPlan::Host read_host(const Value& table, const std::vector<std::string_view>& keys) {
        check_keys(table, keys);
        NetworkPlan::Host host{small_letters(trimmed(text_at(table, "key"))),
                               text_at(table, "name"),
                               checked_roles(table, texts_at(table, "roles")), table.line};
        // An empty key, as from an unset variable of a template, must not pass for none.
        const bool has_key = std::ranges::count(table.items, "key", &Value::name) > 0;
        if (has_key ? !crypto::node_id_from_text(host.key) : host.name.empty())
            report(table,
                   "a host needs a name, or its full key as `hearsay key show` prints it there");
        if (!host.name.empty() && !is_valid_node_name(host.name))
            report(table, in_quotes(host.name) +
                              " is no host's name, which has 1 to 63 letters, digits and . _ -");
        require_once(table, "key", host.key);
        return host;
    }

    // Messages name the pattern as the file has it, without the prefix of its subject.
    void add_acl(const Value& table, const std::string& prefix, const std::string& pattern,
                 std::vector<std::string> roles) {
        const std::string subject = prefix + pattern;
        check_pattern(table, pattern,
                      kPlanPatternSizeMax - std::min(prefix.size(), kPlanPatternSizeMax));
        if (!seen_.emplace("topic", subject).second)
            report(table, "the topic " + in_quotes(pattern) + " appears in two tables");
        plan_.acls.push_back({subject, checked_roles(table, std::move(roles)), table.line});
    }

    // Stored exports have a restriction as an ACL with its reserved subject.
    void read_acl(const Value& table) {
        check_keys(table, {"topic", "roles", "answer"});
        const std::string topic = text_at(table, "topic");
        const auto roles = texts_at(table, "roles"), responders = texts_at(table, "answer");
        // An empty list could mean nobody, but would be stored as everybody.
        const bool has_empty_list = std::ranges::any_of(table.items, [](const Value& item) {
            return item.type == ValueType::list && item.items.empty();
        });
        if (topic.empty() || has_empty_list || (roles.empty() && responders.empty()))
            return report(table, "an [[acl]] needs a topic and roles, and no list may be empty");
        if (!roles.empty()) add_acl(table, "", topic, roles);
        if (!responders.empty()) add_acl(table, std::string(kAclAnswerPrefix), topic, responders);
    }

    void read_restriction(const Value& table) {
        check_keys(table, {"role", "topics"});
        const std::string role = text_at(table, "role");
        const std::vector<std::string> topics = texts_at(table, "topics");
        if (role.empty() || topics.empty() || std::ranges::count(topics, "") > 0)
            return report(table, "a [[restrict]] needs a role and topics");
        for (const std::string& topic : std::set(topics.begin(), topics.end()))
            add_acl(table, acl_subject({role, ""}), topic, {role});
    }

    // Returns the number that api::QueueSetting describes, for a size, a duration or a rate.
    std::optional<std::uint64_t> amount_in(const std::string& text, SettingKind kind,
                                           const Value& at) {
        std::string problem =
            kind == SettingKind::duration ? duration_doubt(text) : point_doubt(text);
        if (kind == SettingKind::rate) {
            const auto per_day = parse_job_rate(text);
            if (per_day) return *per_day;
            problem = in_quotes(text) + " " + std::string(job_rate_problem(per_day.error()));
        } else if (kind == SettingKind::size && problem.empty()) {
            if (const auto bytes = parse_size(text)) return *bytes;
            problem = in_quotes(text) + R"( is not a size, such as "500MiB")";
        } else if (problem.empty()) {
            const auto time = parse_duration(text == "never" || text == "0" ? "0s" : text);
            if (time && *time % std::chrono::milliseconds(1) == Duration{})
                return static_cast<std::uint64_t>(time->count());
            problem = in_quotes(text) + R"( is not a time with a unit from ms on, such as "2d")";
        }
        report(at, std::move(problem));
        return std::nullopt;
    }

    std::uint64_t setting_of(const Value& value, const api::QueueSetting& setting) {
        if (setting.kind == SettingKind::flag) return flag_of(value) ? 1 : 0;
        const bool is_count = setting.kind == SettingKind::count;
        std::optional<std::uint64_t> amount;
        if (value.type == ValueType::string && !is_count)
            amount = amount_in(value.text, setting.kind, value);
        else if (value.type != ValueType::integer || value.integer < 0)
            report(value, "is " + describe(value) + ", not " +
                              (is_count ? "a whole number from 0 on" : "a string with a unit"));
        else if (is_count)
            amount = static_cast<std::uint64_t>(value.integer);
        else
            amount = amount_in(
                std::to_string(value.integer) + (value.name == "expires_seconds" ? "s" : ""),
                setting.kind, value);
        if (amount && (*amount < setting.min || *amount > setting.max))
            report(value, *amount < setting.min ? "must be more than 0" : "is too large");
        return amount.value_or(0);
    }

    // Stored exports have "expires_seconds", and "fixed_topics", which now holds for every queue.
    void read_queue(const Value& table) {
        std::vector<std::string_view> keys{"name", "topics", "paused"};
        for (const api::QueueSetting& setting : api::kQueueSettings)
            keys.emplace_back(setting.name);
        keys.insert(keys.end(), {"expires_seconds", "fixed_topics"});
        check_keys(table, keys);
        NetworkPlan::Queue queue{text_at(table, "name"), texts_at(table, "topics"), {}};
        queue.line = table.line;
        for (const Value& item : table.items) {
            const std::string key = item.name == "expires_seconds" ? "expires" : item.name;
            if (!queue.given.insert(key).second) report(item, "repeats " + key);
            if (key == "paused") queue.is_paused = flag_of(item);
            for (const api::QueueSetting& setting : api::kQueueSettings)
                if (key == setting.name) setting.set(queue.settings, setting_of(item, setting));
        }
        if (!is_word_of(small_letters(queue.name), "._-@", kPlanQueueNameSizeMax))
            report(table, "a [[queue]] needs a name of 1 to 64 letters, digits and . _ - @");
        if (queue.topics.empty())
            queue.topics.push_back(std::string(api::kJobTopicPrefix) + queue.name);
        for (const std::string& pattern : queue.topics) check_pattern(table, pattern);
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
    if (plan.hosts.empty() && plan.bans.empty() && plan.acls.empty() && !plan.has_queues &&
        problems.empty())
        problems.push_back({file, 0, 0, "", "has no [[host]] table, nor any other"});
    std::ranges::stable_sort(problems, {}, &Problem::line);
    return plan;
}

std::string to_text(std::string_view kind, const NetworkPlan::Host& host) {
    return "[[" + std::string(kind) + "]]\nkey = " + toml_string(host.key) + "\n" +
           (host.name.empty() ? "" : "name = " + toml_string(host.name) + "\n") +
           list_line("roles", host.roles);
}

std::string to_text(const std::vector<NetworkPlan::Acl>& acls) {
    std::map<std::string, std::string> lines_by_topic;
    std::map<std::string, std::vector<std::string>> topics_by_role;
    for (const NetworkPlan::Acl& acl : acls) {
        const auto limit = role_limit_in(acl.subject);
        const auto answered = answered_pattern_in(acl.subject);
        if (limit && !limit->pattern.empty() && acl.roles == std::vector{std::string(limit->role)})
            topics_by_role[acl.roles.front()].emplace_back(limit->pattern);
        else if (answered && !answered->empty())
            lines_by_topic[std::string(*answered)] += list_line("answer", acl.roles);
        else
            lines_by_topic[acl.subject].insert(0, list_line("roles", acl.roles));
    }
    std::string text;
    for (const auto& [topic, lines] : lines_by_topic)
        text.append("\n[[acl]]\ntopic = ").append(toml_string(topic)).append("\n").append(lines);
    for (const auto& [role, topics] : topics_by_role)
        text += "\n[[restrict]]\nrole = " + toml_string(role) + "\n" + list_line("topics", topics);
    return text;
}

std::string to_text(const NetworkPlan::Queue& queue) {
    std::string text =
        "[[queue]]\nname = " + toml_string(queue.name) + "\n" + list_line("topics", queue.topics);
    const api::QueueChanges changes = api::changes_between({}, queue.settings);
    for (const api::QueueSetting& setting : api::kQueueSettings) {
        if (!changes.contains(setting.name)) continue;
        const std::string value = format_setting(setting, changes.at(setting.name));
        const bool is_bare =
            setting.kind == SettingKind::count || setting.kind == SettingKind::flag;
        text += setting.name + (" = " + (is_bare ? value : toml_string(value)) + "\n");
    }
    return text + (queue.is_paused ? "paused = true\n" : "");
}

}  // namespace hearsay::config
