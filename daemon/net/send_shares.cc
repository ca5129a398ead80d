#include "daemon/net/send_shares.h"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>

namespace hearsay::host {
namespace {

// About what Linux charges for a datagram beside its bytes.
constexpr std::size_t kKernelOverhead = 1100;

std::size_t send_buffer_of(int fd) {
    int bytes = 0;
    socklen_t size = sizeof bytes;
    getsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, &size);
    return static_cast<std::size_t>(bytes);
}

}  // namespace

SendShares::SendShares(Loop& loop, UdpSocket& socket)
    : socket_(socket), capacity_(send_buffer_of(socket.fd())), retry_(loop, [this] { flush(); }) {}

// Datagrams come and go in runs, so the last result is mostly the next.
SendShares::Destinations::iterator SendShares::find(const Endpoint& at) {
    if (last_found_ == destinations_.end() || last_found_->first != at)
        last_found_ = destinations_.find(at);
    return last_found_;
}

void SendShares::send(const Endpoint& to, const LocalAddress& from, ByteView datagram,
                      bool is_alone) {
    if (find(to) == destinations_.end()) last_found_ = destinations_.try_emplace(to).first;
    Destination& destination = last_found_->second;
    if (destination.waiting.empty() && charge(destination, datagram.size())) {
        socket_.send(to, from, datagram, is_alone);
    } else if (waiting_ < kWaitingMax) {
        destination.waiting.push_back({from, Bytes(datagram.begin(), datagram.end()), is_alone});
        ++waiting_;
    } else {
        ++dropped_;
    }
}

bool SendShares::charge(Destination& destination, std::size_t size) {
    if (destination.charged > (capacity_ - std::min(capacity_, used_)) / 2) return false;
    const std::size_t cost = size + kKernelOverhead;
    destination.charged += cost;
    destination.blocked_since.reset();
    used_ += cost;
    unmeasured_ += cost;
    return true;
}

void SendShares::note_heard(const Endpoint& from) {
    if (const auto found = find(from); found != destinations_.end()) found->second.charged = 0;
}

void SendShares::flush() {
    socket_.flush();
    while (waiting_ > 0 || unmeasured_ > capacity_ / 8) {
        measure();
        if (!release(Loop::now())) break;
        socket_.flush();
    }
    if (waiting_ > 0 && !retry_.due()) retry_.start_in(kRetryAfter);
}

void SendShares::measure() {
    int in_kernel = 0;
    ioctl(socket_.fd(), SIOCOUTQ, &in_kernel);
    used_ = static_cast<std::size_t>(in_kernel) +
            socket_.queued() * (wire::kDatagramSizeDefault + kKernelOverhead);
    unmeasured_ = 0;
    const bool has_too_many = destinations_.size() > kDestinationsMax;
    for (auto& [at, destination] : destinations_)
        destination.charged = std::min(destination.charged, used_);
    std::erase_if(destinations_, [&](const auto& entry) {
        return entry.second.waiting.empty() && (entry.second.charged == 0 || has_too_many);
    });
    last_found_ = destinations_.end();
}

bool SendShares::release(Instant now) {
    bool has_released = false;
    for (auto& [to, destination] : destinations_) {
        auto next = destination.waiting.begin();
        for (; next != destination.waiting.end() && charge(destination, next->datagram.size());
             ++next) {
            socket_.send(to, next->from, next->datagram, next->is_alone);
            has_released = true;
        }
        if (next != destination.waiting.end() && !destination.blocked_since)
            destination.blocked_since = now;
        if (destination.blocked_since && now - *destination.blocked_since >= kPatience) {
            dropped_ += static_cast<std::uint64_t>(destination.waiting.end() - next);
            next = destination.waiting.end();
        }
        waiting_ -= static_cast<std::size_t>(next - destination.waiting.begin());
        destination.waiting.erase(destination.waiting.begin(), next);
    }
    return has_released;
}

}  // namespace hearsay::host
