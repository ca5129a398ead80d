#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/endpoint.h"
#include "base/time.h"
#include "config/settings/config.h"
#include "crypto/ids.h"

// The bodies of records, fixed layout, little-endian: signed, so independent of any codec.
//   presence: name_size u8 | name | software_size u8 | software | address_count u8
//             | (address[16] | port u16) x count | tag_count u8
//             | (key_size u8 | key | value_size u8 | value) x count
//   suspect:  target[32] | epoch u64 | version u64
//   leave:    nothing
// The flags of the header are all taken, and hosts refuse any other layout. But they skip
// an address with port 0, so one of those carries more bits: features u64 | zero[8] | port 0.
namespace hearsay::gossip {

inline constexpr std::size_t kNameSizeMax = 63;
inline constexpr std::size_t kSoftwareSizeMax = 63;
inline constexpr std::size_t kAddressesMax = 8;
inline constexpr std::size_t kTagsMax = 16;
// A host tells one less: its features take the place of an address.
inline constexpr std::size_t kOwnAddressesMax = kAddressesMax - 1;
inline constexpr std::uint64_t kFeatureIsAutoLeaf = 32;
inline constexpr std::uint64_t kFeatureSharedKeys = 1 << 13;  // Letter::shared_head
// Bits 0 to 4, 6 and 10 to 12 (PROTOCOL.md, "Records"). Hosts of 0.6.0 take a host without them for
// one that lacks sealing, routes, queues and more. They are sent, and never tested.
inline constexpr std::uint64_t kFeaturesAlways = 0b1'1100'0101'1111;
// Such a host acknowledges routed batches and then refuses them, so it is no holder.
inline constexpr std::uint64_t kFeatureHasSkewedClock = 1 << 14;
inline constexpr std::uint64_t kFeatureWideBatches = 1 << 15;  // wire::kFlagWide
// A record is one chunk: wire::chunk_bytes_max(0, 1).
inline constexpr std::size_t kRecordSizeMax = 900;

struct Presence {
    std::string name;
    std::string software;
    std::vector<Endpoint> addresses;  // scope is not told: it means nothing elsewhere
    std::vector<config::Tag> tags;
    std::uint64_t features = 0;
    bool operator==(const Presence&) const = default;
};

// Where a member may be dialled.
struct Whereabouts {
    crypto::NodeId id;
    std::vector<Endpoint> addresses;
    Duration known_for{};  // how long it was known to live
};

inline constexpr std::size_t kSuspectSize = 48;  // encoded
struct Suspect {
    crypto::NodeId target;
    std::uint64_t epoch = 0;
    std::uint64_t version = 0;
};

// What does not fit kRecordSizeMax is left out from the end: tags first, then addresses.
Bytes encode_presence(const Presence& presence);
// nullopt for anything but exactly this layout, texts with control characters, and lists over
// their limits. Addresses that cannot be dialled are left out.
std::optional<Presence> decode_presence(ByteView body);

Bytes encode_suspect(const Suspect& suspect);
std::optional<Suspect> decode_suspect(ByteView body);

}  // namespace hearsay::gossip
