#pragma once

#include <optional>

#include "daemon/node/findings.h"

namespace hearsay::host {

// What the queues have written to their logs, and the room that is left on their disk.
struct LogUse {
    std::uint64_t logged = 0;
    std::uint64_t free = UINT64_MAX;

    // This waits for the disk.
    static LogUse of(const std::string& state_folder);
};

// Judges a running backup. The queues' logs only grow until it ends, by a few pages for each
// transaction, so one whose reader hangs would fill the disk.
class BackupWatch {
public:
    // A guess: a slow reader takes a few kilobytes within this.
    static constexpr Duration kStalledAfter = std::chrono::seconds(30);
    // A tape that rewinds or a network that is down may be back within this.
    static constexpr Duration kEndedAfter = std::chrono::minutes(10);
    // The logs endanger the disk once they are as large as this part of its usable room. A guess.
    static constexpr std::uint64_t kDangerousPart = 10;

    BackupWatch(std::uint64_t pid, Instant now) : pid_(pid), moved_at_(now) {}

    void note_copied(std::uint64_t bytes, Instant now);
    // To be called every second.
    void note_use(const LogUse& use);

    std::optional<Finding> finding(Instant now) const;
    // Returns why the backup has to end now; empty: it may go on.
    std::string why_ended(Instant now) const;

    static constexpr const char* kNoRoom =
        "the disk has no room for what the queues write during a backup";

private:
    std::uint64_t pid_;
    std::uint64_t copied_ = 0;
    Instant moved_at_;
    LogUse use_;
    std::uint64_t growth_ = 0;  // of the logs, between the last two calls of note_use()
};

}  // namespace hearsay::host
