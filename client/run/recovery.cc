#include "client/run/recovery.h"

namespace hearsay::client::runs {
namespace {

// How long a host has to keep answering after a command that mentions a reboot, before it counts as
// staying up. A guess, which allows for `systemd-run --on-active=5 reboot`.
constexpr Span kSettleAfterMention = std::chrono::seconds(10);

bool must_reboot(const Plan& plan) {
    return plan.waits_for_reboot ||
           (plan.is_staged() && disruption_of(plan.order) == Disruption::certain &&
            !plan.powers_off());
}

// A shutdown often kills the command that has asked for it. Any other command that is cut off may
// have been half done.
bool is_ended_by_own_shutdown(const Plan& plan, const RunReport& result) {
    if (result.status != RunState::failed || !plan.is_staged()) return false;
    if (result.is_own_shutdown) return must_reboot(plan) || plan.powers_off();
    const bool is_cut_off = result.cause == "shutdown" || result.cause == "interrupted";
    return is_cut_off && disruption_of(plan.order) == Disruption::certain;
}

}  // namespace

bool Recovery::is_needed(const Plan& plan, const RunReport& result, bool others_wait) {
    if (result.status != RunState::ok) return is_ended_by_own_shutdown(plan, result);
    if (plan.powers_off() && disruption_of(plan.order) == Disruption::certain) return false;
    return must_reboot(plan) || !plan.service.empty() || (plan.is_rolling() && others_wait);
}

Recovery::Recovery(const Plan& plan, RunReport result, Before before, Clock::time_point ended_at)
    : result_(std::move(result)),
      before_(std::move(before)),
      service_(plan.service),
      must_reboot_(must_reboot(plan)),
      needs_boot_id_(plan.waits_for_reboot),
      may_stay_off_(!plan.conditions().is_set()),
      stays_off_(plan.powers_off()),
      settle_(disruption_of(plan.order) == Disruption::none ? Span(0) : kSettleAfterMention),
      timeout_(plan.wait_timeout),
      ended_at_(ended_at) {
    went_down_ = result_.status != RunState::ok && stays_off_;
    if (!result_.began_boot.empty()) before_.boot = result_.began_boot;
    settle_ = std::min(settle_, timeout_ / 2);
}

void Recovery::hear(const RunReport& answer, std::uint64_t epoch, Clock::time_point now) {
    has_rebooted_ |= !answer.boot.empty() && !before_.boot.empty() && answer.boot != before_.boot;
    if (!has_restarted_ && epoch != 0 && epoch != before_.epoch) {
        has_restarted_ = true;
        up_since_.reset();
    }
    if (answer.cause == "shutting_down" || answer.cause == "shutdown_scheduled") {
        miss();
        is_shutting_down_ = true;
        stays_off_ |= may_stay_off_ && answer.powers_off;
        return;
    }
    if (!up_since_) up_since_ = now;
    up_for_ = std::chrono::duration_cast<Span>(now - *up_since_);
}

void Recovery::miss() {
    went_down_ = true;
    is_shutting_down_ = false;
    up_since_.reset();
    is_healthy_ = false;
}

void Recovery::see(const ServiceHealth& health, Clock::time_point now) {
    if (!first_change_) first_change_ = health.change;
    problem_ = health.problem;
    // A result from before the command says nothing. One that has changed since is fresh, unless it
    // is only a record that came late.
    const bool is_fresh = !first_change_->empty() && health.change != *first_change_;
    is_healthy_ = problem_.empty() && up_since_ &&
                  (is_fresh || has_rebooted_ || now - ended_at_ >= health.notice);
}

bool Recovery::is_settling() const {
    return up_since_ && (has_rebooted_ || !must_reboot_) && (service_.empty() || problem_.empty());
}

bool Recovery::is_back() const {
    if (!up_since_) return false;
    if (has_rebooted_) return true;
    return up_for_ >= settle_ && (!must_reboot_ || (has_restarted_ && !needs_boot_id_));
}

RunReport Recovery::report(Clock::time_point now) const {
    if ((stays_off_ && went_down_) || (is_back() && (service_.empty() || is_healthy_))) {
        RunReport done = result_;
        if (done.status == RunState::ok) return done;
        done.status = RunState::ok;
        done.why =
            std::string(stays_off_ ? "powered off" : "rebooted") + ", which ended the command";
        done.exit_code = -1;
        return done;
    }
    if (now < ended_at_ + timeout_) {
        if (!is_back() && (must_reboot_ || (went_down_ && !up_since_)))
            return {RunState::rebooting};
        return {service_.empty() ? RunState::running : RunState::checking};
    }
    RunReport failed = result_;
    failed.status = RunState::failed;
    failed.exit_code = -1;  // the command's own would be read as the reason
    failed.cause = is_back()                        ? "unhealthy"
                   : up_since_ || is_shutting_down_ ? "no_reboot"
                                                    : "not_back";
    failed.why = "ran it, but " + obstacle() + " after " +
                 std::to_string(timeout_ / std::chrono::seconds(1)) + " s";
    if (is_back() && !problem_.empty()) failed.why += ": " + problem_;
    return failed;
}

RunReport Recovery::abandoned() const {
    RunReport failed = result_;
    failed.status = RunState::failed;
    failed.exit_code = -1;
    failed.cause = "stopped";
    failed.why = "ran it, but " + obstacle() + " when the run was stopped";
    return failed;
}

std::string Recovery::obstacle() const {
    if (is_back()) return "the service " + service_ + " was not healthy";
    return up_since_ || is_shutting_down_ ? "had not rebooted" : "was not back";
}

}  // namespace hearsay::client::runs
