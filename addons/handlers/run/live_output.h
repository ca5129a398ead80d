#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "addons/handlers/clock.h"
#include "api/run.h"

namespace hearsay::handlers {

// What a command has printed and its initiator has yet to read (docs/internals/RUN-PROTOCOL.md).
//
// Bound: kBytesMax, and what the command's pipes give while has_room() is false. The command waits
// for a reader, but not for one that has gone: then the oldest bytes are dropped.
class LiveOutput {
public:
    static constexpr std::size_t kBytesMax = std::size_t{1} << 20;
    // As long as an initiator waits for a host.
    static constexpr std::chrono::seconds kPatience{30};

    // `reader`: the initiator's key. `asked_at`: when it was last heard; nullopt: it may be
    // offline.
    LiveOutput(std::string reader, std::optional<Clock::time_point> asked_at)
        : reader_(std::move(reader)), asked_at_(asked_at) {}

    void add(std::string_view text, bool is_error, Clock::time_point now);
    bool has_room(Clock::time_point now) const { return size() < kBytesMax || !has_reader(now); }
    bool has_reader(Clock::time_point now) const {
        return asked_at_ && now < *asked_at_ + kPatience;
    }

    // `asker` has all before `offsets`. Only the initiator frees any.
    void acknowledge(const std::string& asker, api::RunOffsets offsets, Clock::time_point now);
    // What there is from `offsets` on, up to `most` bytes; 0 or more than that: kRunReadMax.
    api::RunChunk read(api::RunOffsets offsets, std::uint64_t most) const;
    api::RunOffsets printed() const { return {out_.end(), err_.end()}; }
    std::size_t size() const { return out_.bytes.size() + err_.bytes.size(); }

private:
    struct Stream {
        std::uint64_t begin = 0;
        std::string bytes;

        std::uint64_t end() const { return begin + bytes.size(); }
        std::uint64_t clamp(std::uint64_t offset) const;
        void drop_before(std::uint64_t offset);
    };

    std::string reader_;
    std::optional<Clock::time_point> asked_at_;
    Stream out_;
    Stream err_;
};

}  // namespace hearsay::handlers
