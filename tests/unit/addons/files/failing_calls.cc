#include "tests/unit/addons/files/failing_calls.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdarg>
#include <cstdio>

namespace hearsay::files::rig {
namespace {

std::atomic<int>& error_of(Call call) {
    static std::array<std::atomic<int>, static_cast<std::size_t>(Call::count)> errors{};
    return errors.at(static_cast<std::size_t>(call));
}

template <typename... Arguments>
int call_or_fail(Call call, long number, Arguments... arguments) {
    const int error = error_of(call);
    if (error == 0) return static_cast<int>(syscall(number, arguments...));
    errno = error;
    return -1;
}

}  // namespace

FailingCall::FailingCall(Call call, int error) : call_(call) { error_of(call) = error; }

FailingCall::~FailingCall() { error_of(call_) = 0; }

}  // namespace hearsay::files::rig

using hearsay::files::rig::Call;
using hearsay::files::rig::call_or_fail;

extern "C" {

// Under both names, since libc picks one by _FILE_OFFSET_BITS. A real RLIMIT_NOFILE would not
// do: UBSan needs a pipe for its own checks.
int failing_open(const char* path, int flags, ...) __asm__("open");
int failing_open64(const char* path, int flags, ...) __asm__("open64")
    __attribute__((alias("open")));

int failing_open(const char* path, int flags, ...) {
    std::va_list rest;
    va_start(rest, flags);
    const bool has_mode = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;
    const unsigned mode = has_mode ? va_arg(rest, unsigned) : 0;
    va_end(rest);
    return call_or_fail(Call::open, SYS_openat, AT_FDCWD, path, flags | O_LARGEFILE, mode);
}

int socket(int domain, int type, int protocol) noexcept {
    return call_or_fail(Call::socket, SYS_socket, domain, type, protocol);
}

int fsync(int fd) { return call_or_fail(Call::fsync, SYS_fsync, fd); }

int syncfs(int fd) noexcept { return call_or_fail(Call::syncfs, SYS_syncfs, fd); }

int renameat2(int from_fd, const char* from, int to_fd, const char* to, unsigned flags) noexcept {
    return call_or_fail(Call::exchange, SYS_renameat2, from_fd, from, to_fd, to, flags);
}
}
