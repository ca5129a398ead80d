#pragma once

#include <algorithm>
#include <cstdint>
#include <list>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "daemon/api/lines/shared_text.h"
#include "daemon/gossip/types/replay.h"

namespace hearsay::host {

// What waits to be written to one connection.
//
// 1. Replies and messages always enter. Requests and the store are not read while they pile up.
// 2. Events enter while the whole queue stays within its limit, and its user within
//    the memory budget. The first that does not makes the reader a lagging one: nothing but replies
//    enters until half of the limit is free, and then a notice with the counts comes first. So the
//    notice stands where they miss.
// 3. Gaps are never dropped. Those that find no room are added up and enter as one, as in 2.
//
// The backlog of a channel is emptied into that of its connection, the carrier, in each turn. Its
// limit is the channel's window, and what it has sent counts until the client credits it. A message
// enters if some of the window is free, however large it is, and the carrier has room for it.
//
// The first bytes stand in a buffer of its own, which is all that a prompt reader needs. The rest
// are shared with other backlogs that have the same.
class ApiBacklog {
public:
    static constexpr std::size_t kOwnBytesMax = std::size_t{128} << 10;

    explicit ApiBacklog(std::uint64_t limit, MemoryAccount memory = {},
                        ApiBacklog* carrier = nullptr)
        : limit_(limit), carrier_(carrier), charge_(memory) {}

    // Also for messages.
    void add_reply(std::string_view line, ByteView payload = {});
    // A long line is taken over instead of copied.
    void take_reply(std::string&& line);
    // False: it was counted instead.
    bool add_event(std::string_view line);
    // At least so many messages never reached this host.
    void add_loss(std::uint64_t messages);
    // Always enters: for readers of the store, which is read only while there is room.
    void add_gap(gossip::ReplayGap reason, std::uint64_t messages, std::uint64_t number = 0);

    // Fills `parts` with the first of what waits, and returns how many there are.
    std::size_t pending(std::span<std::string_view> parts) const;
    std::size_t size() const { return size_; }
    bool empty() const { return size_ == 0; }
    // So many bytes have been written. May append the notice.
    void consume(std::size_t count);
    // The socket has taken all that it will in this turn.
    void end_writing() { is_behind_ = !empty(); }
    std::uint64_t consumed() const { return consumed_; }

    // With what its channels have gathered.
    std::size_t load() const { return size() + reserved_; }

    // Of a channel: it has gathered so many bytes in all, which count as the carrier's load.
    void reserve(std::size_t gathered);
    // Of a channel: moves all that is pending to the carrier, where it counts as sent.
    void pass_on();
    void credit(std::uint64_t bytes) { uncredited_ -= std::min(bytes, uncredited_); }
    bool is_window_open(std::size_t planned) const {
        return uncredited_ + size() + planned < limit_;
    }

    // Appends the notices for which there is room by now.
    void add_notices();

    std::uint64_t missed_total() const { return missed_total_; }
    bool has_room(std::size_t planned, std::size_t added) const;
    // Whether the budget alone has room for so much more.
    bool has_memory(std::size_t planned, std::size_t added) const;
    const MemoryAccount& memory() const { return charge_.account(); }
    // Something was missed and the notice of it does not stand there yet.
    bool is_lagging() const { return missed_events_ > 0; }
    std::uint64_t limit() const { return limit_; }

private:
    bool fits(std::size_t planned, std::size_t added) const;
    bool is_half_free() const;
    void end_lag();
    void recount();

    std::uint64_t limit_;
    ApiBacklog* carrier_;
    std::size_t reserved_ = 0;     // by its channels
    std::size_t own_reserve_ = 0;  // at its carrier
    std::uint64_t uncredited_ = 0;
    std::string own_;
    std::list<std::shared_ptr<const SharedText>> shared_;  // behind own_
    std::size_t written_ = 0;                              // of the first part
    std::size_t size_ = 0;
    std::uint64_t consumed_ = 0;
    bool is_behind_ = false;
    MemoryCharge charge_;  // for own_, and the entries of shared_
    std::uint64_t missed_events_ = 0;
    std::uint64_t missed_total_ = 0;
    std::optional<std::uint64_t> unreported_loss_;
};

}  // namespace hearsay::host
