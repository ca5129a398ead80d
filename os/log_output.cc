#include "os/log_output.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <string>

namespace hearsay::os {

LogOutput::LogOutput(int fd) : fd_(fd) {
    struct stat status {};
    if (fstat(fd, &status) != 0) return;
    is_socket_ = S_ISSOCK(status.st_mode);
    if (!S_ISFIFO(status.st_mode) && !S_ISCHR(status.st_mode)) return;
    const std::string path = "/proc/self/fd/" + std::to_string(fd);
    own_ = FileDescriptor(open(path.c_str(), O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
}

// False: there is no room now. What cannot be written at all must not stop anything either.
bool LogOutput::write_some(std::string_view bytes, std::size_t& written) {
    ssize_t size = 0;
    if (is_socket_) {
        size = send(fd_, bytes.data(), bytes.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    } else if (own_.is_open()) {
        size = ::write(own_.get(), bytes.data(), bytes.size());
    } else {
        // A pipe that may not be opened anew, because it is another user's: when it says that it
        // has room, it has that much.
        pollfd ready{fd_, POLLOUT, 0};
        if (poll(&ready, 1, 0) == 0) return false;
        size = ::write(fd_, bytes.data(), std::min<std::size_t>(bytes.size(), PIPE_BUF));
    }
    written = size < 0 ? bytes.size() : static_cast<std::size_t>(size);
    return size >= 0 || (errno != EAGAIN && errno != EWOULDBLOCK);
}

bool LogOutput::write(std::string_view line) {
    std::size_t written = 0;
    if (is_line_open_) {
        if (!write_some("\n", written)) return false;
        is_line_open_ = false;
    }
    if (!write_some(line, written)) return false;
    is_line_open_ = written < line.size();
    return !is_line_open_;
}

}  // namespace hearsay::os
