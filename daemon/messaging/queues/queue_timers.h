#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/time.h"

namespace hearsay::host {

// Tells which queues need attention, so that a turn takes no time for the others. A queue is due
// once it has been woken, or once the earliest time that was set for it has come.
class QueueTimers {
public:
    void wake(const std::string& queue) { woken_.insert(queue); }
    void set(const std::string& queue, std::optional<Instant> at) {
        if (!at || *at == Instant::max()) return;
        Instant& due = times_.try_emplace(queue, *at).first->second;
        by_time_.erase({due, queue});
        due = std::min(due, *at);
        by_time_.emplace(due, queue);
    }
    void cancel(const std::string& queue) {
        woken_.erase(queue);
        if (const auto time = times_.extract(queue)) by_time_.erase({time.mapped(), queue});
    }

    bool has_woken() const { return !woken_.empty(); }
    std::optional<Instant> next_deadline() const {
        return by_time_.empty() ? std::nullopt : std::optional(by_time_.begin()->first);
    }
    // Returns the queues that are due, and cancels their times.
    std::set<std::string> take_due(Instant now) {
        std::set<std::string> due = std::exchange(woken_, {});
        for (auto next = by_time_.begin(); next != by_time_.end() && next->first <= now; ++next)
            due.insert(next->second);
        for (const std::string& queue : due) cancel(queue);
        return due;
    }

private:
    std::set<std::string> woken_;
    std::map<std::string, Instant> times_;
    std::set<std::pair<Instant, std::string>> by_time_;
};

}  // namespace hearsay::host
