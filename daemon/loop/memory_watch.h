#pragma once

#include <cstdint>
#include <optional>

#include "base/time.h"

namespace hearsay::host {

// Compares the memory that the process really has with the limit of its control group. Tables,
// messages in transit and gaps in the heap are charged to no program. When they take more than was
// planned for them, the budget of programs has to shrink, or the kernel would end the daemon.
class MemoryWatch {
public:
    // `limit`: see memory_limit().
    explicit MemoryWatch(std::optional<std::uint64_t> limit) : limit_(limit) {}

    bool has_limit() const { return limit_.has_value(); }
    // Returns how many bytes the process may still grow, which is negative if it is too large.
    // nullopt: there is no limit, or the last measurement is recent. It first returns free parts of
    // the heap to the system if memory is getting short.
    std::optional<std::int64_t> measure_headroom(Instant now);

private:
    std::optional<std::uint64_t> limit_;
    Instant measure_at_{};
    Instant trim_at_{};
    std::int64_t size_after_trim_ = 0;
};

}  // namespace hearsay::host
