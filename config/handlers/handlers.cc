#include "config/handlers/handlers.h"

#include <algorithm>
#include <array>

#include "api/names.h"
#include "config/file_writers.h"
#include "config/parse.h"
#include "config/read_files.h"
#include "config/text/duration.h"
#include "config/text/pattern_doubt.h"
#include "config/text/suggest.h"
#include "config/text/toml.h"
#include "config/text/typed.h"
#include "config/toml_value.h"
#include "config/validate.h"

namespace hearsay::config {
namespace {

constexpr std::array<std::string_view, 17> kHandlerKeys{
    "topic", "from",   "run",   "user",  "timeout", "answer",       "again",           "once",
    "file",  "sealed", "group", "queue", "grace",   "cut_off_wait", "final_exit_code", "ordered",
    "retry"};
constexpr std::size_t kTopicMax = 255;
constexpr Duration kTimeoutMax = std::chrono::hours(24);

std::string list_of(const std::string& text, const char* parting) {
    std::string list;
    for (std::size_t at = 0; at < text.size();) {
        const std::size_t end = std::min(text.find_first_of(parting, at), text.size());
        if (end > at) list += (list.empty() ? "" : ", ") + toml_string(text.substr(at, end - at));
        at = end + 1;
    }
    return "[" + list + "]";
}

bool can_be_publisher(std::string_view word) {
    if (word.starts_with('@'))
        return word.size() > 1 &&
               word.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-", 1) == word.npos;
    const std::size_t sign = word.find('#');  // a label
    return word == "*" || (is_valid_node_name(word.substr(0, sign)) &&
                           (sign == word.npos || is_valid_node_name(word.substr(sign + 1))));
}

bool is_group_name(std::string_view name) {
    constexpr std::size_t kNameMax = 64;
    return name.size() <= kNameMax && small_letters(name).find_first_not_of(
                                          "abcdefghijklmnopqrstuvwxyz0123456789._-@") == name.npos;
}

// What to write for a word of `from` that is no name, key or role.
std::string publisher_hint(const std::string& word) {
    std::string plain(trimmed(as_typed(word)));
    if (plain.starts_with('@')) plain = small_letters(plain);
    if (can_be_publisher(plain)) return "write " + toml_string(plain);
    if (const std::size_t sign = plain.find('='); sign != plain.npos)
        return "tags are not accepted here, because each host chooses its own; a role from "
               "`hearsay network role` is written " +
               in_quotes("@" + plain.substr(sign + 1));
    if (plain.find_first_of("*?") != plain.npos)
        return "the only pattern allowed is \"*\"; name each host, or a role such as \"@ops\"";
    if (plain.find_first_of(" ,;") != plain.npos) return "write " + list_of(plain, " ,;");
    return "a name has A-Z a-z 0-9 . _ -, and a role after its @ a-z 0-9 -";
}

// For a program that is not named by its whole path.
std::string path_hint(const std::string& program) {
    std::string whole(trimmed(program));
    if (whole.starts_with("~/") || whole.starts_with("$HOME/"))
        whole = "/home/USER" + whole.substr(whole.find('/'));
    else if (!whole.starts_with('/'))
        whole = "/usr/bin/" + whole.substr(whole.substr(0, whole.find(' ')).rfind('/') + 1);
    return "give the program's absolute path, as run = " + list_of(whole, " ") +
           "; there is no shell";
}

// For a whole command in one string.
std::string command_hint(const std::string& line) {
    if (line.find_first_of("|&;<>$`'\"*") != line.npos || line.find(" ~") != line.npos)
        return "write run = [\"/bin/sh\", \"-c\", " + toml_string(line) + "]";
    return line.starts_with('/') ? "write run = " + list_of(line, " ") : path_hint(line);
}

class HandlerReading {
public:
    explicit HandlerReading(const std::string& name) { result_.file = name; }

