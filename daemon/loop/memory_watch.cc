#include "daemon/loop/memory_watch.h"

#include <malloc.h>

#include "daemon/loop/memory_limit.h"

namespace hearsay::host {
namespace {

// A measurement takes about 20 microseconds.
constexpr Duration kMeasurePause = std::chrono::milliseconds(10);
// Trimming takes milliseconds, so it is done sooner only if the process has grown by a 32nd of its
// limit.
constexpr Duration kTrimPause = std::chrono::seconds(1);

}  // namespace

// The last quarter of the limit is for the kernel (sockets, page tables, unwritten pages of files),
// for the program's code, and for the copies that one request makes while it is served.
std::optional<std::int64_t> MemoryWatch::measure_headroom(Instant now) {
    if (!limit_ || now < measure_at_) return std::nullopt;
    measure_at_ = now + kMeasurePause;
    const auto limit = static_cast<std::int64_t>(*limit_);
    std::int64_t size = resident_bytes();
    if (size > limit / 2 && (now >= trim_at_ || size > size_after_trim_ + limit / 32)) {
#ifdef __GLIBC__
        malloc_trim(0);
#endif
        size = size_after_trim_ = resident_bytes();
        trim_at_ = now + kTrimPause;
    }
    return limit - limit / 4 - size;
}

}  // namespace hearsay::host
