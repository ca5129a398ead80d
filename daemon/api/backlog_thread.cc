#include "daemon/api/backlog_thread.h"

#include <utility>

#include "os/thread.h"

namespace hearsay::host {

void BacklogThread::run(BacklogTransaction& transaction, std::function<void()> on_done) {
    const auto report = [this] {
        is_done_ = true;
        wakeup_.signal();
    };
    on_done_ = std::move(on_done);
    thread_ = os::start_thread([this, &transaction, report] {
        file_.run(transaction);
        report();
    });
    if (thread_) return;
    transaction.problem = "the system gives no thread for the database of backlogs";
    report();
}

void BacklogThread::wait() {
    if (thread_) std::exchange(thread_, std::nullopt)->join();
    is_done_ = false;
    if (on_done_) std::exchange(on_done_, nullptr)();
}

}  // namespace hearsay::host
