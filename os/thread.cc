#include "os/thread.h"

#include <pthread.h>
#include <signal.h>

#include <system_error>
#include <utility>

namespace hearsay::os {

std::optional<std::thread> start_thread(std::function<void()> work) {
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    std::optional<std::thread> started;
    try {
        started.emplace(std::move(work));
    } catch (const std::system_error&) {
        started.reset();
    }
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    return started;
}

}  // namespace hearsay::os
