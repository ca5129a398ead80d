// What hosts say to all: set, get, unset.
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <map>
#include <set>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "api/values.h"
#include "cli/exec/exec.h"
#include "cli/exec/while_running.h"
#include "cli/shared/arguments.h"
#include "cli/shared/incomplete.h"
#include "cli/shared/sending.h"
#include "cli/shared/standard_input.h"
#include "cli/shared/visit.h"
#include "cli/shared/waiting.h"
#include "cli/verbs.h"
#include "client/handle.h"
#include "client/replies.h"
#include "config/text/value_keys.h"

namespace hearsay::client {
namespace {

struct SetOptions {
    std::string key;
    std::string value;
    std::string lifetime;
    std::vector<std::string> command;
    bool is_json = false;
};

struct GetOptions {
    std::vector<std::string> keys;
    bool is_watch = false;
    bool reconnects = false;
    bool is_raw = false;
    bool is_json = false;
};

hearsay_set_options set_options(const SetOptions& options) {
    hearsay_set_options chosen{0, options.command.empty() ? 0 : 1};
    if (options.lifetime.empty()) return chosen;
    const auto lifetime = duration_argument("--for", options.lifetime).count();
    if (lifetime < 1000 || lifetime > UINT32_MAX)
        throw CLI::ValidationError("--for", options.lifetime + " is out of range; 1s to 49d");
    chosen.lifetime_ms = static_cast<std::uint32_t>(lifetime);
    return chosen;
}

void set(const Globals& globals, const SetOptions& options) {
    const hearsay_set_options how = set_options(options);
    const std::string& key = options.key;
    const std::string& value = options.value;
    if (struct stat input{}; value == "-" && fstat(STDIN_FILENO, &input) == 0 &&
                             (S_ISFIFO(input.st_mode) || S_ISREG(input.st_mode)))
        throw Stop{kExitUsage, R"-(standard input is not read; write "$(cat)" for its text, )-"
                               R"(or add </dev/null to store "-")"};
    if (options.command.empty())
        refuse_ignored_input(R"-(To store its text, write "$(cat)" as the value)-");
    Visit visit(globals);
    visit.use([&](Client& client) { client.set(key, value, how); });
    if (options.is_json) print_json_line({{"schema", 1}, {"key", key}, {"value", value}});
    if (options.command.empty()) return;
    std::fflush(stdout);
    visit.client().set_reconnect();
    const int exit_code = run_in_our_place(options.command, visit.client());
    try {
        visit.client().set_timeout(1000);
        visit.client().unset(key);  // before we end, so that nobody finds it after that
    } catch (const Error&) {
        // Gone with the connection.
    }
    throw Stop{exit_code, ""};
}

// "2026-03-01 12:00:05" of this host's time zone.
std::string date_text(const std::string& time) { return clock_text(time, "%F %T"); }

// Leaves the value of each key that has one.
void keep_current(std::vector<api::Value>& values) {
    std::erase_if(values, [](const api::Value& value) { return value.is_superseded; });
    const auto same_key = [](const api::Value& a, const api::Value& b) { return a.key == b.key; };
    values.erase(std::unique(values.begin(), values.end(), same_key), values.end());
}

// The listing is incomplete only if this host has not caught up in time.
api::Values read_values(Visit& visit, const std::vector<std::string>& keys) {
    return visit.use([&](Client& client) {
        hearsay_client& handle = *client.get();
        const hearsay_code code = ask_until_synced(
            handle, operation_member<api::Values>() + R"(,"keys":)" + json_list_of(keys));
        if (code != HEARSAY_OK && handle.error_code != "not_synced")
            throw Error(code, handle.error_text.c_str(), handle.error_code);
        return read_reply<api::Values>(handle.reply);
    });
}

// As the daemon has sent it, unless this command has found that it is unset.
void print_value_json(const api::Value& value) {
    Json line = Json::parse(value.json);
    line.erase("event");
    if (!value.text) line["value"] = nullptr;
    print_json_line(with_schema(line));
}

void print_values(const std::vector<api::Value>& values, const Globals& globals,
                  const GetOptions& options) {
    Table table({"HOST", "KEY", "VALUE", "SINCE"});
    for (const api::Value& value : values) {
        if (options.is_raw)
            std::printf("%s\n", value.text.value_or("").c_str());
        else if (options.is_json)
            print_value_json(value);
        else
            table.row({label_of(value), printable(value.key), printable(value.text.value_or("")),
                       date_text(value.since) + (value.is_superseded ? " (superseded)" : "")});
    }
    if (!table.empty()) std::fputs(table.text(globals.paint).c_str(), stdout);
}

void print_change(const api::Value& change, const Globals& globals, const GetOptions& options) {
    if (options.is_json) return print_value_json(change);
    const std::string value =
        change.text ? printable(*change.text) : globals.paint(Color::dim, "(unset)");
    std::printf("%s %s %s\n", globals.paint(Color::bold, label_of(change)).c_str(),
                globals.paint(Color::green, printable(change.key)).c_str(), value.c_str());
}

// What a watch has shown, so that after a restart of the daemon, which tells all anew, it shows
// what has changed and nothing else. The library reports deletions. That of a held value is shown
// only after kSetAgainWithin, since its program may be about to reconnect and set it again.
class ShownValues {
public:
    using Clock = std::chrono::steady_clock;
    static constexpr std::chrono::seconds kSetAgainWithin{6};  // a guess

