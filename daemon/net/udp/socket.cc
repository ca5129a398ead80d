#include "daemon/net/udp/socket.h"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/insist.h"
#include "os/socket_address.h"

namespace hearsay::host {
namespace {

constexpr std::size_t kLargeSlot = 65'535;  // what one UDP packet can be at most

int family_of(int fd) {
    int family = AF_INET6;
    socklen_t size = sizeof family;
    INSIST(getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &family, &size) == 0);
    return family;
}

Endpoint bound_address_of(int fd) {
    os::SocketAddress address;
    INSIST(getsockname(fd, address.get(), &address.size) == 0);
    return os::endpoint_of(address.get());
}

}  // namespace

UdpSocketCounts& UdpSocketCounts::operator+=(const UdpSocketCounts& other) {
    received += other.received;
    sent += other.sent;
    receive_calls += other.receive_calls;
    send_calls += other.send_calls;
    received_together += other.received_together;
    sent_together += other.sent_together;
    receive_dropped += other.receive_dropped;
    too_large += other.too_large;
    send_dropped += other.send_dropped;
    send_failed += other.send_failed;
    send_too_large += other.send_too_large;
    return *this;
}

UdpSocket::UdpSocket(Loop& loop, os::FileDescriptor fd,
                     std::function<void(const Datagram&)> on_datagram, const UdpShape& shape)
    : fd_(std::move(fd)),
      family_(family_of(fd_.get())),
      bound_(bound_address_of(fd_.get())),
      on_datagram_(std::move(on_datagram)),
      receives_together_(shape.may_offload && turn_on_coalescing(fd_.get())),
      inbox_(receives_together_ ? kLargeBatch : shape.batch,
             receives_together_ ? kLargeSlot : kDatagramMax),
      send_queue_(family_),
      poll_(loop, fd_.get(), [this](Poll::Ready ready) { handle_ready(ready); }) {
    send_queue_.segments = shape.may_offload && can_segment(fd_.get());
    watch();
}

void UdpSocket::watch() { poll_.watch(true, is_blocked_); }

void UdpSocket::handle_ready(Poll::Ready ready) {
    if (ready.failed) {
        // A pending error of an earlier send: reading it clears it.
        int error = 0;
        socklen_t size = sizeof error;
        getsockopt(fd_.get(), SOL_SOCKET, SO_ERROR, &error, &size);
        ++counts_.send_failed;
        watch();
    }
    if (ready.writable && is_blocked_) {
        is_blocked_ = false;
        flush();
        watch();
    }
    if (!ready.readable) return;
    const std::uint64_t before = counts_.received;
    while (receive_batch() == inbox_.slot_count() &&
           counts_.received - before < kDatagramsPerTurn) {
    }
}

// The messages there were: as many as there are slots when there may be more.
std::size_t UdpSocket::receive_batch() {
    ++counts_.receive_calls;
    const int count = inbox_.receive(fd_.get());
    if (count < 0) {
        if (errno == EAGAIN || errno == EWOULDBLOCK) return 0;
        ++counts_.send_failed;  // an ICMP answer to something sent
        return errno == EINTR || errno == ECONNREFUSED ? inbox_.slot_count() : 0;
    }
    const auto messages = static_cast<std::size_t>(count);
    for (std::size_t i = 0; i < messages; ++i) receive_message(i);
    return messages;
}

// Those that the kernel has put together come from one sender to one address, and all but the
// last have the same size.
void UdpSocket::receive_message(std::size_t i) {
    const ReceivedControl control = inbox_.control(i);
    if (control.dropped) {
        counts_.receive_dropped += *control.dropped - kernel_dropped_;
        kernel_dropped_ = *control.dropped;
    }
    const std::size_t size = inbox_.size_of(i);
    const bool is_alone = control.segment_size == 0 || control.segment_size >= size;
    const std::size_t step = is_alone ? size : control.segment_size;
    const std::size_t count = is_alone ? 1 : (size + step - 1) / step;
    counts_.received += count;
    if (!is_alone) counts_.received_together += count;
    if (step > kDatagramMax) {
        counts_.too_large += count;
        return;
    }
    Datagram datagram{os::endpoint_of(inbox_.from(i)), control.to, {}};
    ByteView rest = inbox_.bytes(i);
    for (std::size_t left = count; left > 0; --left) {
        datagram.bytes = rest.first(std::min(step, rest.size()));
        rest = rest.subspan(datagram.bytes.size());
        on_datagram_(datagram);
    }
}

bool UdpSocket::send(const Endpoint& to, const LocalAddress& from, ByteView datagram,
                     bool is_alone) {
    if (family_ == AF_INET && !to.is_ipv4()) return false;
    if (datagram.size() > kDatagramMax || !send_queue_.has_room_for(datagram.size())) {
        ++counts_.send_dropped;
        return true;
    }
    send_queue_.add(to, from, datagram, is_alone);
    return true;
}

