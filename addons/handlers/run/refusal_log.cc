#include "addons/handlers/run/refusal_log.h"

#include <utility>

namespace hearsay::handlers {

RefusalLog::RefusalLog(std::string what, std::size_t lines_per_sender, Sink sink)
    : what_(std::move(what)), lines_per_sender_(lines_per_sender), sink_(std::move(sink)) {}

void RefusalLog::add(const std::string& sender_key, const std::string& line,
                     Clock::time_point now) {
    advance(now);
    if (counts_.empty()) window_end_ = now + kWindow;
    const bool has_room = counts_.size() < kSendersMax || counts_.contains(sender_key);
    if (++counts_[has_room ? sender_key : "other hosts"] <= lines_per_sender_) sink_(line);
}

void RefusalLog::advance(Clock::time_point now) {
    if (now >= window_end_) end_window();
}

void RefusalLog::end_window() {
    for (const auto& [sender, count] : counts_)
        if (count > lines_per_sender_)
            sink_(std::to_string(count - lines_per_sender_) + " more " + what_ + " of " + sender +
                  " were not logged");
    counts_.clear();
}

}  // namespace hearsay::handlers