    HandlerFile run(std::string_view text) {
        for (const toml::table& part : parse(text, result_.file, result_.problems))
            for (const auto& [key, node] : part) read(key, node);
        for (Problem& problem : result_.problems)  // the parser knows sections alone
            for (const std::string table : {"on", "run"})
                if (problem.key.starts_with("\"[" + table + "\""))
                    problem.key.replace(0, table.size() + 3, table);
        result_.says_nothing = result_.handlers.empty() && result_.problems.empty();
        if (result_.says_nothing)
            result_.problems.push_back(
                {result_.file, 0, 0, "", "is empty; a handler begins with the line [[on]]"});
        return std::move(result_);
    }

private:
    void read(const toml::key& key, const toml::node& node) {
        const toml::source_position at = key.source().begin;
        const toml::array* const tables = node.as_array();
        if (key.str() == "on" && tables != nullptr && tables->is_array_of_tables()) {
            for (const toml::node& table : *tables) read_handler(value_of(table));
            return;
        }
        if (key.str() == "run" && node.is_table()) return read_permission(value_of(node));
        if (key.str() == "run" && tables != nullptr && tables->is_array_of_tables()) {
            for (const toml::node& table : *tables) read_permission(value_of(table));
            return;
        }
        report(at.line, at.column, shown(key.str()),
               "a handler begins with the line [[on]], and its keys go below it");
    }

    Handler begin_table(const Value& table, const char* name) {
        table_ = name;
        Handler handler;
        handler.line = table.line;
        const std::size_t slash = result_.file.rfind('/');
        handler.name = result_.file.substr(slash == std::string::npos ? 0 : slash + 1);
        if (!result_.handlers.empty())
            handler.name += "#" + std::to_string(result_.handlers.size() + 1);
        return handler;
    }

    void read_permission(const Value& table) {
        const std::size_t before = result_.problems.size();
        Handler handler = begin_table(table, "run");
        handler.topic = api::kRunTopic;
        handler.answer = handler.takes_orders = true;
        handler.timeout = std::chrono::hours(1);  // an upgrade is not to be cut short
        for (const Value& value : table.items)
            if (value.name == "from")
                take_proven(value, handler.from);
            else if (value.name == "user" || value.name == "timeout" || value.name == "sealed")
                take(value, handler);
            else
                report(value.line, value.column, "run." + shown(value.name),
                       "unknown key; [[run]] has from, user, timeout, sealed");
        result_.handlers.push_back(handler);
        if (result_.problems.size() > before) return;
        if (handler.from.empty())
            report(table.line, table.column, "run",
                   "from is missing: who may run commands, as [\"@ops\"]");
        if (handler.user.empty()) report(table.line, table.column, "run", missing_text("user"));
    }

    void take_proven(const Value& value, std::vector<std::string>& words) {
        take_list(value, words);
        for (const std::string& word : words)
            if (!is_key_word(word) && !(word.starts_with('@') && can_be_publisher(word)))
                refuse(value, in_quotes(word) +
                                  " proves nothing; write a role as \"@ops\", or the key that "
                                  "`hearsay key show` prints on that host");
    }

    void read_handler(const Value& table) {
        const std::size_t before = result_.problems.size();
        Handler handler = begin_table(table, "on");
        for (const Value& value : table.items) take(value, handler);
        if (handler.is_worker() && (!handler.file.empty() || handler.answer || handler.once))
            report(table.line, table.column, "on",
                   std::string(handler.group.empty() ? "queue" : "group") +
                       " cannot be combined with file, answer or once");
        if (!handler.group.empty() && !handler.queue.empty())
            report(table.line, table.column, "on", "queue cannot be combined with group");
        for (const Value& value : table.items) {
            if (handler.queue.empty() && (value.name == "grace" || value.name == "cut_off_wait"))
                refuse(value, "this needs queue");
            if (handler.is_worker() && (value.name == "ordered" || value.name == "retry"))
                refuse(value, "this cannot be combined with queue or group");
        }
        if (!handler.file.empty()) {
            if (!handler.topic.empty() || handler.answer || handler.once)
                report(table.line, table.column, "on",
                       "file cannot be combined with topic, answer or once");
            handler.topic = api::kWholeFileTopic;
        }
        handler.names_only_queue = !handler.queue.empty() && handler.topic.empty();
        if (handler.names_only_queue) handler.topic = "*";
        result_.handlers.push_back(handler);
        if (result_.problems.size() > before) return;
        const std::pair<std::string_view, bool> needed[] = {{"topic", handler.topic.empty()},
                                                            {"from", handler.from.empty()},
                                                            {"run", handler.run.empty()},
                                                            {"user", handler.user.empty()}};
        for (const auto& [key, is_missing] : needed)
            if (is_missing) report(table.line, table.column, "on", missing_text(key));
    }

