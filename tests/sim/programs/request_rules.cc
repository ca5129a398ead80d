// How often a request may run, and how it must end.
#include "tests/sim/programs/rules.h"

namespace hearsay::sim {
namespace {

using namespace std::chrono_literals;

// The time of a request to all hosts counts from when the flood has taken it, and on a full or
// lossy link it waits for that. A guess.
constexpr Duration kFloodWait = 5s;

void check_runs(const History& history, const RequestHistory& request, const std::string& name,
                Findings& findings) {
    for (const auto& [number, count] : request.runs) {
        const HostHistory& host = history.hosts[number];
        Exemption exemption = request.may_retry ? Exemption::retried : Exemption::none;
        if (!request.is_for_one && request.dropped_on.contains(number))
            exemption = Exemption::responder_ended;
        const bool has_run_elsewhere = request.is_for_one && request.runs.size() > 1;
        if (findings.exemptions.judge(Check::run, exemption, count > 1 || has_run_elsewhere))
            findings.object("twice", name + " runs again on host " + std::to_string(number));
        if (request.is_refused || request.unstarted.contains(host.id) ||
            (request.is_for_one && !request.unstarted.empty()))
            findings.object("unstarted", name + " has run on host " + std::to_string(number));
    }
}

void check_deadline(const History& history, const RequestHistory& request, const std::string& name,
                    Findings& findings) {
    const Instant timeout = request.asked + request.timeout;
    const Instant due = timeout + (request.is_for_one ? 1ms : kNewsTime);
    const Instant ended = request.ended.value_or(Instant::max());
    const bool may_wait =
        !request.is_for_one && touches(history.noise, request.asked, request.asked + kNewsTime);
    const Instant latest = may_wait ? timeout + kFloodWait : due;
    const HostHistory& asker = history.hosts[request.asker];
    Exemption exemption =
        may_wait && ended <= latest ? Exemption::waits_for_flood : Exemption::none;
    if (touches(asker.paused, request.asked, latest) || touches(asker.down, request.asked, latest))
        exemption = Exemption::asker_away;
    if (findings.exemptions.judge(Check::deadline, exemption, ended > due))
        findings.object("request", name + " ends " + history.describe(ended));
}

// Responders take less than kNewsTime, so a later fault cannot have cost the answer.
void check_answer(const History& history, const RequestHistory& request, const std::string& name,
                  Findings& findings) {
    const bool has_fault =
        history.has_fault(request.asked - kRecoveryTime, request.asked + kNewsTime);
    if (findings.exemptions.judge(Check::answer,
                                  has_fault ? Exemption::request_in_fault : Exemption::none,
                                  request.answers == 0))
        findings.object("request", name + " gets no answer");
}

}  // namespace

void check_requests(const History& history, Findings& findings) {
    for (std::size_t number = 0; number < history.requests.size(); ++number) {
        const RequestHistory& request = history.requests[number];
        const std::string name = "request " + std::to_string(number) + " of host " +
                                 std::to_string(request.asker) +
                                 (request.is_for_one ? " for one, asked " : " for all, asked ") +
                                 history.describe(request.asked) + ",";
        check_runs(history, request, name, findings);
        check_deadline(history, request, name, findings);
        if (request.has_responder) check_answer(history, request, name, findings);
    }
}

}  // namespace hearsay::sim
