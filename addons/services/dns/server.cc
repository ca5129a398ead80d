#include "addons/services/dns/server.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <list>

#include "addons/services/dns/answer.h"
#include "config/text/endpoint.h"
#include "os/clock.h"
#include "os/file_descriptor.h"
#include "os/listen.h"
#include "os/sd_notify.h"
#include "os/service_log.h"

namespace hearsay::services {
namespace {

constexpr std::size_t kQuerySizeMax = 1500;  // a name has 255 bytes; the rest is for EDNS
constexpr std::size_t kCallersMax = 128;     // by TCP; the oldest makes way
// "On the order of seconds" (RFC 7766, 6.2.3).
constexpr Duration kIdleMax = std::chrono::seconds(5);
constexpr Duration kAlivePause = std::chrono::seconds(2);  // the unit allows 10

// For as long as the process lives.
int open_dns_socket(const Endpoint& at, int type) {
    const os::ListenOptions options{.setting = "--listen in /etc/default/hearsay-dns",
                                    .type = type,
                                    .is_blocking = false,
                                    .is_dual_stack = false,
                                    .may_appear_later = true};  // as a bridge for containers does
    return os::listen_at(at, options).socket.release();
}

// What the kernel tells of the address that was asked goes back with the reply, as its source.
void answer_datagram(int fd, const std::string& names_file) {
    char query[kQuerySizeMax];
    sockaddr_storage from{};
    alignas(cmsghdr) char asked_at[CMSG_SPACE(sizeof(in6_pktinfo))];
    iovec bytes{query, sizeof query};
    msghdr message{&from, sizeof from, &bytes, 1, asked_at, sizeof asked_at, 0};
    const ssize_t size = recvmsg(fd, &message, 0);
    if (size <= 0) return;
    std::string reply =
        answer_query({query, static_cast<std::size_t>(size)}, Transport::udp, names_file);
    bytes = {reply.data(), reply.size()};
    if (!reply.empty()) sendmsg(fd, &message, 0);
}

// A connection: messages with two bytes of size before each (RFC 1035, 4.2.2). It holds at most one
// reply, and reads nothing while that waits.
class Caller {
public:
    explicit Caller(int fd) : fd_(fd) {}

    pollfd poll_entry() const {
        return {fd_.get(), static_cast<short>(output_.empty() ? POLLIN : POLLOUT), 0};
    }
    Instant idle_at() const { return idle_at_; }

    // False: it has ended, or talks no DNS.
    bool serve(const std::string& names_file) {
        if (!(output_.empty() ? receive() : flush())) return false;
        while (output_.empty() && input_.size() >= 2) {
            const std::size_t size =
                static_cast<std::uint8_t>(input_[0]) * 256U + static_cast<std::uint8_t>(input_[1]);
            if (input_.size() < 2 + size) return size <= kQuerySizeMax;
            const std::string reply =
                answer_query(input_.substr(2, size), Transport::tcp, names_file);
            if (reply.empty()) return false;
            input_.erase(0, 2 + size);
            // Only a whole query counts as activity (RFC 7766, 6.2.3).
            idle_at_ = os::monotonic_now() + kIdleMax;
            output_ = {static_cast<char>(reply.size() >> 8), static_cast<char>(reply.size())};
            output_ += reply;
            if (!flush()) return false;
        }
        return true;
    }

private:
    bool receive() {
        char bytes[kQuerySizeMax];
        const ssize_t received = recv(fd_.get(), bytes, sizeof bytes, 0);
        if (received <= 0) return received < 0 && errno == EAGAIN;
        input_.append(bytes, static_cast<std::size_t>(received));
        return true;
    }

    bool flush() {
        const ssize_t sent = send(fd_.get(), output_.data(), output_.size(), MSG_NOSIGNAL);
        if (sent < 0) return errno == EAGAIN;
        output_.erase(0, static_cast<std::size_t>(sent));
        return true;
    }

    os::FileDescriptor fd_;
    std::string input_;
    std::string output_;
    Instant idle_at_ = os::monotonic_now() + kIdleMax;
};

// For poll().
int ms_until_one_is_idle(const std::list<Caller>& callers) {
    if (callers.empty()) return -1;
    const Duration left =
        std::ranges::min_element(callers, {}, &Caller::idle_at)->idle_at() - os::monotonic_now();
    return static_cast<int>(
        std::chrono::ceil<std::chrono::milliseconds>(std::max(left, Duration{})).count());
}

void accept_caller(int listening, std::list<Caller>& callers) {
    const int fd = accept4(listening, nullptr, nullptr, SOCK_NONBLOCK);
    if (fd >= 0) callers.emplace_back(fd);
    if (callers.size() > kCallersMax) callers.pop_front();
}

}  // namespace

void serve_dns(const std::vector<Endpoint>& addresses, const std::string& names_file) {
    std::vector<pollfd> listening;  // UDP and TCP in turn
    for (const Endpoint& at : addresses) {
        for (const int type : {SOCK_DGRAM, SOCK_STREAM})
            listening.push_back({open_dns_socket(at, type), POLLIN, 0});
        os::log_info("hearsay-dns: answers on " + config::to_text(at));
    }
    // The daemon takes a process for a service that works, so systemd has to end one that hangs.
    os::SdNotify manager = os::SdNotify::from_environment();
    Instant alive_told_at;
    for (std::list<Caller> callers;;) {
        int wait_ms = ms_until_one_is_idle(callers);
        if (manager.watchdog_interval()) {
            if (os::monotonic_now() - alive_told_at >= kAlivePause) {
                manager.watchdog();
                alive_told_at = os::monotonic_now();
            }
            const int most_ms = static_cast<int>(kAlivePause / std::chrono::milliseconds(1));
            wait_ms = wait_ms < 0 ? most_ms : std::min(wait_ms, most_ms);
        }
        std::vector<pollfd> entries = listening;
        for (const Caller& caller : callers) entries.push_back(caller.poll_entry());
        poll(entries.data(), entries.size(), wait_ms);
        auto caller = callers.begin();
        for (std::size_t i = listening.size(); i < entries.size(); ++i) {
            const bool stays = (entries[i].revents == 0 || caller->serve(names_file)) &&
                               os::monotonic_now() < caller->idle_at();
            caller = stays ? std::next(caller) : callers.erase(caller);
        }
        for (std::size_t i = 0; i < listening.size(); i += 2) {
            if (entries[i].revents != 0) answer_datagram(entries[i].fd, names_file);
            if (entries[i + 1].revents != 0) accept_caller(entries[i + 1].fd, callers);
        }
    }
}

}  // namespace hearsay::services
