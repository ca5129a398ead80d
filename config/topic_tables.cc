#include "config/topic_tables.h"

#include <set>

#include "config/keys.h"
#include "config/text/suggest.h"
#include "config/text/toml.h"
#include "config/text/typed.h"

namespace hearsay::config {
namespace {

constexpr std::size_t kTopicAccountsMax = 256;  // as in the other lists of [api]

class TopicReader {
public:
    TopicReader(const std::string& file, std::vector<Problem>& problems)
        : file_(file), problems_(problems) {}

    std::vector<Api::Topic> tables(const Value& value) {
        std::vector<Api::Topic> topics;
        if (value.type == ValueType::table)
            report(value, "", "each table begins with [[api.topic]], in double brackets");
        else if (value.type != ValueType::list)
            refuse_as_table(value);
        else
            for (const Value& item : value.items) topics.push_back(table(item));
        return topics;
    }

private:
    Api::Topic table(const Value& value) {
        Api::Topic topic;
        if (value.type != ValueType::table) {
            refuse_as_table(value);
            return topic;
        }
        std::set<std::string> seen;
        for (const Value& item : value.items) {
            const std::string name = small_letters(item.name);
            if (!seen.insert(name).second)
                report(item, name, "given twice in this table");
            else if (name == "match")
                topic.match = pattern(item);
            else if (name == "read")
                topic.read = accounts(item, name);
            else if (name == "write")
                topic.write = accounts(item, name);
            else
                refuse_key(item);
        }
        if (!seen.contains("match"))
            report(value, "", R"(this table has no match; add one, such as match = "db/*")");
        return topic;
    }

    std::string pattern(const Value& value) {
        if (value.type != ValueType::string)
            report(value, "match",
                   "expected one pattern in quotes, found " + describe(value) +
                       "; each pattern needs its own table");
        return value.text;
    }

    std::vector<std::string> accounts(const Value& value, const std::string& name) {
        std::vector<std::string> names;
        if (value.type != ValueType::list) {
            report(value, name,
                   "expected a list of strings, found " + describe(value) +
                       "; it is written like " + name + R"( = ["alice", "@wheel"])");
            return names;
        }
        if (value.items.size() > kTopicAccountsMax)
            report(value, name,
                   std::to_string(value.items.size()) + " entries are out of range; at most 256");
        for (const Value& item : value.items) {
            if (item.type != ValueType::string)
                report(item, name, "expected a string in the list, found " + describe(item));
            names.push_back(item.text);
        }
        return names;
    }

    void refuse_key(const Value& item) {
        // In TOML a key belongs to the last header above it.
        const std::string advice = find_key("api", item.name) != nullptr
                                       ? "; move this key of [api] above the first [[api.topic]]"
                                       : did_you_mean(item.name, kTopicKeys);
        report(item, "",
               "unknown key " + in_quotes(item.name) + "; [[api.topic]] has match, read, write" +
                   advice);
    }

    void refuse_as_table(const Value& value) {
        report(value, "",
               "expected a table, found " + describe(value) +
                   "; it begins with the line [[api.topic]] and has match, read, write");
    }

    void report(const Value& at, const std::string& name, const std::string& what) {
        problems_.push_back(
            {file_, at.line, at.column, name.empty() ? "api.topic" : "api.topic." + name, what});
    }

    const std::string& file_;
    std::vector<Problem>& problems_;
};

}  // namespace

std::optional<std::vector<Api::Topic>> read_topic_tables(const Value& value,
                                                         const std::string& file,
                                                         std::vector<Problem>& problems) {
    const std::size_t before = problems.size();
    std::vector<Api::Topic> topics = TopicReader(file, problems).tables(value);
    if (problems.size() != before) return std::nullopt;
    return topics;
}

std::string topic_table_text(const Api::Topic& topic, const std::string& separator) {
    std::string text = "match = " + toml_string(topic.match);
    const auto add = [&](const char* name, const std::vector<std::string>& accounts) {
        if (!accounts.empty()) text.append(separator).append(name).append(names_text(accounts));
    };
    add("read = ", topic.read);
    add("write = ", topic.write);
    return text;
}

}  // namespace hearsay::config
