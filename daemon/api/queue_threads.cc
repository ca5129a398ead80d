#include "daemon/api/queue_threads.h"

#include <algorithm>

#include "os/thread.h"

namespace hearsay::host {

void QueueThreads::finish() {
    {
        const std::lock_guard lock(mutex_);
        is_ending_ = true;
    }
    has_task_.notify_all();
    for (std::thread& thread : std::exchange(threads_, {})) thread.join();
}

void QueueThreads::run(QueueFile file, Work work, std::function<void(const Outcome&)> on_done) {
    std::string queue = file.name;
    post({std::move(queue),
          [this, file = std::move(file), work = std::move(work)] { return files_.run(file, work); },
          std::move(on_done)});
}

void QueueThreads::freeze(bool is_on, std::function<void(bool)> on_done) {
    const auto work = [this, is_on] {
        backlogs_.freeze(is_on);
        if (is_on) files_.freeze();
        return Outcome{.is_saved = is_on || files_.thaw()};
    };
    post({"", work,
          [on_done = std::move(on_done)](const Outcome& outcome) { on_done(outcome.is_saved); }});
}

void QueueThreads::post(Task task) {
    std::unique_lock lock(mutex_);
    if (threads_.size() < std::min(running_.size() + waiting_.size() + 1, kThreadsMax))
        if (auto thread = os::start_thread([this] { serve(); }))
            threads_.push_back(std::move(*thread));
    if (threads_.empty()) {
        task.outcome.problem = "the system gives no thread for the database";
        done_.push_back(std::move(task));
        return wakeup_.signal();
    }
    waiting_.push_back(std::move(task));
    lock.unlock();
    has_task_.notify_one();
}

// A task that has to wait for its queue is taken by the thread that it waits for.
void QueueThreads::serve() {
    std::unique_lock lock(mutex_);
    while (true) {
        const auto next = std::ranges::find_if(
            waiting_, [this](const Task& one) { return !running_.contains(one.queue); });
        if (next == waiting_.end()) {
            if (is_ending_) return;
            has_task_.wait(lock);
            continue;
        }
        Task task = std::move(*next);
        waiting_.erase(next);
        running_.insert(task.queue);
        lock.unlock();
        task.outcome = std::exchange(task.work, nullptr)();
        lock.lock();
        running_.erase(task.queue);
        done_.push_back(std::move(task));
        lock.unlock();
        wakeup_.signal();
        lock.lock();
    }
}

void QueueThreads::report() {
    std::vector<Task> done;
    {
        const std::lock_guard lock(mutex_);
        done.swap(done_);
    }
    for (const Task& task : done) task.on_done(task.outcome);
}

}  // namespace hearsay::host
