#include "config/load.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "base/installation.h"
#include "config/allow_lists.h"
#include "config/assign.h"
#include "config/correct.h"
#include "config/keys.h"
#include "config/parse.h"
#include "config/read_files.h"
#include "config/text/duration.h"
#include "config/text/endpoint.h"
#include "config/text/suggest.h"
#include "config/text/typed.h"
#include "config/toml_value.h"
#include "config/topic_tables.h"
#include "config/validate.h"

namespace hearsay::config {
namespace {

std::string joined(const std::vector<std::string_view>& words) {
    std::string text;
    for (const std::string_view word : words)
        text += (text.empty() ? "" : ", ") + std::string(word);
    return text;
}

// The key of that name in whatever section.
const Key* find_anywhere(std::string_view name) {
    const auto found = std::ranges::find(keys(), name, &Key::name);
    return found == keys().end() ? nullptr : &*found;
}

std::string unknown_section_text(std::string_view name) {
    if (const Key* key = find_anywhere(name))
        return "no section; put the key below its section header (did you mean \"" + key->path() +
               "\"?)";
    return "unknown section; sections are " + joined(sections()) + did_you_mean(name, sections());
}

std::string unknown_key_text(std::string_view section, std::string_view name) {
    const auto names = names_in(section);
    std::string text = "unknown key; [" + std::string(section) + "] has " + joined(names);
    if (closest(name, names)) return text + did_you_mean(name, names);
    const Key* elsewhere = find_anywhere(name);
    return elsewhere ? text + " (did you mean \"" + elsewhere->path() + "\"?)" : text;
}

struct Place {
    std::size_t file = 0;  // index into Loaded::files
    unsigned line = 0;
    unsigned column = 0;
};

constexpr const char* kTwice = "given twice in this file";

// In a list of [api], 10001 means "10001".
Value with_uids_as_text(Value value) {
    for (Value& item : value.items) {
        if (value.type == ValueType::list && item.type == ValueType::integer && item.integer >= 0) {
            item.type = ValueType::string;
            item.text = std::to_string(item.integer);
        }
        item = with_uids_as_text(std::move(item));
    }
    return value;
}

// `tables` is api.topic or api.account.
bool is_key_of_table(const Key& tables, std::string_view name) {
    if (tables.name == "topic") return std::ranges::count(kTopicKeys, name) > 0;
    return name == "users" || std::ranges::count(kAllowLists, name, &AllowList::name) > 0;
}

class Loading {
public:
    void skip_unknown_keys() { skips_unknown_ = true; }

    void add(const std::string& file, std::string_view text) {
        loaded_.files.push_back(file);
        for (const toml::table& part : parse(text, file, loaded_.problems)) read(part);
    }

    void begin_with(const Config& base) { loaded_.config = base; }
    void begin_with(const Installation& own) {
        loaded_.config.node.state_dir = own.state_folder();
        loaded_.config.api.socket = own.socket();
        loaded_.config.files.folder = own.files_folder();
        if (own.is_of_user) loaded_.config.api.group.clear();
    }

    void add_problem(Problem problem) { loaded_.problems.push_back(std::move(problem)); }

    Loaded finish() {
        // A number of copies that somebody has chosen is kept for every publisher.
        if (places_.contains("flood.redundancy") && !places_.contains("flood.adaptive"))
            loaded_.config.flood.adaptive = false;
        if (places_.contains("flood.leaf") && !loaded_.config.flood.leaf &&
            !places_.contains("flood.auto_leaf"))
            loaded_.config.flood.auto_leaf = false;
        cross_check();
        std::ranges::stable_sort(loaded_.problems, {}, [this](const Problem& problem) {
            const auto file = std::ranges::find(loaded_.files, problem.file);
            return std::tuple(file - loaded_.files.begin(), problem.line, problem.column);
        });
        return std::move(loaded_);
    }

private:
    void read(const toml::table& root) {
        std::set<const Key*> taken;
        for (const auto& [key, node] : root) {
            const toml::source_position at = key.source().begin;
            const std::string name(key.str());
            if (names_in(name).empty())
                note_unknown(at, shown(name), unknown_section_text(name));
            else if (const toml::table* section = node.as_table())
                read_section(small_letters(name), *section, taken);
            else
                report(at.line, at.column, name,
                       "expected a section, found " + describe(value_of(node)) +
                           "; it begins with the line [" + name + "]");
        }
    }

    // `taken`: keys that the file has already, perhaps in other letters.
    void read_section(const std::string& section, const toml::table& table,
                      std::set<const Key*>& taken) {
        for (const auto& [name, node] : table) {
            const Key* key = find_key(section, name.str());
            const toml::source_position at = name.source().begin;
            const std::string path = section + "." + shown(name.str());
            if (key == nullptr) {
                note_unknown(at, path, unknown_key_text(section, name.str()));
                continue;
            }
            if (!taken.insert(key).second) {
                report(at.line, at.column, path, kTwice);
                continue;
            }
            Value value = value_of(node);
            if (skips_unknown_ && key->kind == Kind::topics) drop_unknown_in_tables(*key, value);
            // A daemon has read its lists already.
            if (!skips_unknown_) close_empty_lists(*key, value);
            take(*key, key->section == "api" ? with_uids_as_text(value) : value);
        }
    }

    // These lists restrict nobody if they are left out, which is how Config has an empty one.
    void close_empty_lists(const Key& key, Value& value) {
        const auto close = [&](Value& list) {
            if (list.type != ValueType::list || !list.items.empty()) return;
            note_doubt(key, list,
                       R"(an empty list allows only root; write ["root"] to confirm that, )"
                       "or remove the line to allow everybody");
            list.items.push_back(
                {ValueType::string, list.line, list.column, "root", 0, false, {}, ""});
        };
        if (key.path() == "api.publishers") close(value);
        if (key.path() == "api.topic")
            for (Value& table : value.items) std::ranges::for_each(table.items, close);
    }

