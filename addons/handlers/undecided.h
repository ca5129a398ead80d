#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "addons/handlers/access_view.h"
#include "addons/handlers/rule.h"

namespace hearsay::handlers {

// Events that are neither allowed nor denied yet, and when to ask the daemon about them. They are
// outside the handlers' queues, so that they hold up no other sender. One request decides them all.
//
// Bound: what the daemon sends without a confirmation. So that unknown senders cannot use that up,
// their events that have waited for kPatience are limited to kOverdueMax and kOverdueBytesMax.
class Undecided {
public:
    // Ample for the presence of a new member, which is a round trip away.
    static constexpr std::chrono::seconds kPatience{10};
    // An eighth of the 8,192 messages and 16 MiB that the daemon sends a subscription unconfirmed.
    static constexpr std::size_t kOverdueMax = 1024;
    static constexpr std::size_t kOverdueBytesMax = std::size_t{2} << 20;

    struct Entry {
        std::shared_ptr<Event> event;
        Rule* rule = nullptr;     // null: a question or an order, for the first rule that allows it
        bool was_queued = false;  // it was allowed before
        std::optional<Verdict> verdict = std::nullopt;  // the last one by a fresh view
    };

    void add(Entry entry);
    bool has(const Rule* rule, const std::string& publisher) const {
        return senders_.contains({rule, publisher});
    }
    const std::vector<Entry>& entries() const { return entries_; }

    // Nullopt: there are none.
    std::optional<Clock::time_point> due_at() const;
    // In the order of arrival. The caller adds those again that stay undecided.
    std::vector<Entry> take_all(Clock::time_point now);
    // Those that wait no longer for their sender: expired, or beyond the bound. Never a kept
    // message before it expires.
    std::vector<Entry> take_overdue(Clock::time_point now);

private:
    std::vector<Entry> entries_;
    std::set<std::pair<const Rule*, std::string>> senders_;
    Clock::time_point taken_at_;
    Clock::time_point newest_;
    bool has_new_ = false;
};

}  // namespace hearsay::handlers
