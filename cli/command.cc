#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <exception>
#include <iostream>
#include <sstream>
#include <utility>
#include <vector>

#include "cli/help/grammar.h"
#include "cli/help/hints.h"
#include "cli/help/mistakes.h"
#include "cli/help/page.h"
#include "cli/shared/arguments.h"
#include "cli/shared/command_line.h"
#include "cli/shared/screen.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "config/text/hint.h"
#include "config/text/typed.h"
#include "config/version.h"

namespace hearsay::client {
namespace {

constexpr const char* kFooter =
    "Exit codes: 0 done, 1 refused, 2 wrong usage, 3 hearsayd is not running.\n"
    "More: man hearsay. Options of a command: hearsay COMMAND --help.";

std::string token_is_seen() {
    return "do not pass a token as an argument: other users can see it, and the shell saves it. "
           "Run `" +
           config::hint::sudo() +
           "hearsay network join` and paste it at the prompt; delete this one from your shell "
           "history";
}

void group_verbs(CLI::App& app) {
    constexpr std::pair<const char*, const char*> kGroups[] = {
        {"Monitoring", "status top clients doctor console metrics check"},
        {"Membership", "members links ping tags events network connect disconnect forget wait"},
        {"Messaging",
         "publish subscribe unsubscribe enqueue queue queues groups kept withdraw ask answer"},
        {"Remote execution", "run handlers"},
        {"Key-value store", "set get unset"},
        {"Service discovery and failover", "services duties once hold"},
        {"File distribution", "share files"},
        {"This host",
         "setup key drain leave version config rights reload backup restore prepare-image"}};
    for (const auto& [group, verbs] : kGroups) {
        std::istringstream names(verbs);
        for (std::string name; names >> name;) app.get_subcommand(name)->group(group);
    }
}

// The innermost verb that was named.
const CLI::App& chosen_verb(const CLI::App& app) {
    const CLI::App* level = &app;
    while (!level->get_subcommands().empty()) level = level->get_subcommands().front();
    return *level;
}

void build(CLI::App& app, Globals& globals) {
    app.name("hearsay");
    app.set_version_flag("--version", std::string("hearsay ") + config::kVersion,
                         "Print the version of this command");
    app.set_help_flag("-h,--help", "Print the help of this command");
    app.footer(kFooter);
    app.fallthrough();  // --socket may stand behind the verb too
    app.require_subcommand(1);
    app.add_option("--socket", globals.socket,
                   "Connect to the daemon at this socket (default: $HEARSAY_SOCKET, or the socket "
                   "of the installed daemon)")
        ->type_name("PATH");
    app.add_option("--color", globals.color,
                   "Choose when output is coloured (default: auto, which means on a terminal)")
        ->check(CLI::IsMember({"auto", "always", "never"}))
        ->type_name("WHEN");
    app.parse_complete_callback([&app, &globals] {
        globals.decide_color();
        globals.decide_installation();
        check_for_mistakes(globals, chosen_verb(app));
    });
    add_status(app, globals);
    add_members(app, globals);
    add_ping(app, globals);
    add_tags(app, globals);
    add_top(app, globals);
    add_publish(app, globals);
    add_subscribe(app, globals);
    add_clients(app, globals);
    add_enqueue(app, globals);
    add_queue(app, globals);
    add_groups(app, globals);
    add_kept(app, globals);
    add_ask(app, globals);
    add_answer(app, globals);
    add_run(app, globals);
    add_values(app, globals);
    add_services(app, globals);
    add_files(app, globals);
    add_network(app, globals);
    add_control(app, globals);
    add_drain(app, globals);
    add_setup(app, globals);
    add_config(app, globals);
    add_rights(app, globals);
    add_backup(app, globals);
    add_prepare_image(app, globals);
    add_doctor(app, globals);
    add_handlers(app, globals);
    add_console(app, globals);
    add_metrics(app, globals);
    add_wait(app, globals);
    add_check(app, globals);
    add_complete(app, globals);
    group_verbs(app);
}

// The library says "--members: 1 required N:INT in [1 - 1000000] missing".
std::string mismatch_text(const std::string& text) {
    const std::size_t twice = text.find(": At Most 1 required");
    if (twice != text.npos) return text.substr(0, twice) + " is given more than once";
    constexpr std::string_view kMissing = ": 1 required ";
    const std::size_t end = text.find(kMissing);
    if (end == text.npos) return text;
    const std::string name = text.substr(0, end);
    const std::string type = text.substr(end + kMissing.size());
    return name + " needs a value: " + name + " " + type.substr(0, type.find_first_of(": ["));
}

// Where a token begins that stands in a text, in whatever way it was pasted.
std::size_t find_token(const std::string& text) {
    return config::small_letters(text).find("hearsay1-");
}

bool has_token(const std::vector<std::string>& words) {
    return std::any_of(words.begin(), words.end(), [](const std::string& word) {
        return find_token(word) != std::string::npos;
    });
}

// What goes wrong is told on screens and in logs, where no token belongs.
void tell(std::string text) {
    const std::size_t token = find_token(text);
    if (token != std::string::npos) {
        const std::size_t end = text.find_first_of(" \n", token);
        text.replace(token, std::min(end, text.size()) - token, "(a token)");
    }
    std::fprintf(stderr, "hearsay: %s\n", text.c_str());
}

// How far the words lead, before options of the verb and what it is given.
struct Way {
    const CLI::App* end;
    std::string problem;  // a word that is neither a verb here nor an option of all verbs
    bool is_help = false;
};

// Takes "help" out of the words wherever it stands in the place of a verb.
Way follow(const CLI::App& app, std::vector<std::string>& words) {
    const CLI::App* level = &app;
    bool is_help = false;
    for (std::size_t i = 0; i < words.size(); ++i) {
        const std::string& word = words[i];
        if (listed_commands(*level).empty()) break;
        if (word.starts_with("-")) {
            if (!has_option(app, word) && !has_option(*level, word))
                return {level, "unknown option " + printable(word) + hint_for_option(*level, word)};
            if (word == "--socket" || word == "--color") ++i;
            continue;
        }
        if (word == "help") {
            is_help = true;
            words.erase(words.begin() + static_cast<std::ptrdiff_t>(i--));
            continue;
        }
        const CLI::App* const next = verb_named(*level, word);
        if (next == nullptr)
            return {level,
                    "unknown command \"" + printable(word) + "\"" + hint_for_command(*level, word)};
        level = next;
    }
    return {level, "", is_help};
}

int usage_error(const CLI::App& verb, const std::vector<std::string>& words,
                const std::string& text) {
    const std::string path =
        verb.get_parent() == nullptr ? "hearsay" : "hearsay " + command_path(verb);
    tell((has_token(words) ? token_is_seen() : text) + "\nSee: " + path + " --help");
    return kExitUsage;
}

// Monitoring takes a 2 for a host in trouble, and reads only standard output.
bool is_for_monitoring(const CLI::App& app, const std::vector<std::string>& words) {
    for (const std::string& word : words)
        if (const CLI::App* const verb = verb_named(app, word); verb != nullptr)
            return verb->get_name() == "check";
    return false;
}

int finish(int exit_code) {
    std::cout.flush();
    if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0 && std::cout) return exit_code;
    tell(kCannotWrite);
    return exit_code == kExitOk ? kExitRefused : exit_code;
}

}  // namespace

