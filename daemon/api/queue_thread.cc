#include "daemon/api/queue_thread.h"

#include "daemon/loop/thread.h"

namespace hearsay::host {

void QueueThread::finish() {
    if (!thread_) return;
    {
        const std::lock_guard lock(mutex_);
        is_ending_ = true;
    }
    has_task_.notify_one();
    std::exchange(thread_, std::nullopt)->join();
}

void QueueThread::run(QueueFile file, Work work, std::function<void(const Outcome&)> on_done) {
    post([this, file = std::move(file), work = std::move(work)] { return files_.run(file, work); },
         std::move(on_done));
}

void QueueThread::freeze(bool is_on, std::function<void(bool)> on_done) {
    const auto task = [this, is_on] {
        if (is_on) files_.freeze();
        return Outcome{.is_saved = is_on || files_.thaw()};
    };
    post(task,
         [on_done = std::move(on_done)](const Outcome& outcome) { on_done(outcome.is_saved); });
}

void QueueThread::post(Task task, std::function<void(const Outcome&)> on_done) {
    on_done_.push_back(std::move(on_done));
    if (!thread_) thread_ = start_thread([this] { serve(); });
    {
        const std::lock_guard lock(mutex_);
        if (thread_)
            tasks_.push_back(std::move(task));
        else
            outcomes_.push_back({.problem = "the system gives no thread for the database"});
    }
    thread_ ? has_task_.notify_one() : wakeup_.signal();
}

void QueueThread::serve() {
    std::unique_lock lock(mutex_);
    while (true) {
        has_task_.wait(lock, [this] { return is_ending_ || !tasks_.empty(); });
        if (tasks_.empty()) return;
        Task task = std::move(tasks_.front());
        tasks_.pop_front();
        lock.unlock();
        Outcome outcome = std::exchange(task, nullptr)();
        lock.lock();
        outcomes_.push_back(std::move(outcome));
        wakeup_.signal();
    }
}

void QueueThread::report() {
    std::vector<Outcome> outcomes;
    {
        const std::lock_guard lock(mutex_);
        outcomes.swap(outcomes_);
    }
    for (const Outcome& outcome : outcomes) {
        const auto on_done = std::move(on_done_.front());
        on_done_.pop_front();
        on_done(outcome);
    }
}

}  // namespace hearsay::host