void UdpSocket::flush() {
    while (!is_blocked_ && send_queue_.waiting() > 0) {
        const auto messages = send_queue_.fill();
        ++counts_.send_calls;
        const int sent = sendmmsg(fd_.get(), messages.data(),
                                  static_cast<unsigned>(messages.size()), MSG_DONTWAIT);
        if (sent > 0) {
            note_sent(static_cast<std::size_t>(sent));
        } else if (errno == EAGAIN || errno == EWOULDBLOCK) {
            is_blocked_ = true;
            watch();
        } else if (errno != EINTR) {
            note_failed(errno);  // only the first of them
        }
    }
}

void UdpSocket::note_sent(std::size_t messages) {
    for (std::size_t i = 0; i < messages; ++i) {
        const std::size_t count = send_queue_.datagrams_in(i);
        counts_.sent += count;
        if (count > 1) counts_.sent_together += count;
    }
    // What was refused together goes one by one: so it was not the datagram.
    if (std::exchange(doubts_segments_, false) && send_queue_.datagrams_in(0) == 1)
        send_queue_.segments = false;
    send_queue_.remove(messages);
}

// A device without checksum offload refuses segments with EIO, one too small for them with EINVAL
// (or EMSGSIZE); the latter refuses the datagrams by themselves too.
void UdpSocket::note_failed(int error) {
    const std::size_t count = send_queue_.datagrams_in(0);
    if (count > 1 && (error == EIO || error == EINVAL || error == EMSGSIZE)) {
        doubts_segments_ = true;
        send_queue_.send_singly(count);
        return;
    }
    doubts_segments_ = false;
    const Endpoint to = send_queue_.destination_of(0);
    const std::size_t size = send_queue_.first_size();
    send_queue_.remove_first_datagram();
    if (error == EMSGSIZE) {
        ++counts_.send_too_large;
        if (on_too_large) on_too_large(to, size);
        return;
    }
    ++counts_.send_failed;
    if (on_unsendable) on_unsendable(to);
}

// ---- what has come ------------------------------------------------------------------------------

UdpInbox::UdpInbox(std::size_t count, std::size_t slot_size)
    : slot_size_(slot_size),
      bytes_(std::make_unique_for_overwrite<std::uint8_t[]>(count * slot_size)),
      slots_(count),
      headers_(count),
      used_(count) {}

void UdpInbox::prepare(std::size_t i) {
    Slot& slot = slots_[i];
    slot.vector = {bytes_.get() + i * slot_size_, slot_size_};
    msghdr& header = headers_[i].msg_hdr;
    header = {};
    header.msg_name = &slot.from;
    header.msg_namelen = sizeof slot.from;
    header.msg_iov = &slot.vector;
    header.msg_iovlen = 1;
    header.msg_control = slot.control.data();
    header.msg_controllen = slot.control.size();
}

int UdpInbox::receive(int fd) {
    for (std::size_t i = 0; i < used_; ++i) prepare(i);
    const int count = recvmmsg(fd, headers_.data(), static_cast<unsigned>(headers_.size()),
                               MSG_DONTWAIT | MSG_TRUNC, nullptr);
    // One more may have been begun.
    used_ = std::min(slots_.size(), static_cast<std::size_t>(std::max(count, 0)) + 1);
    return count;
}

ByteView UdpInbox::bytes(std::size_t i) const {
    return {bytes_.get() + i * slot_size_, std::min<std::size_t>(size_of(i), slot_size_)};
}

const sockaddr* UdpInbox::from(std::size_t i) const {
    return reinterpret_cast<const sockaddr*>(&slots_[i].from);
}

// ---- what waits to be sent ----------------------------------------------------------------------

// The places used last are used first: they are in the processor's cache, and a queue that is
// never long touches little memory.
std::uint32_t UdpSendQueue::take_item() {
    if (!free_.empty()) {
        const std::uint32_t item = free_.back();
        free_.pop_back();
        return item;
    }
    if (!bytes_)
        bytes_ = std::make_unique_for_overwrite<std::uint8_t[]>(kQueueMax * kPlaceSize);
    items_.emplace_back();
    return static_cast<std::uint32_t>(items_.size() - 1);
}

UdpSendQueue::Route& UdpSendQueue::route_for(const Endpoint& to, const LocalAddress& from) {
    const auto fits = [&](const Route& route) { return route.to == to && route.from == from; };
    if (last_used_ >= first_route_ && last_used_ < route_count_ && fits(routes_[last_used_]))
        return routes_[last_used_];
    const std::size_t oldest =
        std::max(first_route_, route_count_ - std::min(route_count_, kRoutesCompared));
    // Newest first: a destination made anew has its datagrams behind those of the older one.
    for (std::size_t i = route_count_; i-- > oldest;) {
        if (!fits(routes_[i])) continue;
        last_used_ = i;
        return routes_[i];
    }
    if (route_count_ == routes_.size()) routes_.emplace_back();
    last_used_ = route_count_++;
    Route& route = routes_[last_used_];
    route.address = os::SocketAddress(to, family_);
    route.to = to;
    route.from = from;
    route.control_size = write_source(route.control.data(), to, from);
    route.first = route.last = kNone;
    return route;
}