    // Whether it is to be shown.
    bool note(const api::Value& change) {
        const std::pair place(change.key, change.host);
        if (flag_at(change.json, "stale")) return false;
        if (!change.text && change.is_held && doubted_.contains(place)) {
            expiring_.insert(place);
            return false;
        }
        expiring_.erase(place);
        const auto before = doubted_.extract(place);
        if (!change.text)
            shown_.erase(place);
        else
            shown_[place] = change;
        return !before || before.mapped().text != change.text;
    }

    void note_restart() {
        doubted_.merge(shown_);
        settled_at_ = Clock::now() + kSetAgainWithin;
    }

    std::optional<Clock::time_point> deadline() const {
        return expiring_.empty() ? std::nullopt : std::optional(settled_at_);
    }

    // As the changes that unset them.
    std::vector<api::Value> take_gone() {
        std::vector<api::Value> gone;
        if (Clock::now() < settled_at_) return gone;
        for (const auto& place : std::exchange(expiring_, {}))
            gone.emplace_back(doubted_.extract(place).mapped()).text.reset();
        return gone;
    }

private:
    using ByKeyAndHost = std::map<std::pair<std::string, std::string>, api::Value>;

    ByKeyAndHost shown_;
    ByKeyAndHost doubted_;                       // shown before the restart, and not told since
    std::set<ByKeyAndHost::key_type> expiring_;  // those of them that end at settled_at_
    Clock::time_point settled_at_;
};

// For `--raw --watch`: the last line of a key is always its value, or empty.
class RawValues {
public:
    void print(const api::Value& change) {
        std::vector<api::Value>& values = by_key_[change.key];
        const bool was_shown = !values.empty() && values.back().host == change.host;
        const bool is_current = change.text && !change.is_superseded;
        std::erase_if(values, [&](const api::Value& old) {
            // The daemon sends no event for a value that this one supersedes.
            return old.host == change.host ||
                   (is_current && !old.is_held && old.since < change.since &&
                    config::has_one_value(old.key));
        });
        if (is_current)
            values.insert(std::ranges::upper_bound(values, change.since, {}, &api::Value::since),
                          change);
        if (was_shown || (is_current && values.back().host == change.host))
            std::printf("%s\n", values.empty() ? "" : values.back().text.value_or("").c_str());
        if (values.empty()) by_key_.erase(change.key);
    }

private:
    std::map<std::string, std::vector<api::Value>> by_key_;  // the newest last
};

// First what there is, then each change.
void watch(const Globals& globals, const GetOptions& options,
           const std::vector<std::string>& keys) {
    Visit visit(globals);
    visit.client().set_reconnect(options.reconnects);
    // A host that has just started would print its own old value first.
    if (options.is_raw) read_values(visit, keys);
    visit.use([&](Client& client) { client.watch(keys); });
    ShownValues shown;
    RawValues raw;
    const auto print = [&](const api::Value& change) {
        options.is_raw ? raw.print(change) : print_change(change, globals, options);
    };
    while (true) {
        const auto item = visit.use([&](Client& client) {
            auto ready = client.next(0);
            if (ready) return ready;
            if (!client.is_connected() || client.get()->watch_request != 0) shown.note_restart();
            for (const api::Value& gone : shown.take_gone()) print(gone);
            std::fflush(stdout);
            wait_for_daemon(client, wait_ms(shown.deadline()));
            return client.next(0);
        });
        if (item && item->kind == HEARSAY_GAP) shown.note_restart();
        if (item && item->kind == HEARSAY_VALUE) {
            const auto change = api::read_leniently<api::Value>(item->line);
            if (shown.note(change)) print(change);
        }
        if (std::ferror(stdout) != 0) throw Stop{kExitRefused, kCannotWrite};
    }
}

void get(const Globals& globals, const GetOptions& options) {
    std::vector<std::string> keys = options.keys;
    const bool is_all = keys.empty();
    if (is_all) keys.emplace_back("*");
    if (options.is_watch) watch(globals, options, keys);
    Visit visit(globals);
    api::Values reply = read_values(visit, keys);
    if (reply.is_clock_skewed)
        std::fputs(
            "hearsay: values may be missing: this host's clock is too far from its neighbours'; "
            "see `hearsay status`\n",
            stderr);
    if (options.is_raw) keep_current(reply.values);
    if (reply.is_complete || !options.is_raw) print_values(reply.values, globals, options);
    if (!reply.is_complete && (!is_all || options.is_raw))
        throw Stop{kExitRefused, all_of(keys) + ": not known yet, as " + kNotSynced};
    if (!reply.values.empty()) return tell_if_incomplete(reply.is_complete);
    if (!reply.is_complete)
        return advise(std::string("No values are known yet, as ") + kNotSynced + "\n");
    if (is_all) std::fputs("No values are set. To set one: hearsay set KEY VALUE\n", stderr);
    if (!is_all) throw Stop{kExitRefused, "no host has set " + all_of(keys)};
}

void unset(const Globals& globals, const SetOptions& options) {
    const std::string& key = options.key;
    Visit(globals).ask("unset", {{"key", key}});
    if (options.is_json) print_json_line({{"schema", 1}, {"key", key}, {"value", nullptr}});
}

}  // namespace

void add_values(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<SetOptions>();
    CLI::App& setting = *app.add_subcommand(
        "set", "Set a value that all hosts can read, including those that join later");
    setting.add_option("KEY", options->key, "Key to set, 1 to 255 bytes, such as db/primary")
        ->required();
    setting
        .add_option(
            "VALUE", options->value,
            "Text to store, at most 900 bytes including the key; standard input is not read")
        ->required();
    add_duration(setting, "--for", options->lifetime, "Let the value expire after this time");
    add_json_flag(setting, options->is_json);
    add_command(
        setting, "--while-running", options->command,
        "Run this command, and keep the value only until the command exits; must come last");
    on_run(setting, options, [&globals](const SetOptions& chosen) { set(globals, chosen); });

    auto get_options = std::make_shared<GetOptions>();
    CLI::App& getting =
        *app.add_subcommand("get", "Read the values of all hosts, the newest first");
    getting.add_option(
        "KEY", get_options->keys,
        "Keys to read; * matches any characters, ? matches one (quote them) (default: all keys)");
    getting.add_flag("--watch", get_options->is_watch,
                     "Keep running, and print each change of a value as it happens");
    add_reconnect_flag(getting, get_options->reconnects)->needs("--watch");
    CLI::Option* const json = add_json_flag(getting, get_options->is_json);
    json->description("Print one JSON object per line");
    getting
        .add_flag("--raw", get_options->is_raw,
                  "Print only the value of each key: the newest, unless it was superseded")
        ->excludes(json);
    on_run(getting, get_options, [&globals](const GetOptions& chosen) { get(globals, chosen); });

    auto unset_options = std::make_shared<SetOptions>();
    CLI::App& unsetting = *app.add_subcommand("unset", "Delete a value of this host");
    unsetting.add_option("KEY", unset_options->key, "Key whose value this host has set")
        ->required();
    add_json_flag(unsetting, unset_options->is_json);
    on_run(unsetting, unset_options,
           [&globals](const SetOptions& chosen) { unset(globals, chosen); });
}

}  // namespace hearsay::client
