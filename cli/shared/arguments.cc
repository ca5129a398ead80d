#include "cli/shared/arguments.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <optional>
#include <sstream>

#include "base/utf8.h"
#include "cli/shared/text.h"
#include "cli/shared/visit.h"
#include "config/text/duration.h"
#include "config/text/endpoint.h"
#include "config/text/typed.h"

namespace hearsay::client {
namespace {

constexpr char kGuard = '\0';  // no argument of a program can hold one
constexpr const char* kCommandType = "COMMAND [ARGUMENT]...";

// Moved past what `pattern` of strptime describes; false: it begins otherwise.
bool take(const char*& text, const char* pattern, std::tm& parts) {
    std::tm read = parts;
    const char* const end = strptime(text, pattern, &read);
    if (end == nullptr) return false;
    parts = read;
    text = end;
    return true;
}

// Of a time that comes twice when the clocks go back, the first: it is the one that has come.
std::time_t local_moment(std::tm parts) {
    std::tm summer = parts;
    summer.tm_isdst = 1;
    parts.tm_isdst = -1;
    const std::time_t any = mktime(&parts);
    const std::time_t first = mktime(&summer);
    const bool is_same_reading = summer.tm_hour == parts.tm_hour && summer.tm_min == parts.tm_min;
    return is_same_reading ? std::min(any, first) : any;
}

// ISO 8601 as people and --json write it, in small letters: date, time of day or both, with or
// without seconds, fraction and zone. "today" and "yesterday" are dates.
std::optional<std::time_t> parse_moment(const std::string& text) {
    const std::time_t today = std::time(nullptr);
    std::tm parts{};
    localtime_r(&today, &parts);
    parts.tm_hour = parts.tm_min = parts.tm_sec = 0;
    const char* rest = text.c_str();
    const bool is_yesterday = take(rest, "yesterday", parts);
    const bool has_date = is_yesterday || take(rest, "today", parts) ||
                          take(rest, "%Y-%m-%d", parts) || take(rest, "%Y/%m/%d", parts);
    std::tm day = parts;
    timegm(&day);
    if (day.tm_mday != parts.tm_mday) return std::nullopt;  // the 30th of February
    if (is_yesterday) --parts.tm_mday;
    if (has_date && *rest == 't') ++rest;
    const bool has_time = take(rest, "%H:%M:%S", parts) || take(rest, "%H:%M", parts);
    if (!has_date && !has_time) return std::nullopt;
    if (has_time && (*rest == '.' || *rest == ',')) rest += 1 + std::strspn(rest + 1, "0123456789");
    std::tm zone{};
    const bool has_zone = has_time && (take(rest, "%z", zone) || take(rest, " z", zone) ||
                                       take(rest, " utc", zone) || take(rest, " gmt", zone));
    if (*rest != '\0') return std::nullopt;
    return has_zone ? timegm(&parts) - zone.tm_gmtoff : local_moment(parts);
}

// "5 minutes ago", "an hour ago" and "-5min", as journalctl and date take them.
std::string without_ago(std::string text) {
    if (text == "now") return "0s";
    if (text.ends_with(" ago"))
        text.resize(text.size() - 4);
    else if (text.starts_with('-'))
        text.erase(0, 1);
    if (text.starts_with("a ") || text.starts_with("an ")) return '1' + text.substr(text.find(' '));
    return text;
}

Result<Duration, config::UnitError> parse_typed_duration(const std::string& text) {
    // Seconds are what a bare number means on every other command line.
    const bool is_bare = text.find_first_not_of("0123456789.") == std::string::npos;
    return config::parse_duration(is_bare ? text + "s" : text);
}

void refuse_ambiguous_duration(const std::string& option, const std::string& text) {
    const std::string doubt = config::duration_doubt(text);
    if (!doubt.empty()) throw CLI::ValidationError(option, printable(doubt));
}

}  // namespace

CLI::Option* add_duration(CLI::App& verb, const std::string& name, std::string& text,
                          const std::string& help) {
    return verb
        .add_option(name == "--lifetime" || name == "--for" ? name + ",--ttl" : name, text, help)
        ->type_name("DURATION")
        ->check([](const std::string& given) {
            return given.empty() ? "is empty; write 10s, 500ms or 2min, or leave it out" : "";
        });
}

Milliseconds duration_argument(const std::string& option, const std::string& text) {
    refuse_ambiguous_duration(option, text);
    const auto duration = parse_typed_duration(text);
    if (!duration)
        throw CLI::ValidationError(option, printable(text) + " " +
                                               std::string(to_text(duration.error())) +
                                               "; write 10s, 500ms, 2min or 7d");
    // Rounded down to 0, it would often mean no limit.
    if (*duration > Duration::zero() && *duration < Milliseconds(1))
        throw CLI::ValidationError(option, printable(text) + " is too short; write 1ms or 0");
    return std::chrono::duration_cast<Milliseconds>(*duration);
}

Milliseconds ago_argument(const std::string& option, const std::string& text) {
    refuse_ambiguous_duration(option, without_ago(text));
    const std::string typed = config::small_letters(config::trimmed(config::as_typed(text)));
    if (const auto ago = parse_typed_duration(without_ago(typed)))
        return std::chrono::duration_cast<Milliseconds>(*ago);
    const auto moment = parse_moment(typed);
    if (!moment)
        throw CLI::ValidationError(option, printable(text) +
                                               " is not a time; write 10s, '5 minutes ago', 7d, "
                                               "09:00, yesterday or '2026-03-01 09:00'");
    if (*moment > std::time(nullptr))
        throw CLI::ValidationError(option,
                                   printable(text) + " is in the future by this host's clock");
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    return std::chrono::ceil<Milliseconds>(now) - std::chrono::seconds(*moment);
}

void tell_port_doubt(const std::string& host) {
    const std::string doubt = config::port_doubt(host);
    if (!doubt.empty()) std::fprintf(stderr, "hearsay: %s\n", doubt.c_str());
}

CLI::Option* add_json_flag(CLI::App& verb, bool& is_json) {
    return verb.add_flag("--json", is_json, "Print the result as JSON");
}

CLI::Option* add_reconnect_flag(CLI::App& verb, bool& reconnects) {
    return verb.add_flag("--reconnect", reconnects,
                         "Reconnect if the daemon restarts, instead of exiting with code 3");
}

CLI::Option* add_command(CLI::App& verb, const std::string& name, std::vector<std::string>& words,
                         const std::string& help) {
    const auto split = [&words](const std::string& joined) {
        std::istringstream text(joined);
        for (std::string word; std::getline(text, word, kGuard);) words.push_back(word);
    };
    return verb.add_option_function<std::string>(name, split, help)->type_name(kCommandType);
}

const CLI::Option* command_option(const CLI::App& verb) {
    for (const CLI::Option* const option : verb.get_options())
        if (option->get_type_name() == kCommandType) return option;
    return nullptr;
}

std::vector<std::string> guarded(const std::vector<std::string>& words, const CLI::App& verb) {
    const CLI::Option* const command = command_option(verb);
    std::vector<std::string> result;
    bool has_options = true;
    for (auto word = words.begin(); word != words.end(); ++word) {
        if (has_options && command != nullptr && command->check_name(*word) &&
            word + 1 != words.end()) {
            result.insert(result.end(), {*word, ""});
            if (word[1] == "--" && word + 2 != words.end()) ++word;
            while (++word != words.end()) result.back() += *word + kGuard;
            break;
        }
        has_options = has_options && *word != "--";
        const bool is_empty = has_options && word->starts_with("--") && word->ends_with('=');
        result.push_back(is_empty ? word->substr(0, word->size() - 1) : *word);
        if (is_empty) result.emplace_back();
        if (word->ends_with(']')) result.back() += kGuard;
    }
    return result;
}

void unguard(CLI::App& app) {
    for (CLI::Option* const option : app.get_options())
        if (option->get_items_expected_max() > 0 && option->get_type_name() != kCommandType)
            option->transform([](std::string word) {
                if (word.ends_with(kGuard)) word.pop_back();
                return word;
            });
    for (CLI::App* const verb : app.get_subcommands([](const CLI::App*) { return true; }))
        unguard(*verb);
}

void require_utf8(CLI::App& app) {
    constexpr std::array kBytes{"FILE",    "PATH", "DIR",  "COMMAND",
                                "PAYLOAD", "TEXT", "USER", "GROUP"};
    for (CLI::Option* const option : app.get_options()) {
        const std::string placeholder =
            option->get_positional() ? option->get_name() : option->get_type_name();
        const auto is_placeholder = [&](const char* kind) { return placeholder.starts_with(kind); };
        if (option->get_items_expected_max() == 0 || std::ranges::any_of(kBytes, is_placeholder))
            continue;
        // `share` checks the name itself, because it may also come from the path.
        if (option->check_lname("as")) continue;
        option->transform([](std::string word) {
            if (!is_utf8(word)) throw Stop{kExitUsage, not_utf8_text(word)};
            return word;
        });
    }
    for (CLI::App* const verb : app.get_subcommands([](const CLI::App*) { return true; }))
        require_utf8(*verb);
}

}  // namespace hearsay::client
