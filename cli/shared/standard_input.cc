#include "cli/shared/standard_input.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <system_error>

#include "cli/shared/visit.h"

namespace hearsay::client {
namespace {

// Such as "pipe:[4711]". Empty if the process is another user's, or has no such descriptor.
std::filesystem::path stream_of(const std::filesystem::path& process, const char* descriptor) {
    std::error_code ignored;
    return std::filesystem::read_symlink(process / "fd" / descriptor, ignored);
}

// The earlier command of a pipeline has our pipe as its standard output, however late it prints.
// sshd and other parents hold the pipes of their children under other descriptors.
bool has_pipeline_writer() {
    const std::filesystem::path pipe = stream_of("/proc/self", "0");
    std::error_code ignored;
    for (const auto& process : std::filesystem::directory_iterator("/proc", ignored))
        if (!pipe.empty() && stream_of(process.path(), "1") == pipe) return true;
    return false;
}

// In this order, since a writer may print and exit between the two looks.
bool is_pipe_fed() { return has_pipeline_writer() || is_input_waiting(); }

// The pipe of a `while read` loop is also the shell's own input.
bool is_pipe_ours_alone() {
    const std::filesystem::path parents = stream_of("/proc/" + std::to_string(getppid()), "0");
    return !parents.empty() && parents != stream_of("/proc/self", "0");
}

}  // namespace

bool is_input_waiting() {
    int size = 0;
    return isatty(STDIN_FILENO) == 0 && ioctl(STDIN_FILENO, FIONREAD, &size) == 0 && size > 0;
}

bool has_unread_input() {
    constexpr int kWriterStartMs = 250;  // for a parent that feeds the pipe, or an empty pipeline
    struct stat input {};
    if (fstat(STDIN_FILENO, &input) != 0) return false;
    if (S_ISREG(input.st_mode)) return input.st_size > 0 && lseek(STDIN_FILENO, 0, SEEK_CUR) == 0;
    if (!S_ISFIFO(input.st_mode)) return false;
    pollfd pipe{STDIN_FILENO, POLLIN, 0};
    poll(&pipe, 1, kWriterStartMs);
    return is_input_waiting() || is_pipe_fed();
}

void refuse_ignored_input(const std::string& remedy) {
    struct stat input {};
    if (fstat(STDIN_FILENO, &input) != 0) return;
    // A file without a name is the payload that a handler or --exec gives to its command.
    const bool is_for_us =
        S_ISFIFO(input.st_mode) ? is_pipe_ours_alone() && is_pipe_fed() : input.st_nlink > 0;
    if (is_for_us && has_unread_input())
        throw Stop{kExitUsage, "this standard input would not be read. " + remedy +
                                   "; to go on without it, add </dev/null"};
}

}  // namespace hearsay::client
