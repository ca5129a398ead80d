#include "client/run/recovery.h"

namespace hearsay::client::runs {
namespace {

// How long a host has to keep answering before it counts as staying up. Both are guesses.
constexpr Span kSettleAfterMention =
    std::chrono::seconds(10);                             // `systemd-run --on-active=5 reboot`
constexpr Span kSettleOfOlder = std::chrono::seconds(2);  // handlers that never announce a shutdown

bool must_reboot(const Plan& plan) {
    return plan.waits_for_reboot ||
           (plan.is_staged() && disruption_of(plan.order) == Disruption::certain);
}

// A reboot often kills the command that has asked for it. A crash proves nothing about a longer
// command, which may have been half done.
bool is_ended_by_own_reboot(const Plan& plan, const RunReport& result) {
    if (result.status != RunState::failed || !must_reboot(plan)) return false;
    const bool is_cut_off = result.cause == "interrupted" ||
                            (result.cause.empty() && result.why.starts_with("was cut off"));
    return result.cause == "shutdown" ||
           (is_cut_off && disruption_of(plan.order) == Disruption::certain);
}

Span settle_time(const Plan& plan, bool announces_shutdown) {
    if (disruption_of(plan.order) != Disruption::none) return kSettleAfterMention;
    return announces_shutdown ? Span(0) : kSettleOfOlder;
}

}  // namespace

bool Recovery::is_needed(const Plan& plan, const RunReport& result, bool others_wait) {
    if (result.status != RunState::ok) return is_ended_by_own_reboot(plan, result);
    return must_reboot(plan) || !plan.service.empty() || (plan.is_rolling() && others_wait);
}

Recovery::Recovery(const Plan& plan, RunReport result, Before before, Clock::time_point now)
    : result_(std::move(result)),
      before_(std::move(before)),
      service_(plan.service),
      must_reboot_(must_reboot(plan)),
      needs_boot_id_(plan.waits_for_reboot),
      settle_(settle_time(plan, !before_.boot.empty())),
      timeout_(plan.wait_timeout),
      deadline_(now + plan.wait_timeout) {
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
        return;
    }
    if (!up_since_) up_since_ = now;
    up_for_ = std::chrono::duration_cast<Span>(now - *up_since_);
}

void Recovery::miss() {
    went_down_ = true;
    is_shutting_down_ = false;
    up_since_.reset();
    healthy_since_.reset();
    is_healthy_ = false;
}

void Recovery::see(const ServiceHealth& health, Clock::time_point now) {
    if (!first_change_) first_change_ = health.change;
    problem_ = health.problem;
    if (!problem_.empty() || !up_since_)
        healthy_since_.reset();
    else if (!healthy_since_)
        healthy_since_ = now;
    // A result from before the command says nothing. One that has changed since is fresh, unless it
    // is only a record that came late.
    const bool is_fresh = !first_change_->empty() && health.change != *first_change_;
    is_healthy_ =
        healthy_since_ && (is_fresh || has_rebooted_ || now - *healthy_since_ >= health.notice);
}

bool Recovery::is_back() const {
    if (!up_since_) return false;
    if (has_rebooted_) return true;
    return up_for_ >= settle_ && (!must_reboot_ || (has_restarted_ && !needs_boot_id_));
}

RunReport Recovery::report(Clock::time_point now) const {
    if (is_back() && (service_.empty() || is_healthy_)) {
        RunReport done = result_;
        if (done.status == RunState::ok) return done;
        done.status = RunState::ok;
        done.why = "rebooted, which ended the command";
        done.exit_code = -1;
        return done;
    }
    if (now < deadline_) {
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
