#include "client/run/plan.h"

#include <algorithm>
#include <array>
#include <random>
#include <span>

#include "base/utf8.h"
#include "client/hearsay.hpp"

namespace hearsay::client::runs {
namespace {

using Words = std::span<const std::string>;

constexpr std::array kPowerWords{"reboot", "poweroff", "halt", "kexec", "soft-reboot", "shutdown"};

std::string_view program_of(std::string_view path) { return path.substr(path.rfind('/') + 1); }

bool has_any(Words words, std::initializer_list<std::string_view> wanted) {
    return std::ranges::find_first_of(words, wanted) != words.end();
}

bool takes_host_down(Words words) {
    while (!words.empty() && (program_of(words[0]) == "sudo" || program_of(words[0]) == "env"))
        words = words.subspan(1);
    if (words.empty()) return false;
    const std::string_view program = program_of(words[0]);
    const Words rest = words.subspan(1);
    if (has_any(rest, {"--help", "--version", "--dry-run", "--when=cancel", "--when=show"}))
        return false;
    if (program == "reboot" || program == "poweroff" || program == "halt")
        return !has_any(rest, {"-w", "--wtmp-only"});
    if (program == "shutdown") return !has_any(rest, {"-c", "-k", "--show"});
    if (program == "init" || program == "telinit") return has_any(rest, {"0", "6"});
    const auto verb =
        std::ranges::find_if(rest, [](const std::string& word) { return !word.starts_with('-'); });
    return program == "systemctl" && verb != rest.end() &&
           std::ranges::count(kPowerWords, *verb) > 0;
}

bool mentions_power(std::string_view text) {
    return std::ranges::any_of(kPowerWords,
                               [&](const char* word) { return text.find(word) != text.npos; });
}

void require(bool is_true, const char* text) {
    if (!is_true) throw Error(HEARSAY_BAD_ARGUMENT, text, "");
}

}  // namespace

Disruption disruption_of(const RunOrder& order) {
    if (order.script.empty() && takes_host_down(order.words)) return Disruption::certain;
    return mentions_power(order.script) || std::ranges::any_of(order.words, mentions_power)
               ? Disruption::possible
               : Disruption::none;
}

void Plan::check() const {
    constexpr std::uint32_t kHourMs = 3'600'000;
    constexpr std::size_t kIdSize = HEARSAY_MESSAGE_ID_SIZE;  // it has none yet
    require(is_utf8(order.directory) && is_utf8(service), "a directory or a service is not UTF-8");
    for (const auto& [name, value] : order.environment)
        require(api::is_run_variable(name) && is_utf8(value),
                "a variable is NAME=VALUE in UTF-8, with a name as in a shell and not HEARSAY_*");
    require(RunOrder{RunStep::start, "", order.timeout_s, order.words}.text().size() <=
                api::kRunKeptOrderMax,
            "a command has at most 64 KiB");
    const std::size_t size = order.text().size() + kIdSize;
    require(size + (secrecy == Secrecy::sealed ? api::kRunSealOverhead : 0) <= api::kRunQuestionMax,
            "a command with its script and input has at most 1 MiB");
    require(later_ms == 0 || !order.needs_exec() || size <= api::kRunKeptOrderMax,
            "a command for later has at most 64 KiB, with its script and input");
    require(later_ms == 0 || later_ms >= kHourMs, "a run for later waits 1 hour to 30 days");
    require(at_once.percent <= 100 && max_failures.percent <= 100, "a percentage is at most 100");
    require(is_rolling() || (!max_failures.is_set() && pause == Span(0)),
            "a pause or a failure budget needs a rolling run");
    // Both hosts log the program, so it must not be a whole command line or an assignment.
    require(secrecy == Secrecy::plain || !order.script.empty() ||
                order.words[0].find_first_of(" \t\n=") == std::string::npos,
            "the first word of a sealed command is logged, so it may have no space or '='; begin "
            "with env, or with sh -c");
}

std::string new_run_id() {
    std::random_device random;
    std::string id(16, '0');
    for (char& digit : id) digit = "0123456789abcdef"[random() % 16];
    return id;
}

}  // namespace hearsay::client::runs
