#include "os/state_lock.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <chrono>
#include <thread>
#include <utility>

#include "os/file_descriptor.h"

namespace hearsay::os {
namespace {

// A daemon that has just been sent a signal has noticed it within this.
constexpr std::chrono::milliseconds kStopNoticedWithin{500};
// A stop takes about ten seconds at most, and then its disk may be slow. systemd gives a start 90.
constexpr std::chrono::seconds kStopAwaitedMax{60};
constexpr std::chrono::milliseconds kLockPause{20};

FileDescriptor open_state_folder(const std::string& path) {
    return FileDescriptor(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

// These locks are independent of flock(2), and can be tested without being taken: fcntl(2).
struct flock whole_file(short type) {
    struct flock range {};
    range.l_type = type;
    range.l_whence = SEEK_SET;
    return range;
}

bool is_marked_stopping(const std::string& state_folder) {
    struct flock range = whole_file(F_WRLCK);
    return fcntl(open_state_folder(state_folder).get(), F_OFD_GETLK, &range) == 0 &&
           range.l_type != F_UNLCK;
}

}  // namespace

void mark_stopping(const std::string& state_folder) {
    static FileDescriptor mark;
    if (mark.is_open()) return;
    mark = open_state_folder(state_folder);
    struct flock range = whole_file(F_RDLCK);
    fcntl(mark.get(), F_OFD_SETLK, &range);
}

bool lock_after_stop(int folder, const std::string& state_folder,
                     const std::function<void()>& on_wait) {
    using Clock = std::chrono::steady_clock;
    const Clock::time_point began = Clock::now();
    Clock::time_point until = began + kStopNoticedWithin;
    bool has_told = !on_wait;
    while (flock(folder, LOCK_EX | LOCK_NB) != 0) {
        const Clock::time_point now = Clock::now();
        if (errno != EWOULDBLOCK || now >= began + kStopAwaitedMax) return false;
        if (is_marked_stopping(state_folder)) {
            until = now + kStopNoticedWithin;
            if (!std::exchange(has_told, true)) on_wait();
        } else if (now >= until) {
            errno = EWOULDBLOCK;
            return false;
        }
        std::this_thread::sleep_for(kLockPause);
    }
    return true;
}

}  // namespace hearsay::os
