#include "addons/handlers/undecided.h"

#include <algorithm>

namespace hearsay::handlers {
namespace {

// Between requests for the list of all hosts, which takes some milliseconds for 1,000 of them.
constexpr std::chrono::milliseconds kPauseForNew{20};
constexpr std::chrono::milliseconds kPauseForUnknown{100};
constexpr std::chrono::milliseconds kPauseForOverdue{1000};

}  // namespace

void Undecided::add(Entry entry) {
    has_new_ |= !entry.verdict;
    newest_ = std::max(newest_, entry.verdict ? entry.event->arrived : Clock::now());
    senders_.emplace(entry.rule, entry.event->publisher);
    entries_.push_back(std::move(entry));
}

std::optional<Clock::time_point> Undecided::due_at() const {
    if (entries_.empty()) return std::nullopt;
    if (has_new_) return taken_at_ + kPauseForNew;
    return taken_at_ + (taken_at_ < newest_ + kPatience ? kPauseForUnknown : kPauseForOverdue);
}

std::vector<Undecided::Entry> Undecided::take_all(Clock::time_point now) {
    taken_at_ = now;
    has_new_ = false;
    senders_.clear();
    std::ranges::stable_sort(entries_, {}, [](const Entry& entry) { return entry.event->arrived; });
    return std::exchange(entries_, {});
}

std::vector<Undecided::Entry> Undecided::take_overdue(Clock::time_point now) {
    std::size_t count = 0;
    std::size_t bytes = 0;
    const auto is_given_up = [&](const Entry& entry) {
        const Event& event = *entry.event;
        if (event.is_question || !entry.verdict ||
            entry.verdict->kind != Verdict::Kind::unknown_sender || now < event.arrived + kPatience)
            return false;
        if (now >= event.arrived + std::chrono::milliseconds(event.lifetime_ms)) return true;
        if (event.is_kept()) return false;
        bytes += event.job.input.size();
        return ++count > kOverdueMax || bytes > kOverdueBytesMax;
    };
    std::vector<Entry> overdue;
    senders_.clear();
    for (Entry& entry : std::exchange(entries_, {})) {
        if (is_given_up(entry))
            overdue.push_back(std::move(entry));
        else
            add(std::move(entry));
    }
    return overdue;
}

}  // namespace hearsay::handlers
