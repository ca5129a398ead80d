#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "daemon/gossip/told/replay.h"

namespace hearsay::host {

// What waits to be written to one connection.
//
// 1. Replies always enter. Their number is bounded by not reading requests while they pile up.
// 2. Messages and events enter while the whole queue stays within its limit. The first that does
//    not makes the reader a lagging one: nothing but replies enters until half of the limit is
//    free, and then a notice with the counts comes first. So the notice stands where they miss.
// 3. Gaps are never dropped. Those that find no room are added up and enter as one, as in 2.
//
// The backlog of a channel is emptied into that of its connection, the carrier, in each turn. Its
// limit is the channel's window, and what it has sent counts until the client credits it. A message
// enters if some of the window is free, however large it is, and the carrier has room for it.
class ApiBacklog {
public:
    explicit ApiBacklog(std::uint64_t limit, ApiBacklog* carrier = nullptr)
        : limit_(limit), carrier_(carrier) {}

    void add_reply(std::string_view line) { bytes_ += line; }
    // Both: false when it was counted instead.
    bool add_message(std::string_view line, ByteView payload);
    bool add_event(std::string_view line);
    // At least so many messages never reached this host.
    void add_loss(std::uint64_t messages);
    // Always enters: for readers of the store, which is read only while there is room.
    void add_gap(gossip::ReplayGap reason, std::uint64_t messages);
    // For several messages written as one: whether `size` bytes may enter on top of `planned`
    // ones that were promised a place and not added yet. False: counted as a missed message.
    bool admit_message(std::size_t planned, std::size_t size);
    // Where those are appended.
    std::string& admitted() { return bytes_; }

    std::string_view pending() const { return std::string_view(bytes_).substr(written_); }
    std::size_t size() const { return bytes_.size() - written_; }
    bool empty() const { return size() == 0; }
    // `size` bytes of pending() have been written. May append the notice.
    void consume(std::size_t size);

    // With what its channels have gathered.
    std::size_t load() const { return size() + reserved_; }

    // Of a channel: it has gathered so many bytes in all, which count as the carrier's load.
    void reserve(std::size_t gathered);
    // Of a channel: all that is pending, which now counts as sent. May append the notice first.
    std::string take();
    void credit(std::uint64_t bytes) { uncredited_ -= std::min(bytes, uncredited_); }
    bool is_window_open(std::size_t planned) const {
        return uncredited_ + size() + planned < limit_;
    }

    std::uint64_t missed_total() const { return missed_total_; }
    // Something was missed and the notice of it does not stand there yet.
    bool has_room(std::size_t planned, std::size_t added) const;
    bool is_lagging() const { return missed_messages_ + missed_events_ > 0; }
    std::uint64_t limit() const { return limit_; }

private:
    bool fits(std::size_t planned, std::size_t added) const;
    bool is_half_free() const;
    void add_notices();
    void end_lag();

    std::uint64_t limit_;
    ApiBacklog* carrier_;
    std::size_t reserved_ = 0;     // by its channels
    std::size_t own_reserve_ = 0;  // at its carrier
    std::uint64_t uncredited_ = 0;
    std::string bytes_;
    std::size_t written_ = 0;
    std::uint64_t missed_messages_ = 0;
    std::uint64_t missed_events_ = 0;
    std::uint64_t missed_total_ = 0;
    std::optional<std::uint64_t> unreported_loss_;
};

}  // namespace hearsay::host