    static std::string missing_text(std::string_view key) {
        const std::string text = std::string(key) + " is missing: ";
        if (key == "topic") return text + "the topic of the messages to handle";
        if (key == "from")
            return text +
                   "the keys, names or roles of the hosts whose messages it handles; [\"*\"] is "
                   "every host";
        if (key == "run")
            return text + "the program and its arguments, such as [\"/usr/local/bin/deploy\"]";
        return text + "the user that runs the command";
    }

    void take(const Value& value, Handler& handler) {
        const std::string& key = value.name;
        if (key == "topic") {
            take_text(value, handler.topic);
            if (handler.topic.size() > kTopicMax) refuse(value, "a topic has at most 255 bytes");
            if (const auto bare = trimmed(handler.topic); bare != handler.topic)
                note_dead(value, in_quotes(handler.topic) + " begins or ends with a space; write " +
                                     in_quotes(bare));
            else if (const std::string doubt = pattern_warning(handler.topic); !doubt.empty())
                note_dead(value, doubt + ". Write ? for such a character itself");
        } else if (key == "file") {
            take_text(value, handler.file);
            if (handler.file.find('/') != std::string::npos)
                refuse(value, "this is the name that it is shared under, without a directory");
        } else if (key == "group" || key == "queue") {
            std::string& name = key == "group" ? handler.group : handler.queue;
            take_text(value, name);
            if (!is_group_name(name))
                refuse(value, "a " + key + "'s name has 1 to 64 letters, digits and . _ - @");
        } else if (key == "user") {
            take_text(value, handler.user);
        } else if (key == "from") {
            take_list(value, handler.from);
            if (std::ranges::count(handler.from, "") > 0)
                refuse(value, "a host name cannot be empty");
            for (const std::string& word : handler.from)
                if (!word.empty() && !can_be_publisher(word))
                    note_dead(value, in_quotes(word) + " matches no host: " + publisher_hint(word));
        } else if (key == "run") {
            take_list(value, handler.run);
            if (!handler.run.empty() && !handler.run[0].starts_with('/'))
                refuse(value, path_hint(handler.run[0]));
        } else if (key == "timeout") {
            take_duration(value, handler.timeout, std::chrono::seconds(1), kTimeoutMax);
        } else if (key == "cut_off_wait" && is_forever(value.text)) {
            handler.cut_off_wait = Duration::max();
        } else if (key == "grace" || key == "cut_off_wait") {
            take_duration(value, key == "grace" ? handler.grace : handler.cut_off_wait, {},
                          kLeaseTimeMax);
            // The library takes 0 for the default, so no wait is its shortest one.
            if (key == "cut_off_wait" && handler.cut_off_wait == Duration{})
                handler.cut_off_wait = std::chrono::milliseconds(1);
        } else if (key == "final_exit_code") {
            if (value.type != ValueType::integer || value.integer < 1 || value.integer > 255)
                return refuse(value, "expected 1 to 255 without quotes, found " + describe(value));
            handler.final_exit_code = static_cast<int>(value.integer);
        } else if (key == "answer") {
            take_flag(value, handler.answer);
        } else if (key == "again") {
            take_flag(value, handler.again);
        } else if (key == "ordered") {
            take_flag(value, handler.ordered);
        } else if (key == "retry") {
            take_flag(value, handler.retry);
        } else if (key == "once") {
            take_flag(value, handler.once);
        } else if (key == "sealed") {
            take_flag(value, handler.sealed);
        } else {
            std::string known;
            for (const std::string_view name : kHandlerKeys)
                known += (known.empty() ? "" : ", ") + std::string(name);
            report(value.line, value.column, "on." + shown(key),
                   "unknown key; [[on]] has " + known + did_you_mean(key, kHandlerKeys));
        }
    }

