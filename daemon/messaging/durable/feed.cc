#include "daemon/messaging/durable/feed.h"

#include <utility>

#include "daemon/messaging/durable/subscriber.h"

namespace hearsay::host {
namespace {

bool is_covered(const std::string& pattern, const std::vector<std::string>& summary) {
    return std::ranges::any_of(
        summary, [&](const std::string& wider) { return config::glob_covers(wider, pattern); });
}

}  // namespace

void Feed::note_patterns(const std::vector<std::string>& patterns) {
    have_patterns_changed_ |= summary_.empty();
    for (const std::string& pattern : patterns)
        have_patterns_changed_ |= !is_covered(pattern, summary_);
}

std::set<std::string> Feed::collect_patterns() {
    std::set<std::string> patterns = readers_.patterns(now().wall);
    summary_.clear();
    for (const Subscriber* const subscriber : subscribers_)
        for (std::string& pattern : subscriber->topics().texts()) {
            if (subscribers_.size() <= kFewSubscribers) {
                patterns.insert(std::move(pattern));
            } else if (!is_covered(pattern, summary_)) {
                summary_.push_back(std::move(pattern));
                summary_ =
                    config::covering_patterns({summary_.begin(), summary_.end()},
                                              config::kLeafTopicsMax, config::kLeafTopicBytesMax);
            }
        }
    patterns.insert(summary_.begin(), summary_.end());
    return patterns;
}

std::optional<ApiError> Feed::remove_name(const ReaderName& name, OnSaved on_saved) {
    const NamedReader* const reader = readers_.find(name.first, name.second);
    if (reader == nullptr)
        return ApiError{"no_such_subscription",
                        "this user has no durable subscription of that name on this host"};
    if (reader->is_read())
        return ApiError{"name_taken",
                        "a program is subscribed as " + name.second + "; stop it first"};
    readers_.remove(name);
    note_patterns_changed();
    confirmations().add(after_backlogs(std::move(on_saved)));
    confirmations().urge_saving();
    return std::nullopt;
}

OnSaved Feed::after_backlogs(OnSaved on_saved) {
    return [this, on_saved = std::move(on_saved)](const std::string& problem) {
        backlogs_.when_saved(
            [on_saved, problem](const std::string& own) { on_saved(own.empty() ? problem : own); });
    };
}

void Feed::close_starts() {
    readers_.for_each_named([&](const ReaderName&, NamedReader& reader) {
        gossip::Start& start = reader.saved().start;
        if (start.is_open() && node_.close_start(start)) confirmations().urge_saving();
    });
}

std::optional<Instant> Feed::save_due() const {
    if (confirmations().is_saving_urgent()) return saved_at_ + kUrgentSaveInterval;
    if (confirmations().empty()) return std::nullopt;
    return saved_at_ + NamedReaders::kSaveInterval;
}

Bytes Feed::begin_saving() {
    saved_at_ = now().monotonic;
    confirmations().begin_saving();
    return readers_.encode(now().wall);
}

std::optional<Bytes> Feed::take_second_file() {
    Bytes patterns = readers_.encode_patterns();
    if (patterns == saved_patterns_) return std::nullopt;
    return saved_patterns_ = std::move(patterns);
}

}  // namespace hearsay::host