    void note_unknown(toml::source_position at, const std::string& path, const std::string& what) {
        skips_unknown_ ? loaded_.unknown.push_back(path) : report(at.line, at.column, path, what);
    }

    void drop_unknown_in_tables(const Key& key, Value& tables) {
        for (Value& table : tables.items)
            std::erase_if(table.items, [&](const Value& item) {
                if (is_key_of_table(key, item.name)) return false;
                loaded_.unknown.push_back(key.path() + "." + shown(item.name));
                return true;
            });
    }

    void take(const Key& key, const Value& value) {
        const std::size_t before = loaded_.problems.size();
        if (assign(key, value, file(), loaded_.config, loaded_.problems)) {
            remember(key, value);
            if (key.kind == Kind::topics) remember_topics(key, value);
            if (key.kind == Kind::hosts) look_twice(key, value);
            if (key.kind == Kind::duration) note_doubt(key, value, duration_doubt(value.text));
            if (key.kind == Kind::size) note_doubt(key, value, point_doubt(value.text));
            if (key.is_rate()) note_doubt(key, value, rate_doubt(value.text));
        }
        if (loaded_.problems.size() != before + 1) return;
        std::string& what = loaded_.problems.back().what;
        if (what.find("did you mean") == what.npos) what += line_hint(key, raw_text(value));
    }

    // Addresses that somebody else would read otherwise.
    void look_twice(const Key& key, const Value& value) {
        for (const Value& item : value.items) note_doubt(key, item, port_doubt(item.text));
    }

    void note_doubt(const Key& key, const Value& at, const std::string& doubt) {
        if (!doubt.empty())
            loaded_.doubts.push_back({file(), at.line, at.column, key.path(), doubt});
    }

    // Remembers where a value and its parts stand, for what validate() will say of them.
    void remember(const Key& key, const Value& value) {
        const std::size_t index = loaded_.files.size() - 1;
        places_[key.path()] = {index, value.line, value.column};
        std::size_t count = 0;
        for (const Value& item : value.items) {
            if (item.type != ValueType::string) continue;  // refused, so not in the field
            const std::string part = value.type == ValueType::table
                                         ? "." + item.name
                                         : "[" + std::to_string(count++) + "]";
            places_[key.path() + part] = {index, item.line, item.column};
        }
    }

    // The tables of this file are the last of those that are loaded.
    void remember_topics(const Key& key, const Value& value) {
        const auto put = [this](const std::string& path, const Value& at) {
            places_[path] = {loaded_.files.size() - 1, at.line, at.column};
        };
        const Api& api = loaded_.config.api;
        const bool is_topic = key.name == "topic";
        std::size_t number =
            (is_topic ? api.topics.size() : api.accounts.size()) - value.items.size();
        for (const Value& table : value.items) {
            const std::string path = key.path() + "[" + std::to_string(number++) + "]";
            put(path, table);
            for (const Value& part : table.items) {
                const std::string part_path = path + "." + small_letters(part.name);
                put(part_path, part);
                for (std::size_t i = 0; i < part.items.size(); ++i)
                    put(part_path + "[" + std::to_string(i) + "]", part.items[i]);
            }
        }
    }

    // A key that has a problem already kept another value, so what that contradicts is no news.
    void cross_check() {
        std::set<std::string> faulty;
        for (const Problem& problem : loaded_.problems) faulty.insert(problem.key);
        for (const Violation& violation : validate(loaded_.config)) {
            if (!violation.related.empty() &&
                (faulty.contains(violation.key) || faulty.contains(violation.related)))
                continue;
            loaded_.problems.push_back(located(violation));
        }
        if (!loaded_.problems.empty()) return;
        for (const Violation& doubt : find_doubts(loaded_.config))
            loaded_.doubts.push_back(located(doubt));
    }

    Problem located(const Violation& violation) const {
        Problem problem{"", 0, 0, violation.key, violation.what};
        for (const std::string& path :
             {violation.key + violation.element, violation.key, violation.related}) {
            const auto place = places_.find(path);
            if (place == places_.end()) continue;
            problem.file = loaded_.files[place->second.file];
            problem.line = place->second.line;
            problem.column = place->second.column;
            break;
        }
        return problem;
    }

    const std::string& file() const { return loaded_.files.back(); }

    void report(unsigned line, unsigned column, std::string key, std::string what) {
        loaded_.problems.push_back({file(), line, column, std::move(key), std::move(what)});
    }

    Loaded loaded_;
    std::map<std::string, Place> places_;
    bool skips_unknown_ = false;
};

}  // namespace

Loaded load_text(std::string_view text, std::string_view file_name, const Config& base) {
    Loading loading;
    loading.begin_with(base);
    loading.add(std::string(file_name), text);
    return loading.finish();
}

Loaded load_from_daemon(std::string_view text) {
    Loading loading;
    loading.skip_unknown_keys();
    loading.add("hearsayd", text);
    return loading.finish();
}

Loaded load_files(const std::string& main_file, MainFile need) {
    Loading loading;
    loading.begin_with(Installation::current());
    for (const FileText& file : read_files(main_file, need)) {
        if (file.error.empty())
            loading.add(file.name, file.text);
        else
            loading.add_problem({file.name, 0, 0, "", file.error});
    }
    return loading.finish();
}

}  // namespace hearsay::config