void UdpSendQueue::add(const Endpoint& to, const LocalAddress& from, ByteView datagram,
                       bool is_alone) {
    INSIST(has_room_for(datagram.size()) && datagram.size() <= kDatagramMax);
    Route& route = route_for(to, from);
    const auto size = static_cast<std::uint16_t>(datagram.size());
    do {
        const std::uint32_t place = take_item();
        const ByteView piece = datagram.first(std::min(datagram.size(), kPlaceSize));
        items_[place] = {kNone, size, is_alone};
        std::copy(piece.begin(), piece.end(), bytes_.get() + place * kPlaceSize);
        (route.last == kNone ? route.first : items_[route.last].next) = place;
        route.last = place;
        datagram = datagram.subspan(piece.size());
    } while (!datagram.empty());
    ++waiting_;
}

std::span<mmsghdr> UdpSendQueue::fill() {
    messages_.resize(kMessagesMax);
    headers_.resize(kMessagesMax);
    vectors_.clear();
    // Views into it must stay valid while it is filled.
    vectors_.reserve(kQueueMax);
    message_count_ = 0;
    for (std::size_t r = first_route_; r < route_count_; ++r) {
        std::uint32_t item = routes_[r].first;
        while (item != kNone && message_count_ < kMessagesMax) {
            messages_[message_count_].route = r;
            item = fill_message(messages_[message_count_], item);
            ++message_count_;
        }
        if (message_count_ == kMessagesMax) break;
    }
    return {headers_.data(), message_count_};
}

std::uint32_t UdpSendQueue::add_vectors(std::uint32_t item) {
    std::size_t left = items_[item].size;
    do {
        const std::size_t size = std::min(left, kPlaceSize);
        vectors_.push_back({bytes_.get() + item * kPlaceSize, size});
        left -= size;
        item = items_[item].next;
    } while (left > 0);
    return item;
}

// Puts as many datagrams into the message as may share it; the first that does not.
std::uint32_t UdpSendQueue::fill_message(Message& message, std::uint32_t item) {
    const std::size_t first_vector = vectors_.size();
    const std::size_t size = items_[item].size;
    const bool is_alone = !segments || size == 0 || singly_ > 0 || items_[item].is_alone;
    const std::size_t count_max = is_alone ? 1 : std::min(kSegmentsMax, kMessageSizeMax / size);
    message.count = 0;
    bool is_last = false;
    while (item != kNone && message.count < count_max && !is_last) {
        const std::size_t next_size = items_[item].size;
        if (message.count > 0 && (next_size > size || next_size == 0 || items_[item].is_alone))
            break;
        is_last = next_size < size;
        item = add_vectors(item);
        ++message.count;
    }
    singly_ -= std::min<std::size_t>(singly_, 1);

    Route& route = routes_[message.route];
    msghdr& header = headers_[message_count_].msg_hdr;
    header = {};
    header.msg_name = &route.address.storage;
    header.msg_namelen = route.address.size;
    header.msg_iov = vectors_.data() + first_vector;
    header.msg_iovlen = vectors_.size() - first_vector;
    std::size_t control_size = route.control_size;
    message.control = route.control;
    if (message.count > 1)
        control_size += write_segment_size(message.control.data() + control_size,
                                           static_cast<std::uint16_t>(size));
    if (control_size == 0) return item;
    header.msg_control = message.control.data();
    header.msg_controllen = control_size;
    return item;
}

const Endpoint& UdpSendQueue::destination_of(std::size_t i) const {
    return routes_[messages_[i].route].to;
}

void UdpSendQueue::remove_datagram(Route& route) {
    for (std::size_t left = places_of(items_[route.first].size); left > 0; --left) {
        free_.push_back(route.first);
        route.first = items_[route.first].next;
    }
    if (route.first == kNone) route.last = kNone;
    --waiting_;
}

void UdpSendQueue::remove(std::size_t count) {
    INSIST(count <= message_count_);
    for (std::size_t i = 0; i < count; ++i)
        for (std::size_t n = messages_[i].count; n > 0; --n)
            remove_datagram(routes_[messages_[i].route]);
    forget_empty_routes();
}

void UdpSendQueue::remove_first_datagram() {
    INSIST(message_count_ > 0);
    remove_datagram(routes_[messages_[0].route]);
    forget_empty_routes();
}

void UdpSendQueue::forget_empty_routes() {
    message_count_ = 0;
    while (first_route_ < route_count_ && routes_[first_route_].first == kNone) ++first_route_;
    if (first_route_ == route_count_) first_route_ = route_count_ = 0;
    if (first_route_ < kRoutesCompared) return;
    // Or a queue that is never quite empty would grow for ever.
    const auto begin = routes_.begin();
    std::move(begin + static_cast<std::ptrdiff_t>(first_route_),
              begin + static_cast<std::ptrdiff_t>(route_count_), begin);
    route_count_ -= first_route_;
    first_route_ = last_used_ = 0;
}

}  // namespace hearsay::host
