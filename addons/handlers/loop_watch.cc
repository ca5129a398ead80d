#include "addons/handlers/loop_watch.h"

#include <algorithm>
#include <utility>

namespace hearsay::handlers {

void LoopWatch::begin(std::uint64_t now_ms, bool is_for_echo) {
    if (!spans_.empty()) {
        const Span& last = spans_.back();
        // Beside a run that is longer than the pause, the pause proves nothing.
        const bool was_long = last.ended_ms > last.began_ms + kPauseMs;
        if (was_long || (echoes_ >= kEchoesUntilPause && !last.has_echo)) echoes_ = 0;
    }
    if (spans_.size() == kSpansMax) spans_.pop_front();
    spans_.push_back({now_ms, UINT64_MAX, is_for_echo, echoes_ >= kEchoesUntilPause});
}

void LoopWatch::end(std::uint64_t now_ms) {
    if (!spans_.empty()) spans_.back().ended_ms = now_ms;
}

bool LoopWatch::note_own(std::uint64_t created_ms) {
    const auto span = std::ranges::find_if(spans_, [&](const Span& one) {
        return one.began_ms <= created_ms && created_ms <= one.ended_ms;
    });
    if (span == spans_.end()) {
        echoes_ = 0;
        return false;
    }
    const bool counts = echoes_ < kEchoesUntilPause ? span->is_for_echo : span->is_after_pause;
    if (!std::exchange(span->has_echo, true) && counts && !is_loop()) ++echoes_;
    return true;
}

std::uint64_t LoopWatch::pause_ms(std::uint64_t now_ms) const {
    if (echoes_ < kEchoesUntilPause || now_ms < spans_.back().ended_ms) return 0;
    return kPauseMs - std::min(kPauseMs, now_ms - spans_.back().ended_ms);
}

}  // namespace hearsay::handlers
