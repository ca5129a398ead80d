#include "addons/handlers/run/order_command.h"

#include <algorithm>
#include <stdexcept>

#include "addons/handlers/rule.h"
#include "api/power.h"
#include "config/text/escape.h"

namespace hearsay::handlers {
namespace {

// Only a first line tells how a file was saved: later ones may be data.
std::string script_as_unix_text(std::string_view text) {
    if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff"))
        throw std::runtime_error("the script is saved as UTF-16; save it as UTF-8");
    if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
    const std::string_view first = text.substr(0, text.find('\n'));
    if (first.find('\0') != std::string_view::npos)
        throw std::runtime_error("the script is not text; copy a program with `hearsay share`");
    if (!first.ends_with('\r')) return std::string(text);
    std::string plain;
    for (std::size_t i = 0; i < text.size(); ++i)
        if (text[i] != '\r' || (i + 1 < text.size() && text[i + 1] != '\n')) plain += text[i];
    return plain;
}

std::string_view without_blanks(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
    return text.substr(0, text.find_last_not_of(" \t") + 1);
}

// As execve(2) reads it: a program, and all the rest of the line as one argument.
std::vector<std::string> interpreter_of(std::string_view script) {
    const std::string_view line =
        script.starts_with("#!") ? without_blanks(script.substr(2, script.find('\n') - 2)) : "";
    if (line.empty()) return {"/bin/sh"};
    const std::size_t blank = line.find_first_of(" \t");
    if (blank == std::string_view::npos) return {std::string(line)};
    return {std::string(line.substr(0, blank)), std::string(without_blanks(line.substr(blank)))};
}

std::string_view program_name(std::string_view path) { return path.substr(path.rfind('/') + 1); }

}  // namespace

os::ChildOptions child_for_order(const api::RunOrder& order, const config::Handler& handler,
                                 const ScriptFile::Folders& folders,
                                 std::unique_ptr<ScriptFile>& script) {
    std::vector<std::string> words = order.words;
    if (!order.script.empty()) {
        const std::string text = script_as_unix_text(order.script);
        script = std::make_unique<ScriptFile>(folders, words.at(0), text, handler.user);
        words[0] = script->path();
        const std::vector<std::string> interpreter = interpreter_of(text);
        words.insert(words.begin(), interpreter.begin(), interpreter.end());
    }
    os::ChildOptions options = child_for(handler, words);
    options.directory = order.directory;
    if (!order.script.empty()) options.passed = script->descriptor();
    return options;
}

std::string command_text(const api::RunOrder& order, bool is_sealed) {
    if (is_sealed) return " " + config::shell_word(order.words.at(0)) + " (sealed)";
    std::string line;
    for (const std::string& word : order.words) line += " " + config::shell_word(word);
    if (!order.script.empty())
        line += " (a script of " + std::to_string(order.script.size()) + " bytes)";
    if (!order.input.empty())
        line += " (" + std::to_string(order.input.size()) + " bytes of input)";
    if (!order.directory.empty()) line += " (in " + config::shell_word(order.directory) + ")";
    for (const auto& [name, value] : order.environment) line += " (sets " + name + ")";
    return line;
}

bool asks_for_reboot(const api::RunOrder& order) {
    if (order.reboots) return true;
    const auto has = [&](const auto& fits) { return std::ranges::any_of(order.words, fits); };
    // SystemState sees what is scheduled for later.
    const bool is_later =
        has([](const std::string& word) { return word.starts_with("--when"); }) ||
        (has([](const std::string& word) { return program_name(word) == "shutdown"; }) &&
         !has([](const std::string& word) { return word == "now" || word == "+0"; }));
    return order.script.empty() && !is_later &&
           api::power_action_of(order.words) != api::PowerAction::none;
}

}  // namespace hearsay::handlers
