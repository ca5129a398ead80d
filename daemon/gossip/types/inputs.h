#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/endpoint.h"
#include "base/time.h"
#include "config/settings/config.h"
#include "daemon/gossip/types/letter.h"
#include "daemon/gossip/types/refusal.h"

// What the engine is told: by its host, and through it by operators and applications.
namespace hearsay::gossip {

// An address this host can be reached at, with its range: beacons are sent on, and believed
// from, these, and presence tells them to everybody. The host gives every unicast address its
// sockets serve: those it is bound to, or all of its interfaces' but loopback when bound to "::".
struct Interface {
    std::uint32_t index = 0;
    std::string name;
    Endpoint address;              // port 0
    std::uint8_t prefix_size = 0;  // bits; of 32 for IPv4
    bool is_multicast = false;     // up, not loopback unless chosen by name: beacons go here
    bool is_bridge = false;
    bool is_mobile = false;  // a cellular modem or a tethered phone, whose traffic may cost money

    // Returns whether that address is in this interface's subnet.
    bool contains(const Endpoint& at) const {
        if (at.is_ipv4() != address.is_ipv4() || (at.scope != 0 && at.scope != index)) return false;
        const std::size_t bits = std::min(prefix_size + (at.is_ipv4() ? 96U : 0U), 128U);
        for (std::size_t bit = 0; bit < bits; ++bit) {
            const auto mask = static_cast<std::uint8_t>(0x80U >> (bit % 8));
            if (((at.address[bit / 8] ^ address.address[bit / 8]) & mask) != 0) return false;
        }
        return true;
    }
};

enum class LearntFrom : std::uint8_t { seed, operator_, beacon, remembered, presence, close, scan };

// How this node presents itself.
struct Self {
    std::string name;
    std::vector<config::Tag> tags;
    std::string software;    // "hearsay 0.7.0"
    std::uint16_t port = 0;  // the UDP port it is bound to
};

// Further payloads for the same topic and options. As many as fit the batch of the first one are
// published with it. They have no tickets of their own: its accepted event counts them.
struct FurtherPayloads {
    std::span<const std::uint64_t> sizes;
    ByteView bytes;  // one after the other; the last ones may not have come yet
    std::size_t taken = 0;
    std::size_t taken_bytes = 0;
};

struct PublishOptions {
    std::optional<Duration> lifetime;  // default: [flood] lifetime
    std::optional<Letter> letter = std::nullopt;  // to some hosts, a question or an answer
    static constexpr std::size_t kPrograms = 64;
    // Tells apart those that publish here: they take turns, and each but 0 keeps its order.
    std::uint8_t program = 0;
    // Encoded. Not for a sealed or kept message, a question or an answer: see Letter::headers.
    ByteView headers{};
    // Of a question, an answer or a reminder: all hosts that it is for, if the letter names each.
    // It may then go to them alone: see DirectLetters.
    std::span<const crypto::NodeId> recipients{};
    // A durable queue will store it, so its accepted event brings the signed batch.
    bool is_job = false;
    // Of a job: those with the same number have the same queues, so their topics may be mixed.
    std::uint64_t job_group = 0;
    // It is signed after all earlier messages of its program, even if that makes short batches.
    bool needs_order = false;
    // Only for a message without a letter and headers that is no job.
    FurtherPayloads* further = nullptr;
};

}  // namespace hearsay::gossip
