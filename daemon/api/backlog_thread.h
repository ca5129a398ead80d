#pragma once

#include <atomic>
#include <thread>

#include "daemon/job_store/backlog_file.h"
#include "daemon/loop/loop.h"

namespace hearsay::host {

// Runs the transactions of the backlogs' database away from the loop. Each has a thread of its own,
// so a daemon without a backlog has none.
class BacklogThread final : public BacklogDisk {
public:
    BacklogThread(Loop& loop, const std::string& state_folder)
        : file_(state_folder), wakeup_(loop, [this] {
              if (is_done_) wait();
          }) {}
    ~BacklogThread() {
        if (thread_) thread_->join();
    }
    BacklogThread(const BacklogThread&) = delete;
    BacklogThread& operator=(const BacklogThread&) = delete;

    BacklogTransaction load() override { return file_.load(); }
    void run(BacklogTransaction& transaction, std::function<void()> on_done) override;
    void wait() override;
    // Any thread. See BacklogFile.
    void freeze(bool is_on) { file_.freeze(is_on); }

private:
    BacklogFile file_;
    Wakeup wakeup_;
    std::optional<std::thread> thread_;
    std::function<void()> on_done_;
    std::atomic<bool> is_done_ = false;
};

}  // namespace hearsay::host
