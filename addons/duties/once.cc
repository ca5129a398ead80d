#include "addons/duties/once.h"

#include <poll.h>

#include <set>

#include "addons/duties/contender.h"
#include "os/process/child.h"
#include "os/service_log.h"
#include "os/signals.h"

namespace hearsay::duties {
namespace {

// For a daemon that is being restarted, and for enough others to stand.
constexpr Span kObstaclePatience = 10s;
// Twice as much as daemons let their clocks differ. A run further ahead had a wrong clock.
constexpr Span kAheadMax = 10min;
constexpr Span kRememberedFor = 1h;  // beyond `within`

class DueRun {
public:
    DueRun(const Duty& duty, Span within, DaemonWatcher& lookout)
        : duty_(duty), within_(within), lookout_(lookout), contender_(duty, lookout) {}

    // The run that counts, which may be this program's own.
    Ran decide() {
        while (true) {
            lookout_.advance();
            const std::optional<Ran> ran = find_run();
            if (ran && is_own(*ran)) return *ran;
            if (ran) {
                save(*ran, kSettle);  // so that it is still known when the host that ran it is not
                return *ran;
            }
            stand();
            give_up_if_hopeless();
            wait();
        }
    }

    bool is_own(const Ran& ran) const { return ran.run == contender_.own().run; }

    int execute(Ran ran) {
        const os::ChildExit exit = os::run_in_foreground(
            duty_.command,
            [&](int signals) {
                lookout_.advance();
                stand_down();
                if (is_latest_here(ran)) {
                    remember(ran);
                    lookout_.hold(duty_.running_key(), ran.run);
                }
                pollfd entries[] = {{signals, POLLIN, 0}, {lookout_.fd(), POLLIN, 0}};
                poll(entries, 2, DaemonWatcher::kTick.count());
            },
            /*has_shell_fallback=*/true, /*dies_with_us=*/true);
        ran.exit_code = exit.code;
        if (!save(ran, DaemonWatcher::kStall))
            os::log_warning("hearsay: " + duty_.name + ": hearsayd did not accept the exit code, " +
                            "so `hearsay duties` shows this run as unknown");
        if (exit.signal != 0) os::die_of_signal(exit.signal);
        return exit.code;
    }

private:
    // The next run must not wait behind this one.
    void stand_down() {
        const NetworkState& picture = lookout_.state();
        if (text_at(picture.said_by(picture.self(), duty_.key()), "run") == contender_.own().run)
            lookout_.unset(duty_.key());
    }

    // A host has one record, and a long run may overlap with the next.
    bool is_latest_here(const Ran& ran) const {
        const std::string said = lookout_.state().said_by(lookout_.state().self(), ran_key_);
        return text_at(said, "run") == ran.run || number_at(said, "due") < ran.due_ms;
    }

    // False: the daemon has not taken it in that time.
    bool save(const Ran& ran, Span patience) {
        for (const Moment end = moment_now() + patience; moment_now() < end; wait()) {
            lookout_.advance();
            if (!lookout_.is_answering()) continue;
            const NetworkState& picture = lookout_.state();
            const std::string said = picture.said_by(picture.self(), ran_key_);
            if (said == ran.value()) return true;
            // The program that runs it may be on this host, and be writing its exit code.
            if (!ran.exit_code && text_at(said, "run") == ran.run) return true;
            if (is_own(ran) && !is_latest_here(ran)) return true;
            remember(ran);
        }
        return false;
    }

    // That of another program before our own.
    std::optional<Ran> find_run() const {
        if (!lookout_.is_answering()) return std::nullopt;
        std::optional<Ran> own;
        for (const Ran& ran : runs_in(lookout_.state(), duty_.key())) {
            const Span ahead(ran.due_ms - contender_.own().since_ms);
            if (ran.run == contender_.own().run)
                own = ran;
            else if (met_.contains(ran.run) || (ahead > -within_ && ahead < kAheadMax))
                return ran;
        }
        return own;
    }

    void stand() {
        contender_.advance();
        // One that has run already, and is just leaving, is not met.
        std::set<std::string> over;
        for (const Ran& ran : runs_in(lookout_.state(), duty_.key())) over.insert(ran.run);
        for (const Standing& each : contender_.all()) {
            if (each.term > 0) refuse("`hearsay hold` has this name; choose another");
            if (!over.contains(each.run)) met_.insert(each.run);
        }
        if (!contender_.is_its_turn()) return;
        const Standing& own = contender_.own();
        remember({own.host, lookout_.state().host(own.host).label, own.run, own.since_ms, true});
    }

    void remember(const Ran& ran) {
        lookout_.leave(ran_key_, ran.value(), within_ + kRememberedFor);
    }

    void give_up_if_hopeless() {
        const hearsay_code code = lookout_.trouble().code();
        if (code == HEARSAY_NO_PERMISSION || code == HEARSAY_REFUSED ||
            code == HEARSAY_BAD_ARGUMENT)
            throw lookout_.trouble();
        std::string why = contender_.refusal();
        if (why.empty()) why = lookout_.refusal(ran_key_);
        // A daemon that stops refuses too, for a moment.
        const Span patience = why.empty() ? kObstaclePatience : DaemonWatcher::kStall;
        if (why.empty() && contender_.waits_for_majority()) {
            // Only this host may have the command, so the run is put off and not skipped.
            if (!std::exchange(has_told_of_wait_, true))
                os::log_warning("hearsay: " + duty_.name + ": waiting: " + contender_.obstacle());
        } else if (why.empty()) {
            why = contender_.obstacle();
        }
        if (why.empty() || lookout_.stall() > Span{}) unhindered_at_ = moment_now();
        if (moment_now() - unhindered_at_ < patience) return;
        if (!lookout_.is_answering()) throw lookout_.trouble();
        refuse(why);
    }

    [[noreturn]] void refuse(const std::string& why) const {
        throw client::Error(HEARSAY_REFUSED, (duty_.name + " is not run here: " + why).c_str(), "");
    }

    void wait() const {
        pollfd entry{lookout_.fd(), POLLIN, 0};
        poll(&entry, 1, contender_.wait_ms());
    }

    const Duty& duty_;
    const std::string ran_key_ = duty_.ran_key();
    Span within_;
    DaemonWatcher& lookout_;
    Contender contender_;
    std::set<std::string> met_;  // tokens of those that stood together with this one
    Moment unhindered_at_ = moment_now();
    bool has_told_of_wait_ = false;
};

}  // namespace

Outcome run_once(const Duty& duty, Span within, DaemonWatcher& lookout) {
    DueRun due(duty, within, lookout);
    const Ran ran = due.decide();
    if (due.is_own(ran)) return {due.execute(ran), std::nullopt};
    return {0, ran};
}

}  // namespace hearsay::duties
