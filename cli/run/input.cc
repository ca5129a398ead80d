#include "cli/run/input.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "api/run.h"
#include "cli/shared/visit.h"
#include "config/text/encoding.h"
#include "os/file_descriptor.h"

namespace hearsay::client {
namespace {

std::string read_for_run(int fd, const std::string& name) {
    std::string bytes;
    std::array<char, 16384> buffer{};
    while (bytes.size() <= api::kRunQuestionMax) {
        const ssize_t size = read(fd, buffer.data(), buffer.size());
        if (size == 0) return bytes;
        if (size > 0)
            bytes.append(buffer.data(), static_cast<std::size_t>(size));
        else if (errno != EINTR)
            throw Stop{kExitRefused, "cannot read " + name + ": " + std::strerror(errno)};
    }
    throw Stop{kExitRefused, name + " is larger than 1 MiB; `hearsay share` sends large files"};
}

// A script that reads its own input, as `while read host` does, passes it on to every command. A
// file shows that by its offset. A pipe does not, so whatever waits in one counts.
bool is_input_meant_for_us() {
    constexpr int kWriterStartMs = 250;  // the writer of a pipeline starts at the same time
    struct stat ours {};
    if (fstat(STDIN_FILENO, &ours) != 0) return false;
    if (S_ISREG(ours.st_mode)) return ours.st_size > 0 && lseek(STDIN_FILENO, 0, SEEK_CUR) == 0;
    if (!S_ISFIFO(ours.st_mode)) return false;
    pollfd input{STDIN_FILENO, POLLIN, 0};
    poll(&input, 1, kWriterStartMs);
    return is_input_waiting();
}

}  // namespace

void refuse_unsent_input() {
    if (is_input_meant_for_us())
        throw Stop{kExitUsage,
                   "the command would not get this standard input. To send it, write `hearsay run "
                   "--stdin ...`; to run the command without it, add </dev/null"};
}

std::string read_run_input() { return read_for_run(STDIN_FILENO, "standard input"); }

std::string read_run_script(const std::string& path) {
    const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        throw Stop{kExitRefused, "cannot read " + printable(path) + ": " + std::strerror(errno)};
    const os::FileDescriptor file(fd);
    std::string script = config::normalized_text(read_for_run(file.get(), printable(path)));
    if (config::begins_as_utf16(script))
        throw Stop{kExitRefused, printable(path) + " is not UTF-8 but UTF-16; save it as UTF-8"};
    if (script.empty()) throw Stop{kExitRefused, printable(path) + " is empty"};
    return script;
}

bool is_input_waiting() {
    int size = 0;
    return isatty(STDIN_FILENO) == 0 && ioctl(STDIN_FILENO, FIONREAD, &size) == 0 && size > 0;
}

}  // namespace hearsay::client
