#include "addons/handlers/run/live_output.h"

#include <algorithm>

namespace hearsay::handlers {

std::uint64_t LiveOutput::Stream::clamp(std::uint64_t offset) const {
    return std::clamp(offset, begin, end());
}

void LiveOutput::Stream::drop_before(std::uint64_t offset) {
    const std::uint64_t first = clamp(offset);
    bytes.erase(0, first - begin);
    begin = first;
}

void LiveOutput::add(std::string_view text, bool is_error, Clock::time_point now) {
    (is_error ? err_ : out_).bytes += text;
    // From the longer one, so that much output does not push out the few lines of an error.
    while (size() > kBytesMax && !has_reader(now)) {
        Stream& longer = out_.bytes.size() > err_.bytes.size() ? out_ : err_;
        longer.drop_before(longer.begin + (size() - kBytesMax));
    }
}

void LiveOutput::acknowledge(const std::string& asker, api::RunOffsets offsets,
                             Clock::time_point now) {
    if (asker != reader_) return;
    asked_at_ = now;
    out_.drop_before(offsets.out);
    err_.drop_before(offsets.err);
}

api::RunChunk LiveOutput::read(api::RunOffsets offsets, std::uint64_t most) const {
    if (most == 0 || most > api::kRunReadMax) most = api::kRunReadMax;
    api::RunChunk chunk{{out_.clamp(offsets.out), err_.clamp(offsets.err)}};
    // Each stream gets half, and what the other leaves.
    const std::uint64_t for_errors = std::min(err_.end() - chunk.at.err, most / 2);
    chunk.out = out_.bytes.substr(chunk.at.out - out_.begin, most - for_errors);
    chunk.err = err_.bytes.substr(chunk.at.err - err_.begin, most - chunk.out.size());
    return chunk;
}

}  // namespace hearsay::handlers
