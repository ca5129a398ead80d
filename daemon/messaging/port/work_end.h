#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

#include "base/time.h"

namespace hearsay::host {

// How a request, or an attempt at a job, has ended for the program that it was meant for. A `call`
// is a request as the program that has asked it sees it.
struct WorkEnd {
    enum class Kind : std::uint8_t { request, queue, group, call };
    // The best comes first. `declined` is the caller's mistake, by its status code or its short
    // timeout. With `overload` no program got the work, and an `absent` call has found no
    // responder.
    enum class Outcome : std::uint8_t { done, declined, error, timeout, crash, overload, absent };

    Kind kind{};
    std::string_view subject;  // the responder's pattern, or the name of the queue or group
    Outcome outcome{};
    Instant at;
    Duration took{};
    std::string_view topic{};
    std::string_view error{};  // never that of a sealed job

    bool has_failed() const { return outcome > Outcome::declined; }
};

// The requests or jobs that a program has yet to finish.
struct OpenWork {
    std::uint64_t count = 0;
    std::optional<Instant> since{};  // of the oldest
    Instant newest = Instant::min();

    void add(Instant began) {
        ++count;
        since = std::min(began, since.value_or(began));
        newest = std::max(newest, began);
    }
};

}  // namespace hearsay::host
