#include "cli/exec/retries.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "platform/retry.h"

namespace hearsay::client {

void Retries::add(os::Job job) { start(open_.insert(open_.end(), {std::move(job)})); }

void Retries::start(Messages::iterator message) {
    message->retry_at.reset();
    os::Job attempt = message->job;
    attempt.on_end = [this, message](const os::JobEnd& how) { end(message, how); };
    pool_.add(std::move(attempt));
}

void Retries::end(Messages::iterator message, const os::JobEnd& how) {
    if (how.failure.empty()) {
        message->job.on_end(how);
        open_.erase(message);
        return;
    }
    const std::chrono::seconds pause = platform::retry_pause(++message->failures);
    message->retry_at = ExecPool::Clock::now() + pause;
    if (message->is_skipped) return;
    std::fprintf(stderr,
                 "hearsay: attempt %u for %s has failed, and the next one follows in %ds; to skip "
                 "this message, run `kill -USR1 %d`\n",
                 message->failures, message->job.about.c_str(), static_cast<int>(pause.count()),
                 getpid());
}

void Retries::advance() {
    const bool skips = skip_signal_.take().has_value();
    for (auto next = open_.begin(); next != open_.end();) {
        const auto message = next++;
        message->is_skipped |= skips && message->failures > 0;
        if (!message->retry_at) continue;
        if (message->is_skipped) {
            std::fprintf(stderr, "hearsay: skipped %s\n", message->job.about.c_str());
            ++skipped_;
            message->job.on_end({"was skipped"});
            open_.erase(message);
        } else if (*message->retry_at <= ExecPool::Clock::now()) {
            start(message);
        }
    }
}

// The signal is looked for at that interval too.
int Retries::wait_ms() const { return open_.empty() ? -1 : 200; }

std::size_t Retries::pausing() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        open_, [](const Message& message) { return message.retry_at.has_value(); }));
}

}  // namespace hearsay::client