    void take_text(const Value& value, std::string& text) {
        if (value.type == ValueType::string && !value.text.empty())
            text = value.text;
        else
            refuse(value, "expected a string, found " + describe(value));
    }

    void take_list(const Value& value, std::vector<std::string>& list) {
        if (value.type == ValueType::string && !value.text.empty())
            return refuse(value, "expected a list; " + (value.name == "run"
                                                            ? command_hint(value.text)
                                                            : "write " + value.name + " = " +
                                                                  list_of(value.text, " ,;")));
        const bool is_good =
            value.type == ValueType::list && !value.items.empty() &&
            std::ranges::all_of(value.items, [](const Value& item) {
                return item.type == ValueType::string && item.text.find('\0') == std::string::npos;
            });
        if (!is_good) return refuse(value, "expected a list of strings, not empty");
        for (const Value& item : value.items) list.push_back(item.text);
    }

    void take_flag(const Value& value, bool& flag) {
        if (value.type != ValueType::boolean)
            refuse(value, "expected true or false without quotes, found " + describe(value));
        else
            flag = value.flag;
    }

    void take_duration(const Value& value, Duration& duration, Duration least, Duration most) {
        const auto parsed = parse_duration(value.text);
        if (value.type != ValueType::string || !parsed)
            return refuse(value, "expected a duration in quotes, as \"30s\" or \"5min\"");
        if (*parsed < least || *parsed > most)
            return refuse(value, in_quotes(value.text) + " is out of range; " +
                                     format_duration(least) + " to " + format_duration(most));
        duration = *parsed;
        if (const std::string doubt = duration_doubt(value.text); !doubt.empty())
            result_.doubts.push_back(
                {result_.file, value.line, value.column, table_ + "." + value.name, doubt});
    }

    void note_dead(const Value& value, std::string what) {
        result_.dead_words.push_back(
            {result_.file, value.line, value.column, "on." + value.name, std::move(what)});
    }

    void refuse(const Value& value, std::string what) {
        report(value.line, value.column, table_ + "." + value.name, std::move(what));
    }

    void report(unsigned line, unsigned column, std::string key, std::string what) {
        result_.problems.push_back({result_.file, line, column, std::move(key), std::move(what)});
    }

    HandlerFile result_;
    std::string table_;  // that is being read
};

}  // namespace

bool is_forever(std::string_view text) { return small_letters(trimmed(text)) == "forever"; }

bool is_key_word(std::string_view word) {
    return word.size() >= 16 && word.size() <= 52 &&
           word.find_first_not_of("abcdefghijklmnopqrstuvwxyz234567") == word.npos;
}

std::vector<Problem> HandlerFile::mistakes() const {
    std::vector<Problem> all = problems;
    all.insert(all.end(), dead_words.begin(), dead_words.end());
    return all;
}

HandlerFile read_handlers(std::string_view text, const std::string& file) {
    return HandlerReading(file).run(text);
}

namespace {

HandlerFile judge(const FileText& file, FileUse use) {
    if (!file.error.empty()) return {file.name, {}, {{file.name, 0, 0, "", file.error}}};
    HandlerFile result = read_handlers(file.text, file.name);
    result.text = file.text;
    if (!file.name.ends_with(".toml")) result.problems.push_back({file.name, 0, 0, "", kNotRead});
    judge_writers(file.name, use, result.problems, result.doubts);
    return result;
}

}  // namespace

std::vector<HandlerFile> load_handlers(const std::string& folder, FileUse use) {
    std::vector<HandlerFile> files;
    for (const FileText& file : read_folder(folder)) files.push_back(judge(file, use));
    return files;
}

HandlerFile load_handler_file(const std::string& file, FileUse use) {
    return judge(read_file(file), use);
}

}  // namespace hearsay::config
