#pragma once

#include <functional>

#include "daemon/gossip/types/inputs.h"
#include "wire/limits.h"

// Messages that live for more than an hour: every host keeps them on disk for those that are off.
namespace hearsay::gossip {

constexpr bool is_kept(std::optional<Duration> lifetime) {
    return lifetime && *lifetime / std::chrono::milliseconds(1) > wire::kLifetimeMsMax;
}

struct KeptMessage {
    static constexpr std::size_t kPayloadSizeMax = std::size_t{64} << 10;
    static constexpr std::uint32_t kLifetimeMsMax = 30 * 24 * wire::kLifetimeMsMax;

    crypto::Uid uid;
    crypto::NodeId publisher;
    std::uint64_t epoch = 0;
    std::uint64_t seq = 0;  // among the kept messages of that epoch
    std::uint64_t created_ms = 0;
    std::uint32_t lifetime_ms = 0;
    std::string_view name;  // of its publisher, who may be long gone
    std::string_view topic;
    Letter letter;  // for whom it is
    ByteView payload;

    std::uint64_t ends_ms() const { return created_ms + lifetime_ms; }
};

struct ListedKept {
    const KeptMessage* message = nullptr;
    bool is_withdrawn = false;  // topic, letter and payload are gone
    bool is_held_back = false;  // by a rule for its topic
    bool is_for_here = false;
    // Of a sealed one with headers: those, or none if they do not open. Good as long as `message`.
    std::function<Bytes()> open_headers{};
};

// Whether one host has said that it got a message. Good until the next input of the engine.
using KeptReceipt = std::function<bool(const KeptMessage&)>;

// How full the room for them is.
struct KeptUse {
    // Of all publishers; `limits.store` where that is less.
    static constexpr std::size_t kBytesMax = std::size_t{64} << 20;
    // Of one. A script that meant an hour is stopped within seconds, and seven more have room.
    static constexpr std::size_t kShareMessages = 1024;
    static constexpr std::size_t kShareBytes = kBytesMax / 8;

    std::size_t messages = 0;
    std::size_t bytes = 0;  // with withdrawals, receipts and what each takes in tables
    std::size_t bytes_max = kBytesMax;
    std::size_t own_messages = 0;
    std::size_t own_bytes = 0;
    bool is_short_of_room = false;  // one that still lives was dropped for newer ones
};

// What the host writes to disk and brings back at the next start, in any order and however often.
using KeptRecords = std::vector<Bytes>;

}  // namespace hearsay::gossip