int run_command(int count, char** arguments) {
    Globals globals;
    globals.decide_installation();  // for mistakes in the arguments
    CLI::App app("Use and administer a hearsay network through the daemon of this host.");
    build(app, globals);
    require_utf8(app);
    unguard(app);
    std::vector<std::string> words(arguments + 1, arguments + count);
    const Way way = follow(app, words);
    const bool is_help = way.is_help;
    globals.words = words;
    const auto mistake = [&, is_monitor = is_for_monitoring(app, words),
                          is_json = std::count(words.begin(), words.end(), "--json") > 0](
                             const CLI::App& verb, const std::string& text) {
        const int exit_code = usage_error(verb, words, text);
        return is_monitor ? finish(answer_monitor(text, is_json)) : exit_code;
    };
    if (!way.problem.empty()) return mistake(*way.end, way.problem);
    if (const std::string slip = slip_in_line(words, *way.end); !slip.empty())
        return mistake(*way.end, slip);
    if (!is_help) join_command_of_run(words, *way.end);
    const bool is_answered_by_option = std::any_of(
        words.begin(), words.end(),
        [](const auto& word) { return word == "--help" || word == "-h" || word == "--version"; });
    // A verb that is only the first half of one is answered with what it has.
    const bool is_half =
        way.end->get_require_subcommand_min() > 0 && !is_help && !is_answered_by_option;
    if (is_help || is_half) words.emplace_back("--help");
    try {
        std::vector<std::string> backwards = guarded(words, *way.end);  // as CLI11 wants them
        std::reverse(backwards.begin(), backwards.end());
        app.parse(backwards);
        return finish(kExitOk);
    } catch (const CLI::CallForHelp&) {
        std::fputs(help_page(chosen_verb(app), terminal_columns()).c_str(), stdout);
        return finish(is_half ? kExitUsage : kExitOk);
    } catch (const CLI::Success& help_or_version) {
        app.exit(help_or_version);
        return finish(is_half ? kExitUsage : kExitOk);
    } catch (const CLI::ExtrasError&) {
        return mistake(chosen_verb(app), extras_text(app, chosen_verb(app)));
    } catch (const CLI::RequiredError& error) {
        // What is missing may be there, taken for an option.
        const CLI::App& verb = chosen_verb(app);
        const CLI::Option* const command = command_option(verb);
        std::string text = app.remaining(true).empty() ? error.what() : extras_text(app, verb);
        if (command != nullptr && command->count() > 0)
            text += "; everything after " + command->get_name() + " is the command";
        return mistake(verb, text);
    } catch (const CLI::ArgumentMismatch& error) {
        return mistake(chosen_verb(app), mismatch_text(error.what()));
    } catch (const CLI::ParseError& error) {
        return mistake(chosen_verb(app), error.what());
    } catch (const Stop& stop) {
        const int exit_code = finish(stop.exit_code);
        const bool is_told = stop.text == kCannotWrite && std::ferror(stdout) != 0;  // by finish()
        if (!stop.text.empty() && !is_told) tell(stop.text);
        return exit_code;
    } catch (const std::exception& error) {
        tell(error.what());
        return kExitRefused;
    }
}

}  // namespace hearsay::client
