#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>

#include "daemon/job_store/job_files.h"
#include "daemon/loop/loop.h"

namespace hearsay::host {

// Does the work on the queues' databases on one thread, which begins with the first.
class QueueThread final : public QueueDisk {
public:
    QueueThread(Loop& loop, const std::string& state_folder)
        : files_(state_folder), wakeup_(loop, [this] { report(); }) {}
    ~QueueThread() { finish(); }
    QueueThread(const QueueThread&) = delete;
    QueueThread& operator=(const QueueThread&) = delete;

    void run(QueueFile file, Work work, std::function<void(const Outcome&)> on_done) override;
    // See JobFiles::freeze(). After switching it off, `on_done` is told whether it has lasted.
    void freeze(bool is_on, std::function<void(bool)> on_done);
    // For the end: waits until all work is on disk.
    void finish();

private:
    using Task = std::function<Outcome()>;

    void post(Task task, std::function<void(const Outcome&)> on_done);
    void serve();
    void report();

    JobFiles files_;  // of the thread
    Wakeup wakeup_;
    std::deque<std::function<void(const Outcome&)>> on_done_;  // of the loop, as is the thread
    std::optional<std::thread> thread_;

    std::mutex mutex_;
    std::condition_variable has_task_;
    std::deque<Task> tasks_;
    std::vector<Outcome> outcomes_;
    bool is_ending_ = false;
};

}  // namespace hearsay::host
