#pragma once

#include <optional>

#include "base/byte_io.h"
#include "wire/codec.h"

// A SEALED packet with the codec 0 holds no frames but one probe, which may travel on another path
// than its session does (RFC 9000 section 8.2):
//     is_response u8 | token u64 | received_us u64 | zeros
namespace hearsay::wire {

inline constexpr CodecId kPathProbeCodec = 0;

struct PathProbe {
    // Without zeros. No response has any, so none is larger than its challenge.
    static constexpr std::size_t kSize = 17;

    bool is_response = false;
    std::uint64_t token = 0;        // unpredictable; a response repeats it
    std::uint64_t received_us = 0;  // in a response: when the challenge came, by any steady clock
};

// `size`: at least PathProbe::kSize.
inline Bytes encode_path_probe(const PathProbe& probe, std::size_t size) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.u8(probe.is_response ? 1 : 0);
    writer.u64(probe.token);
    writer.u64(probe.received_us);
    bytes.resize(size);
    return bytes;
}

inline std::optional<PathProbe> decode_path_probe(ByteView bytes) {
    if (bytes.size() < PathProbe::kSize || bytes[0] > 1) return std::nullopt;
    ByteReader reader(bytes);
    PathProbe probe;
    probe.is_response = reader.u8() == 1;
    probe.token = reader.u64();
    probe.received_us = reader.u64();
    return probe;
}

}  // namespace hearsay::wire
