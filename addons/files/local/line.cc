#include "addons/files/local/line.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#include <cerrno>
#include <cstdio>

#include "base/byte_io.h"
#include "config/text/hint.h"

namespace hearsay::files {
namespace {

std::string service_is_gone() {
    return "hearsay-files has ended or does not answer; see: " +
           config::hint::log_of("hearsay-files");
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
    const SocketPath path(folder);
    FileDescriptor door(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    unlink(path.address.sun_path);
    if (bind(door.get(), path.get(), sizeof path.address) != 0 ||
        chmod(path.address.sun_path, 0660) != 0 || listen(door.get(), SOMAXCONN) != 0)
        fail("cannot make a socket in " + folder);
    return door;
}

Line Line::to_service_in(const std::string& folder, std::chrono::seconds patience) {
    Line line(FileDescriptor(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)), patience);
    const SocketPath path(folder);
    if (path.work.is_open() && connect(line.socket_.get(), path.get(), sizeof path.address) == 0)
        return line;
    if (errno == EACCES) throw Trouble("you may not use " + folder + ": use sudo");
    throw Closed("hearsay-files is not running here; start it: " +
                 config::hint::enable("hearsay-files"));
}

Line::Line(FileDescriptor socket, std::chrono::seconds patience) : socket_(std::move(socket)) {
    timeval limit{};
    limit.tv_sec = static_cast<time_t>(patience.count());
    for (const int option : {SO_RCVTIMEO, SO_SNDTIMEO})
        setsockopt(socket_.get(), SOL_SOCKET, option, &limit, sizeof limit);
}

void Line::send(ByteView parcel) {
    Bytes size;
    ByteWriter(size).u32(static_cast<std::uint32_t>(parcel.size()));
    write(size);
    write(parcel);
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
        if (put <= 0) throw Closed(service_is_gone());
        bytes = bytes.subspan(static_cast<std::size_t>(put));
    }
}

void Line::read(std::size_t size) {
    if (received_.size() < size) received_.resize(size);
    for (std::size_t done = 0; done < size;) {
        const ssize_t got = recv(socket_.get(), received_.data() + done, size - done, MSG_WAITALL);
        if (got < 0 && errno == EINTR) continue;
        if (got <= 0) throw Closed(service_is_gone());
        done += static_cast<std::size_t>(got);
    }
}

}  // namespace hearsay::files
