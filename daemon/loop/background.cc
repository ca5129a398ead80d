#include "daemon/loop/background.h"

#include <deque>
#include <mutex>
#include <utility>
#include <vector>

#include "os/thread.h"

namespace hearsay::host {

// Outlives its owner for as long as a thread hangs.
struct Background::Shared {
    std::mutex mutex;
    std::deque<std::function<Finish()>> waiting;
    std::vector<Finish> finished;
    std::size_t threads = 0;
    Wakeup* wakeup = nullptr;  // null: there is no loop, or the owner has gone
};

Background::Background() : shared_(std::make_shared<Shared>()) {}

Background::Background(Loop& loop) : Background() {
    shared_->wakeup = &wakeup_.emplace(loop, [this] { finish(); });
}

Background::~Background() {
    const std::lock_guard lock(shared_->mutex);
    shared_->wakeup = nullptr;
    shared_->waiting.clear();
    shared_->finished.clear();
}

bool Background::run(std::function<Finish()> work) {
    const std::lock_guard lock(shared_->mutex);
    if (shared_->threads < kThreadsMax) {
        if (auto thread = os::start_thread([shared = shared_] { serve(shared); })) {
            thread->detach();
            ++shared_->threads;
        }
    }
    if (shared_->threads == 0) return false;
    shared_->waiting.push_back(std::move(work));
    return true;
}

// Until nothing is left to do.
void Background::serve(const std::shared_ptr<Shared>& shared) {
    std::unique_lock lock(shared->mutex);
    while (!shared->waiting.empty()) {
        const auto work = std::move(shared->waiting.front());
        shared->waiting.pop_front();
        lock.unlock();
        Finish finish = work();
        lock.lock();
        if (shared->wakeup == nullptr) continue;
        shared->finished.push_back(std::move(finish));
        shared->wakeup->signal();
    }
    --shared->threads;
}

void Background::finish() {
    std::vector<Finish> finished;
    {
        const std::lock_guard lock(shared_->mutex);
        finished.swap(shared_->finished);
    }
    for (const Finish& one : finished) one();
}

}  // namespace hearsay::host
