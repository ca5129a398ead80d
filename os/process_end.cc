#include "os/process_end.h"

#include <poll.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "os/clock.h"
#include "os/file_descriptor.h"

namespace hearsay::os {

// The daemon's unit hides /proc, with the boot id and the processes of other users.
bool has_process_ended(pid_t pid, WallTime was_running) {
    const auto uptime_ms =
        static_cast<std::uint64_t>(clock_time(CLOCK_BOOTTIME) / std::chrono::milliseconds(1));
    // After a reboot another process may have the pid.
    if (was_running.ms + uptime_ms < unix_ms()) return true;
    if (pid <= 0) return false;
    // Unlike signal 0, this also recognises a process that its parent has not yet waited for.
    const FileDescriptor process(static_cast<int>(syscall(SYS_pidfd_open, pid, 0)));
    if (process.get() < 0) return kill(pid, 0) != 0 && errno == ESRCH;
    pollfd end{process.get(), POLLIN, 0};
    return poll(&end, 1, 0) > 0;
}

}  // namespace hearsay::os
