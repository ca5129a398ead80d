#pragma once

#include <functional>
#include <string>

// The lock by which one daemon has its state directory to itself. A daemon that stops may need some
// seconds to hand over its jobs. It says so with a second lock on the directory, for which the next
// daemon and `hearsay restore` wait. Both locks end with their process, and write nothing.
namespace hearsay::os {

// Says until this process ends that the daemon of this state directory is stopping.
void mark_stopping(const std::string& state_folder);

// Takes flock(2) on `folder`, which is the state directory or one above it. If its holder is
// stopping, this calls `on_wait` once and waits. False: errno says why, and EWOULDBLOCK means that
// another daemon runs, or has not stopped in time.
bool lock_after_stop(int folder, const std::string& state_folder,
                     const std::function<void()>& on_wait = nullptr);

inline constexpr const char* kAwaitingStop = "waiting for the hearsayd that is stopping";

}  // namespace hearsay::os
