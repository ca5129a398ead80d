#pragma once

#include <string>

#include "addons/duties/duty.h"
#include "platform/daemon_watcher.h"

namespace hearsay::duties {

// How often in a row this host has taken a duty without keeping it. `hold` exits with its command,
// so the count is a value in the daemon. A try is counted before it starts, which covers a program
// that is killed as well.
class Backoff {
public:
    // A holder that has lasted so long has a clean record.
    static constexpr Span kStableAfter = 10min;

    // For how long a host's preference is suspended. One failure may be bad luck.
    static Span pause_after(std::int64_t tries);

    Backoff(const Duty& duty, DaemonWatcher& lookout) : key_(duty.tries_key()), lookout_(lookout) {}

    // After each advance() of the lookout.
    void advance();
    // Zero: the preference applies.
    Span left() const;
    std::int64_t tries() const { return tries_; }
    const std::string& key() const { return key_; }

    void note_start();
    // The command has exited, or this host was cut off.
    void note_failure();
    // Nothing was wrong with this host.
    void note_handover();
    // The daemon has what was noted.
    bool is_saved() const { return !has_news_; }

private:
    std::string value() const;
    void set(std::int64_t tries);

    std::string key_;
    DaemonWatcher& lookout_;
    std::int64_t tries_ = 0;
    std::int64_t at_ms_ = 0;  // of the last start or failure, by this host's clock
    std::optional<Moment> started_;
    bool has_news_ = false;
};

}  // namespace hearsay::duties
