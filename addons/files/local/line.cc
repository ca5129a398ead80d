#include "addons/files/local/line.h"

#include <fcntl.h>
#include <linux/sockios.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <cerrno>
#include <csignal>
#include <cstdio>

#include "base/byte_io.h"
#include "config/text/hint.h"

namespace hearsay::files {
namespace {

std::string service_is_gone() {
    return "hearsay-files has ended or does not answer; see: " +
           config::hint::log_of("hearsay-files");
}

// After a call on the socket has failed.
[[noreturn]] void fail_on_line() {
    if (errno == EPIPE || errno == ECONNRESET || errno == EAGAIN)
        throw Line::Closed(service_is_gone());
    fail("cannot talk to hearsay-files");
}

FileDescriptor unix_socket() {
    FileDescriptor made(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (!made.is_open()) fail("cannot create a socket");
    return made;
}

// sendfile(2) has no MSG_NOSIGNAL, and the command must keep SIGPIPE for its standard output.
ssize_t sendfile_without_signal(int socket, int file, off_t* offset, std::size_t size) {
    sigset_t broken_pipe, before;
    sigemptyset(&broken_pipe);
    sigaddset(&broken_pipe, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &broken_pipe, &before);
    const ssize_t put = sendfile(socket, file, offset, size);
    const int error = errno;
    const timespec at_once{};
    if (std::cmp_less(put, size)) sigtimedwait(&broken_pipe, nullptr, &at_once);
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    errno = error;
    return put;
}

// By way of a descriptor, as the path of a socket has at most 107 bytes and that of a folder more.
struct SocketPath {
    FileDescriptor work;
    sockaddr_un address{};

    explicit SocketPath(const std::string& folder)
        : work(open((folder + "/" + kWorkFolder).c_str(), O_PATH | O_CLOEXEC)) {
        address.sun_family = AF_UNIX;
        std::snprintf(address.sun_path, sizeof address.sun_path, "/proc/self/fd/%d/socket",
                      work.get());
    }
    const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&address); }
};

}  // namespace

FileDescriptor Line::listen_in(const std::string& folder) {
    FileDescriptor door = unix_socket();
    const SocketPath path(folder);
    if (!path.work.is_open() || (unlink(path.address.sun_path) != 0 && errno != ENOENT) ||
        bind(door.get(), path.get(), sizeof path.address) != 0 ||
        chmod(path.address.sun_path, 0660) != 0 || listen(door.get(), SOMAXCONN) != 0)
        fail("cannot create a socket in " + folder);
    return door;
}

Line Line::to_service_in(const std::string& folder, std::chrono::seconds patience) {
    Line line(unix_socket(), patience);
    const SocketPath path(folder);
    if (path.work.is_open() && connect(line.socket_.get(), path.get(), sizeof path.address) == 0)
        return line;
    if (errno == EACCES) throw Trouble("you may not use " + folder + ": use sudo");
    if (errno == EAGAIN) throw Closed(service_is_gone());
    if (errno != ENOENT && errno != ECONNREFUSED) fail("cannot reach hearsay-files in " + folder);
    throw Closed("hearsay-files is not running here; start it: " +
                 config::hint::enable("hearsay-files"));
}

Line::Line(FileDescriptor socket, std::chrono::seconds patience)
    : socket_(std::move(socket)), patience_(patience) {
    timeval limit{};
    limit.tv_sec = static_cast<time_t>(patience.count());
    for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO})
        if (setsockopt(socket_.get(), SOL_SOCKET, option, &limit, sizeof limit) != 0)
            fail("cannot set a timeout");
}

void Line::send(ByteView parcel) {
    Bytes size;
    ByteWriter(size).u32(static_cast<std::uint32_t>(parcel.size()));
    write(size);
    write(parcel);
}

void Line::send(ByteView head, const FileDescriptor& file, std::uint64_t offset, std::size_t size) {
    Bytes start;
    ByteWriter writer(start);
    writer.u32(static_cast<std::uint32_t>(head.size() + size));
    writer.bytes(head);
    write(start);
    auto at = static_cast<off_t>(offset);
    while (size > 0) {
        const ssize_t put = sendfile_without_signal(socket_.get(), file.get(), &at, size);
        if (put <= 0) break;
        size -= static_cast<std::size_t>(put);
    }
    // Not every file system can splice, and these two tell whose error it is.
    Bytes rest(size);
    read_at(file, static_cast<std::uint64_t>(at), rest);
    write(rest);
}

void Line::drain() {
    const auto deadline = Clock::now() + patience_;
    while (true) {
        int unread = 0;
        if (ioctl(socket_.get(), SIOCOUTQ, &unread) != 0) fail_on_line();
        if (unread == 0) return;
        // There is no event for an empty queue. One for input means that the service has refused.
        pollfd reply{socket_.get(), POLLIN, 0};
        if (poll(&reply, 1, 1) > 0 || Clock::now() > deadline) throw Closed(service_is_gone());
    }
}

void Line::await_end() {
    pollfd end{socket_.get(), POLLIN, 0};
    while (poll(&end, 1, -1) < 0 && errno == EINTR) continue;
}

ByteView Line::receive(std::size_t size_max) {
    read(4);
    const std::size_t size = ByteReader(received_).u32();
    if (size > size_max) throw Trouble("the command and hearsay-files are of different versions");
    read(size);
    return ByteView(received_).first(size);
}

void Line::write(ByteView bytes) {
    while (!bytes.empty()) {
        const ssize_t put = ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
        if (put < 0 && errno == EINTR) continue;
        if (put < 0) fail_on_line();
        bytes = bytes.subspan(static_cast<std::size_t>(put));
    }
}

void Line::read(std::size_t size) {
    if (received_.size() < size) received_.resize(size);
    for (std::size_t done = 0; done < size;) {
        const ssize_t got = recv(socket_.get(), received_.data() + done, size - done, MSG_WAITALL);
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) fail_on_line();
        if (got == 0) throw Closed(service_is_gone());
        done += static_cast<std::size_t>(got);
    }
}

}  // namespace hearsay::files
