#include "client/run/plan.h"

#include <random>

#include "api/power.h"
#include "base/utf8.h"
#include "client/hearsay.hpp"

namespace hearsay::client::runs {
namespace {

void require(bool is_true, const char* text) {
    if (!is_true) throw Error(HEARSAY_BAD_ARGUMENT, text, "");
}

}  // namespace

Disruption disruption_of(const RunOrder& order) {
    if (order.script.empty() && api::power_action_of(order.words) != api::PowerAction::none)
        return Disruption::certain;
    return api::mentions_power(api::shell_text_of(order)) ? Disruption::possible : Disruption::none;
}

bool Plan::powers_off() const { return !conditions().is_set() && api::only_powers_off(order); }

api::RunConditions Plan::conditions() const {
    const auto timeout = std::chrono::ceil<std::chrono::seconds>(wait_timeout);
    return {waits_for_reboot, service, static_cast<std::uint64_t>(timeout.count())};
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
    require(size + api::kRunSealOverhead <= api::kRunQuestionMax,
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
