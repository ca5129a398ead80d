#include "client/run/rollout.h"

#include <algorithm>
#include <cstring>

namespace hearsay::client::runs {
namespace {

std::vector<std::string> ready_by_name(const Hosts& hosts, const std::string& last) {
    std::vector<std::string> keys;
    for (const auto& [id, host] : hosts)
        if (host.step == Step::wait) keys.push_back(id);
    std::ranges::sort(keys, [&](const std::string& a, const std::string& b) {
        if (a == last || b == last) return a != last;
        return strverscmp(hosts.at(a).label.c_str(), hosts.at(b).label.c_str()) < 0;
    });
    return keys;
}

}  // namespace

Rollout::Rollout(const Plan& plan, const Hosts& hosts, std::string last)
    : order_(ready_by_name(hosts, last)),
      at_once_(std::max<std::size_t>(1, plan.at_once.of(order_.size()))),
      failures_max_(plan.max_failures.of(order_.size())),
      powers_off_(plan.powers_off()),
      pause_(plan.pause),
      last_(std::move(last)) {}

std::vector<std::string> Rollout::admit(const Hosts& hosts, Clock::time_point now) {
    auto busy = static_cast<std::size_t>(
        std::ranges::count_if(hosts, [](const auto& entry) { return entry.second.is_busy(); }));
    if (is_halted(hosts)) return {};
    if (pause_ > Span(0) && next_ > 0) {
        if (busy > 0) return {};
        if (!idle_since_) idle_since_ = now;
        if (now - *idle_since_ < pause_) return {};
        idle_since_.reset();
    }
    std::vector<std::string> admitted;
    for (; next_ < order_.size() && busy < (order_[next_] == last_ ? 1 : at_once_); ++next_) {
        if (hosts.at(order_[next_]).step != Step::wait) continue;
        admitted.push_back(order_[next_]);
        ++busy;
    }
    return admitted;
}

bool Rollout::is_halted(const Hosts& hosts) const {
    const auto failures = std::ranges::count_if(order_, [&](const std::string& id) {
        const Host& host = hosts.at(id);
        // A host may power off before it has answered.
        if (powers_off_ && host.report.status == RunState::lost) return false;
        return host.is_over() && host.report.status != RunState::ok &&
               host.report.status != RunState::skipped;
    });
    return static_cast<std::size_t>(failures) > failures_max_;
}

}  // namespace hearsay::client::runs
