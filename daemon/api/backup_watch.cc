#include "daemon/api/backup_watch.h"

#include <filesystem>

#include "api/transfer.h"
#include "config/text/hint.h"
#include "daemon/job_store/sqlite_job_store.h"
#include "daemon/job_store/sqlite_repair.h"

namespace hearsay::host {

static_assert(api::kQueueFreeBytesMin == SqliteJobStore::kFreeBytesMin &&
              api::kQueueFreeBytesFloor == SqliteJobStore::kFreeBytesFloor);

LogUse LogUse::of(const std::string& state_folder) {
    LogUse use;
    std::error_code error;
    if (const auto space = std::filesystem::space(state_folder, error);
        !error && space.capacity > 0)
        use.free = space.available;
    const std::string suffix = std::string(".db") + kLogSuffix;
    for (std::filesystem::recursive_directory_iterator entry(state_folder + "/jobs", error), end;
         entry != end; entry.increment(error)) {
        if (!entry->path().native().ends_with(suffix)) continue;
        if (const std::uint64_t size = entry->file_size(error); !error) use.logged += size;
    }
    const std::uint64_t of_backlogs =
        std::filesystem::file_size(state_folder + '/' + api::kBacklogsFile + kLogSuffix, error);
    if (!error) use.logged += of_backlogs;
    return use;
}

void BackupWatch::note_copied(std::uint64_t bytes, Instant now) {
    if (std::exchange(copied_, bytes) != bytes) moved_at_ = now;
}

void BackupWatch::note_use(const LogUse& use) {
    growth_ = use.logged - std::min(use.logged, use_.logged);
    use_ = use;
}

std::optional<Finding> BackupWatch::finding(Instant now) const {
    if (now - moved_at_ < kStalledAfter) return std::nullopt;
    const std::string pid = std::to_string(pid_);
    Finding found{"stalled_backup", Severity::notice,
                  "nothing has been read of the backup (pid " + pid + ") for " +
                      rounded(now - moved_at_) +
                      "; the queues' logs grow until it ends, and have " +
                      std::to_string(use_.logged >> 20) + " MiB"};
    // 0 stands for a process in another PID namespace.
    if (pid_ != 0) found.commands = {config::hint::sudo() + "kill " + pid};
    found.is_advice = true;
    return found;
}

// Logs of the size that they have without a backup are no reason to end one, even on a full disk.
std::string BackupWatch::why_ended(Instant now) const {
    const std::uint64_t usable = use_.free - std::min(use_.free, api::kQueueFreeBytesMin);
    if (use_.logged > api::kQueueFreeBytesFloor && usable <= 2 * growth_) return kNoRoom;
    if (now - moved_at_ >= kEndedAfter && use_.logged > usable / kDangerousPart)
        return "the backup was ended, as nothing had been read of it for ten minutes, and the "
               "queues' logs were filling the disk";
    return "";
}

}  // namespace hearsay::host
