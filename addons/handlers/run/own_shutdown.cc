#include "addons/handlers/run/own_shutdown.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <span>

#include "api/power.h"
#include "os/file_descriptor.h"
#include "os/process/program.h"

namespace hearsay::handlers {
namespace {

constexpr std::size_t kScriptSizeMax = api::kRunQuestionMax;

// A simple command of a shell script, without its keywords and redirections.
struct ShellCommand {
    std::vector<std::string> words;
    bool is_conditional = false;  // it stands behind && or ||
};
using ShellCommands = std::span<const ShellCommand>;

bool is_one_of(std::string_view word, std::initializer_list<std::string_view> words) {
    return std::ranges::count(words, word) > 0;
}

std::string_view last_part_of(std::string_view path) { return path.substr(path.rfind('/') + 1); }

// Takes one word from the front of `text`, and removes its quotes.
std::string take_shell_word(std::string_view& text) {
    std::string word;
    for (char quote = 0; !text.empty(); text.remove_prefix(1)) {
        const char letter = text.front();
        const bool is_redirection = letter == '&' && word.ends_with('>');
        if (quote == 0 && !is_redirection &&
            std::string_view(" \t\r\n;&|()").find(letter) != text.npos)
            break;
        if (letter == '\\' && quote != '\'' && text.size() > 1) {
            text.remove_prefix(1);
            if (text.front() != '\n') word += text.front();
        } else if (quote == 0 ? letter == '"' || letter == '\'' : letter == quote) {
            quote = quote == 0 ? letter : '\0';
        } else {
            word += letter;
            // The apostrophe of a here-document must not swallow the rest of the script.
            if (letter == '\n') return word;
        }
    }
    return word;
}

// In the order of the text. This is no parser: it knows neither loops nor functions.
std::vector<ShellCommand> shell_commands_in(std::string_view text) {
    std::vector<ShellCommand> commands(1);
    while (!text.empty()) {
        if (text.front() == '#') {
            text.remove_prefix(std::min(text.find('\n'), text.size()));
        } else if (std::string_view(" \t\r").find(text.front()) != text.npos) {
            text.remove_prefix(1);
        } else if (std::string_view("\n;&|()").find(text.front()) != text.npos) {
            const bool is_condition = text.starts_with("&&") || text.starts_with("||");
            text.remove_prefix(is_condition ? 2 : 1);
            if (!commands.back().words.empty()) commands.emplace_back();
            commands.back().is_conditional |= is_condition;
        } else {
            std::string word = take_shell_word(text);
            const bool is_first = commands.back().words.empty();
            const bool begins_branch = is_first && is_one_of(word, {"else", "elif"});
            if (word.empty() || word.find('>') != word.npos ||
                (is_first &&
                 is_one_of(word, {"if", "then", "do", "while", "until", "exec", "!", "{"})))
                continue;
            commands.back().words.push_back(std::move(word));
            if (begins_branch) commands.emplace_back();
        }
    }
    if (commands.back().words.empty()) commands.pop_back();
    return commands;
}

bool is_sleep(std::span<const std::string> words) {
    return words.size() > 1 && last_part_of(words[0]) == "sleep";
}

bool ends_branch(const ShellCommand& command) {
    return is_one_of(command.words[0], {"fi", "else", "elif", "done", "esac", "}"});
}

bool takes_host_down(std::span<const std::string> words) {
    // A wrapper such as molly-guard's is a script, and shows as its shell. A variable may be sudo.
    if (words.size() > 1 &&
        (words[0].starts_with('$') || (words[0].ends_with("sh") && !words[0].ends_with("ssh"))))
        words = words.subspan(1);
    return api::power_action_of(words) != api::PowerAction::none;
}

// Whether something is lost if it does not run.
bool is_work(const ShellCommand& command) {
    return !is_sleep(command.words) && !ends_branch(command) && !takes_host_down(command.words) &&
           !is_one_of(command.words[0],
                      {"echo", "printf", "logger", "exit", "true", "false", ":", "set", "wait"});
}

// As `reboot; sleep 30` is. Whatever follows that is for the case that no reboot comes.
bool is_directly_behind_shutdown(ShellCommands commands, std::size_t sleep) {
    for (std::size_t i = sleep; i-- > 0;) {
        const ShellCommand& command = commands[i];
        if (takes_host_down(command.words))
            return !command.is_conditional || commands[sleep].is_conditional;
        if (is_work(command) || ends_branch(command)) return false;
    }
    return false;
}

bool is_behind_shutdown(ShellCommands commands, std::size_t sleep, bool is_nested) {
    if (is_directly_behind_shutdown(commands, sleep)) return true;
    // With nothing left to do a mention is enough, as in `systemd-run --on-active=1 reboot`. That
    // does not hold for an installer's script, whose caller has more to do.
    const auto may_take_host_down = [&](const ShellCommand& command) {
        return is_nested ? takes_host_down(command.words)
                         : std::ranges::any_of(command.words, api::mentions_power);
    };
    return std::ranges::any_of(commands.first(sleep), may_take_host_down) &&
           std::ranges::none_of(commands.subspan(sleep), is_work);
}

// The sleeps of the script that this process can be.
std::vector<std::size_t> places_of(const RunningSleep& sleep, ShellCommands commands) {
    std::vector<std::size_t> exact;
    std::vector<std::size_t> variable;
    for (std::size_t i = 0; i < commands.size(); ++i) {
        if (!is_sleep(commands[i].words)) continue;
        const std::string& duration = commands[i].words[1];
        if (duration == sleep.duration) exact.push_back(i);
        if (duration.find_first_of("$`") != duration.npos) variable.push_back(i);
    }
    return exact.empty() ? variable : exact;
}

// Empty unless it is a script.
std::string script_at(const std::string& path) {
    std::error_code error;
    if (!std::filesystem::is_regular_file(path, error)) return "";
    const os::FileDescriptor file(open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    std::string text(kScriptSizeMax, '\0');
    const ssize_t size = read(file.get(), text.data(), text.size());
    text.resize(static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
    return text.find('\0') == text.npos ? text : "";
}

// What a shell with this command line may be running: one of its words, or the file that one names.
std::vector<std::string> scripts_of(pid_t shell, const std::vector<std::string>& words) {
    const std::string process = "/proc/" + std::to_string(shell);
    std::vector<std::string> scripts = words;
    scripts.push_back(script_at(os::find_program(words.at(0), os::kSystemPath)));
    for (const std::string& word : words)
        scripts.push_back(script_at(word.starts_with('/') ? word : process + "/cwd/" += word));
    // It may have changed its directory since, but it keeps its script open.
    std::error_code error;
    for (std::filesystem::directory_iterator entry(process + "/fd", error), end;
         !error && entry != end; entry.increment(error)) {
        std::error_code closed;
        const std::string name = std::filesystem::read_symlink(*entry, closed).filename();
        if (std::ranges::count(words, name, last_part_of) > 0)
            scripts.push_back(script_at(entry->path()));
    }
    return scripts;
}

}  // namespace

bool is_sleep_behind_shutdown(std::string_view script, const RunningSleep& sleep) {
    const std::vector<ShellCommand> all = shell_commands_in(script);
    const ShellCommands commands(all);
    std::vector<std::size_t> places = places_of(sleep, commands);
    if (places.empty()) return false;
    const std::size_t last = places.back();
    if (!is_behind_shutdown(commands, last, sleep.is_nested)) return false;
    if (!sleep.after_seconds) return true;
    // In `sleep 5; reboot; sleep 5` only the time tells which of the two it is. That proves nothing
    // about a sleep in the midst of work.
    const bool has_had_time = *sleep.after_seconds >= std::strtod(sleep.duration.c_str(), nullptr);
    return std::ranges::all_of(places, [&](std::size_t place) {
        return is_behind_shutdown(commands, place, sleep.is_nested) ||
               (has_had_time &&
                (std::ranges::none_of(commands.first(place), is_work) ||
                 std::ranges::none_of(commands.subspan(place, last - place), is_work)));
    });
}

bool is_asking_for_shutdown(const std::vector<std::string>& words,
                            const std::vector<os::Descendant>& processes) {
    const auto ticks_per_second = static_cast<double>(sysconf(_SC_CLK_TCK));
    for (const os::Descendant& process : processes) {
        const std::vector<std::string> line = process.words();
        if (takes_host_down(line)) return true;
        if (!is_sleep(line)) continue;
        RunningSleep sleep{line[1], std::nullopt};
        std::vector<std::string> scripts;
        const auto parent = std::ranges::find(processes, process.parent, &os::Descendant::pid);
        if (parent != processes.end()) {
            const std::vector<std::string> shell = parent->words();
            if (shell.empty()) continue;
            scripts = scripts_of(parent->pid, shell);
            // Each start is rounded down to a tick.
            sleep.after_seconds =
                static_cast<double>(process.start_time - parent->start_time + 1) / ticks_per_second;
            sleep.is_nested = parent != processes.begin();
        } else if (&process == &processes.front()) {
            scripts = scripts_of(process.pid, words);  // a shell executes its last command in place
        }
        for (const std::string& script : scripts)
            if (is_sleep_behind_shutdown(script, sleep)) return true;
    }
    return false;
}

}  // namespace hearsay::handlers
