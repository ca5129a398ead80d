#include "cli/run/input.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "api/run.h"
#include "cli/shared/standard_input.h"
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

}  // namespace

void refuse_unsent_input() {
    if (has_unread_input())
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

}  // namespace hearsay::client
