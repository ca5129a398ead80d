#include "addons/duties/backoff.h"

#include <algorithm>

#include "platform/fields.h"

namespace hearsay::duties {
namespace {

constexpr Span kFirstPause = 30s;
constexpr Span kLongestPause = 1h;
constexpr std::int64_t kDoublingsMax = 7;  // 64 minutes

}  // namespace

Span Backoff::pause_after(std::int64_t tries) {
    if (tries < 2) return {};
    return std::min(kFirstPause * (1 << std::min(tries - 2, kDoublingsMax)), kLongestPause);
}

void Backoff::advance() {
    if (!lookout_.is_answering()) return;
    if (started_ && moment_now() - *started_ >= kStableAfter && tries_ > 0) set(0);
    const std::string saved = lookout_.state().said_by(lookout_.state().self(), key_);
    if (saved == value() || !lookout_.refusal(key_).empty()) has_news_ = false;
    if (has_news_ && tries_ == 0) {
        lookout_.unset(key_);
    } else if (has_news_) {
        lookout_.leave(key_, value(), pause_after(tries_) + kLongestPause);
    } else if (lookout_.refusal(key_).empty()) {  // else the count lasts as long as this program
        tries_ = number_at(saved, "tries");
        at_ms_ = number_at(saved, "at");
    }
}

// A clock that was set back must not make the pause longer than twice its length.
Span Backoff::left() const {
    if (started_) return {};
    return std::max(pause_after(tries_) - std::chrono::abs(Span(wall_ms() - at_ms_)), Span{});
}

void Backoff::note_start() {
    started_ = moment_now();
    set(tries_ + 1);
}

void Backoff::note_failure() {
    started_.reset();
    set(std::max<std::int64_t>(tries_, 1));
}

void Backoff::note_handover() {
    started_.reset();
    set(0);
}

std::string Backoff::value() const {
    return tries_ == 0 ? "" : Fields().number("tries", tries_).number("at", at_ms_).object();
}

void Backoff::set(std::int64_t tries) {
    tries_ = tries;
    at_ms_ = wall_ms();
    has_news_ = true;
}

}  // namespace hearsay::duties
