#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <set>
#include <thread>

#include "daemon/api/backlog_thread.h"
#include "daemon/job_store/job_files.h"
#include "daemon/loop/loop.h"

namespace hearsay::host {

// Does the work on the queues' databases away from the loop. The work of one queue is done in
// order, and that of different queues side by side, so that their syncs overlap. A thread is
// started only when all others are busy.
class QueueThreads final : public QueueDisk {
public:
    // Each may hold 2 MiB of pages that the disk's free space does not show yet, and
    // SqliteJobStore::kFreeBytesMin has to cover them.
    static constexpr std::size_t kThreadsMax = 12;

    // The caches of all databases together get a sixteenth of the daemon's `usable_memory`.
    QueueThreads(Loop& loop, const std::string& state_folder, std::uint64_t usable_memory)
        : files_(state_folder), backlogs_(loop, state_folder), wakeup_(loop, [this] { report(); }) {
        files_.limit_caches(usable_memory / 16, kThreadsMax);
    }
    ~QueueThreads() { finish(); }
    QueueThreads(const QueueThreads&) = delete;
    QueueThreads& operator=(const QueueThreads&) = delete;

    void run(QueueFile file, Work work, std::function<void(const Outcome&)> on_done) override;
    // It has a thread of its own, and is frozen with the queues.
    BacklogDisk& backlogs() { return backlogs_; }
    // See JobFiles::freeze(). After switching it off, `on_done` is told whether it has lasted.
    void freeze(bool is_on, std::function<void(bool)> on_done);
    bool is_frozen() const { return files_.is_frozen(); }
    // For the end: waits until all work is on disk.
    void finish();

private:
    struct Task {
        std::string queue;  // empty: it is for all
        std::function<Outcome()> work;
        std::function<void(const Outcome&)> on_done;  // only the loop calls or destroys it
        Outcome outcome{};
    };

    void post(Task task);
    void serve();
    void report();

    JobFiles files_;
    BacklogThread backlogs_;
    Wakeup wakeup_;
    std::vector<std::thread> threads_;  // of the loop

    std::mutex mutex_;
    std::condition_variable has_task_;
    std::deque<Task> waiting_;
    std::vector<Task> done_;
    std::set<std::string> running_;  // the queues that a thread is working on
    bool is_ending_ = false;
};

}  // namespace hearsay::host
