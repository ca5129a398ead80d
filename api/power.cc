#include "api/power.h"

#include <algorithm>
#include <array>

namespace hearsay::api {
namespace {

using Words = std::span<const std::string>;

constexpr std::array kPowerWords{"reboot", "poweroff", "halt", "kexec", "soft-reboot", "shutdown"};

std::string_view program_of(std::string_view path) { return path.substr(path.rfind('/') + 1); }

bool has_any(Words words, std::initializer_list<std::string_view> wanted) {
    return std::ranges::find_first_of(words, wanted) != words.end();
}

// Without programs that only start another, and their options, numbers and variables.
Words without_wrappers(Words words) {
    constexpr std::array kWrappers{"sudo", "doas", "env", "nice", "nohup", "setsid", "timeout"};
    const auto is_setting = [](const std::string& word) {
        return word.find_first_of("-0123456789") == 0 || word.find('=') != word.npos;
    };
    while (!words.empty() && std::ranges::count(kWrappers, program_of(words[0])) > 0)
        words = {std::find_if_not(words.begin() + 1, words.end(), is_setting), words.end()};
    return words;
}

bool mentions_only_power_off(std::string_view text) {
    bool powers_off = false;
    std::vector<std::string> words(1);
    for (const char letter : std::string(text) + '\n') {
        if (std::string_view(" \t;&|()\n").find(letter) == text.npos) {
            words.back() += letter;
        } else if (letter == ' ' || letter == '\t') {
            words.emplace_back();
        } else {
            for (const char* const filler : {"", "then", "else", "do", "exec"})
                std::erase(words, filler);
            const PowerAction action = power_action_of(words);
            if (action == PowerAction::reboot) return false;
            powers_off |= action == PowerAction::power_off;
            words.assign(1, "");
        }
    }
    return powers_off && text.find("reboot") == text.npos;
}

}  // namespace

PowerAction power_action_of(Words words) {
    using enum PowerAction;
    words = without_wrappers(words);
    if (words.empty()) return none;
    const std::string_view program = program_of(words[0]);
    const Words rest = words.subspan(1);
    if (has_any(rest, {"--help", "--version", "--dry-run", "--when=cancel", "--when=show"}))
        return none;
    if (program == "reboot" || program == "poweroff" || program == "halt") {
        if (has_any(rest, {"-w", "--wtmp-only"})) return none;
        if (has_any(rest, {"-p", "--poweroff", "--halt"})) return power_off;
        return program == "reboot" || has_any(rest, {"--reboot"}) ? reboot : power_off;
    }
    if (program == "shutdown") {
        if (has_any(rest, {"-c", "-k", "--show"})) return none;
        const auto has_r = [](const std::string& word) {
            return word.starts_with('-') && word.find('r') != word.npos && word != "--poweroff";
        };
        return std::ranges::any_of(rest, has_r) ? reboot : power_off;
    }
    if (program == "init" || program == "telinit")
        return has_any(rest, {"6"}) ? reboot : has_any(rest, {"0"}) ? power_off : none;
    const auto verb =
        std::ranges::find_if(rest, [](const std::string& word) { return !word.starts_with('-'); });
    if (program != "systemctl" || verb == rest.end() || std::ranges::count(kPowerWords, *verb) == 0)
        return none;
    return *verb == "poweroff" || *verb == "halt" ? power_off : reboot;
}

bool mentions_power(std::string_view text) {
    return std::ranges::any_of(kPowerWords,
                               [&](const char* word) { return text.find(word) != text.npos; });
}

bool only_powers_off(const RunOrder& order) {
    if (!order.script.empty()) return mentions_only_power_off(order.script);
    const Words words = without_wrappers(order.words);
    const bool is_shell = words.size() > 2 && words[0].ends_with("sh") &&
                          words[1].starts_with('-') && words[1].ends_with('c');
    return is_shell ? mentions_only_power_off(words[2])
                    : power_action_of(words) == PowerAction::power_off;
}

std::string shell_text_of(const RunOrder& order) {
    std::string text;
    for (const std::string& word : order.words) text += word + '\n';
    return text + order.script;
}

}  // namespace hearsay::api
