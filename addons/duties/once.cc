#include "addons/duties/once.h"

#include <poll.h>

#include <set>

#include "addons/duties/contender.h"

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

    std::optional<Ran> decide() {
        while (true) {
            lookout_.advance();
            const std::optional<Ran> ran = find_run();
            if (ran && ran->run == contender_.own().run) return std::nullopt;
            if (ran) return repeat(*ran);
            stand();
            give_up_if_hopeless();
            wait();
        }
    }

private:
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
        remember({own.host, lookout_.state().host(own.host).label, own.run, own.since_ms});
    }

    void remember(const Ran& ran) {
        lookout_.leave(ran_key_, ran.value(), within_ + kRememberedFor);
    }

    // So that it is still known when the host that ran it is not.
    Ran repeat(const Ran& ran) {
        const NetworkState& picture = lookout_.state();
        remember(ran);
        const Moment end = moment_now() + kSettle;
        while (picture.said_by(picture.self(), ran_key_) != ran.value() && moment_now() < end) {
            wait();
            lookout_.advance();
        }
        return ran;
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
        if (why.empty()) why = contender_.obstacle();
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
    const std::string ran_key_ = duty_.key() + std::string(kRanSuffix);
    Span within_;
    DaemonWatcher& lookout_;
    Contender contender_;
    std::set<std::string> met_;  // tokens of those that stood together with this one
    Moment unhindered_at_ = moment_now();
};

}  // namespace

std::optional<Ran> find_who_runs(const Duty& duty, Span within, DaemonWatcher& lookout) {
    return DueRun(duty, within, lookout).decide();
}

}  // namespace hearsay::duties
