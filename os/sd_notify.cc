#include "os/sd_notify.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <cstdlib>
#include <cstring>
#include <memory>

#include "os/thread.h"

namespace hearsay::os {
namespace {

constexpr std::chrono::milliseconds kFlushPause(50);  // a guess

std::optional<std::uint64_t> parse_number(const char* text) {
    if (text == nullptr) return std::nullopt;
    std::uint64_t value = 0;
    const char* end = text + std::strlen(text);
    const auto [stop, error] = std::from_chars(text, end, value);
    if (error != std::errc{} || stop != end) return std::nullopt;
    return value;
}

FileDescriptor open_sender() {
    return FileDescriptor(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
}

// Returns false if the manager has no room.
bool send_datagram(const FileDescriptor& sender, const std::string& path, std::string_view lines) {
    sockaddr_un address{};
    if (path.size() >= sizeof address.sun_path) return true;
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    if (path[0] == '@') address.sun_path[0] = '\0';
    // The size tells an abstract name from one padded with zeros.
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
    const ssize_t sent = sendto(sender.get(), lines.data(), lines.size(), MSG_NOSIGNAL,
                                reinterpret_cast<const sockaddr*>(&address), size);
    return sent >= 0 || (errno != EAGAIN && errno != EWOULDBLOCK && errno != ENOBUFS);
}

}  // namespace

SdNotify::SdNotify(const char* socket, const char* watchdog_usec, const char* watchdog_pid) {
    if (socket != nullptr && (socket[0] == '/' || socket[0] == '@')) socket_ = socket;
    const auto usec = parse_number(watchdog_usec);
    const auto pid = parse_number(watchdog_pid);
    // Another process may be the one that is watched.
    const bool is_ours = !pid || *pid == static_cast<std::uint64_t>(getpid());
    if (usec && *usec > 0 && is_ours && is_active())
        watchdog_interval_ = std::chrono::microseconds(*usec) / 2;
}

SdNotify SdNotify::from_environment() {
    SdNotify notify(std::getenv("NOTIFY_SOCKET"), std::getenv("WATCHDOG_USEC"),
                    std::getenv("WATCHDOG_PID"));
    const auto fd = parse_number(std::getenv(kWatchdogFdVariable));
    if (fd && notify.watchdog_interval_) {
        notify.own_watchdog_ = FileDescriptor(static_cast<int>(*fd));
        if (!notify.relay_hang_reports()) notify.give_counting_back();
    }
    return notify;
}

// The manager listens only to the main process. A thread of its own can report a hang even while
// the loop's thread waits for a dead disk. A report takes no new descriptor and no memory, since
// the hung loop may have used those up or hold the heap's lock.
bool SdNotify::relay_hang_reports() const {
    const auto reports =
        std::make_shared<FileDescriptor>(fcntl(own_watchdog_.get(), F_DUPFD_CLOEXEC, 0));
    const auto sender = std::make_shared<FileDescriptor>(open_sender());
    if (!reports->is_open() || !sender->is_open()) return false;
    auto thread = start_thread([reports, sender, path = socket_] {
        for (char report{}; read(reports->get(), &report, 1) == 1;) {
            while (!send_datagram(*sender, path, "WATCHDOG=trigger"))
                std::this_thread::sleep_for(kFlushPause);
        }
    });
    if (thread) thread->detach();
    return thread.has_value();
}

void SdNotify::give_counting_back() {
    own_watchdog_.reset();
    const auto timeout = 2 * watchdog_interval_.value_or(Duration{});
    send("WATCHDOG_USEC=" + std::to_string(timeout / std::chrono::microseconds(1)));
}

void SdNotify::ready() { send("READY=1"); }
void SdNotify::status(std::string_view text) { send("STATUS=" + std::string(text)); }
void SdNotify::disable_watchdog() { send("WATCHDOG_USEC=0"); }

void SdNotify::watchdog() {
    if (own_watchdog_.is_open()) {
        if (::send(own_watchdog_.get(), "", 1, MSG_NOSIGNAL | MSG_DONTWAIT) == 1 || errno == EAGAIN)
            return;
        give_counting_back();  // hearsay-watchdog has been killed
    }
    send("WATCHDOG=1");
}

void SdNotify::stopping() {
    // The manager has another timeout for a stop. Closing would not do, as the thread has a copy.
    if (own_watchdog_.is_open()) shutdown(own_watchdog_.get(), SHUT_RDWR);
    own_watchdog_.reset();
    send("STOPPING=1");
}

void SdNotify::reloading(Duration monotonic) {
    const auto usec = std::chrono::duration_cast<std::chrono::microseconds>(monotonic);
    send("RELOADING=1\nMONOTONIC_USEC=" + std::to_string(usec.count()));
}

void SdNotify::send(std::string lines) {
    if (!is_active()) return;
    // Of the status and of the watchdog the newest is enough; the others must all arrive.
    for (const std::string_view name : {"STATUS=", "WATCHDOG="})
        if (lines.starts_with(name))
            std::erase_if(unsent_, [&](const std::string& old) { return old.starts_with(name); });
    if (unsent_.size() == kUnsentMax) unsent_.pop_front();
    unsent_.push_back(std::move(lines));
    retry();
}

// In order: of two the manager believes the later one.
void SdNotify::retry() {
    while (!unsent_.empty() && send_now(unsent_.front())) unsent_.pop_front();
}

void SdNotify::flush() {
    for (retry(); has_unsent(); retry()) std::this_thread::sleep_for(kFlushPause);
}

bool SdNotify::send_now(std::string_view lines) const {
    const FileDescriptor sender = open_sender();
    return sender.is_open() && send_datagram(sender, socket_, lines);
}

}  // namespace hearsay::os
