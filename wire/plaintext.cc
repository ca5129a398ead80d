#include "wire/plaintext.h"

#include <algorithm>

#include "base/insist.h"

namespace hearsay::wire {
namespace {

constexpr std::size_t kAlignment = 8;

constexpr std::size_t padded(std::size_t size) {
    return (size + kAlignment - 1) / kAlignment * kAlignment;
}

bool is_aligned(ByteView bytes) {
    return reinterpret_cast<std::uintptr_t>(bytes.data()) % kAlignment == 0;
}

void write_frame_header(MutableBytes at, std::size_t size, std::uint8_t extra) {
    std::fill_n(at.begin(), kFrameHeaderSize, std::uint8_t{0});
    at[0] = static_cast<std::uint8_t>(size);
    at[1] = static_cast<std::uint8_t>(size >> 8);
    at[2] = extra;
}

}  // namespace

std::size_t PlaintextWriter::frame_room() const {
    if (frames_ == kFramesPerDatagramMax || room() < kFrameHeaderSize + kAlignment) return 0;
    return std::min(kFrameSizeMax, (room() - kFrameHeaderSize) / kAlignment * kAlignment);
}

void PlaintextWriter::close_frame(std::size_t size, std::uint8_t extra) {
    const MutableBytes frame = buffer_.subspan(used_, kFrameHeaderSize + padded(size));
    write_frame_header(frame, size, extra);
    const MutableBytes padding = frame.subspan(kFrameHeaderSize + size);
    std::fill(padding.begin(), padding.end(), std::uint8_t{0});
    used_ += frame.size();
    ++frames_;
}

bool PlaintextWriter::add(Codec& codec, const Frame& frame) {
    const std::size_t most = frame_room();
    if (most == 0) return false;
    const std::size_t size = codec.encode(frame, buffer_.subspan(used_ + kFrameHeaderSize, most));
    if (size == 0) return false;
    INSIST(size <= most);
    close_frame(size, 0);
    return true;
}

bool PlaintextWriter::add_frame(ByteView head, ByteView rest, std::uint8_t extra) {
    const std::size_t size = head.size() + rest.size();
    if (size == 0 || size > frame_room()) return false;
    std::uint8_t* const frame = buffer_.data() + used_ + kFrameHeaderSize;
    // In libstdc++ 12, ranges::copy() takes constant bytes one by one.
    std::copy(rest.begin(), rest.end(), std::copy(head.begin(), head.end(), frame));
    close_frame(size, extra);
    return true;
}

void PlaintextWriter::widen(MutableBytes buffer) {
    INSIST(buffer.data() == buffer_.data() && buffer.size() >= buffer_.size());
    buffer_ = buffer;
}

void PlaintextWriter::pad(std::size_t size) {
    INSIST(!is_empty() && size >= kFrameHeaderSize && size <= room());
    const MutableBytes padding = buffer_.subspan(used_, size);
    std::fill(padding.begin(), padding.end(), std::uint8_t{0});
    used_ += size;
}

PlaintextReader::PlaintextReader(ByteView plaintext, Codec& codec, FrameArena& arena)
    : rest_(plaintext), codec_(codec), arena_(arena) {
    INSIST(is_aligned(plaintext));
}

PlaintextReader::Step PlaintextReader::next(Frame& frame) {
    if (is_malformed_) return Step::malformed;
    if (frames_ > 0 && (rest_.empty() || skip_padding())) return Step::end;
    const Step step = read(frame);
    is_malformed_ = step == Step::malformed;
    return step;
}

// Where a frame would begin with its size: none has the size 0.
bool PlaintextReader::skip_padding() {
    if (rest_.size() < kFrameHeaderSize || rest_[0] != 0 || !is_all_zero(rest_)) return false;
    rest_ = {};
    is_padded_ = true;
    return true;
}

PlaintextReader::Step PlaintextReader::read(Frame& frame) {
    if (rest_.size() < kFrameHeaderSize || frames_ == kFramesPerDatagramMax) return Step::malformed;
    const std::size_t size = rest_[0] | static_cast<std::size_t>(rest_[1]) << 8;
    if (size == 0 || size > kFrameSizeMax) return Step::malformed;
    const std::size_t whole = kFrameHeaderSize + padded(size);
    if (whole > rest_.size()) return Step::malformed;
    // Bytes nobody reads are bytes a stranger could hide things in or later versions misread.
    if (!is_all_zero(rest_.subspan(3, kFrameHeaderSize - 3))) return Step::malformed;
    if (!is_all_zero(rest_.subspan(kFrameHeaderSize + size, padded(size) - size)))
        return Step::malformed;
    extra_ = Extra{rest_[2]};
    const ByteView bytes = rest_.subspan(kFrameHeaderSize, size);
    rest_ = rest_.subspan(whole);
    ++frames_;
    if (extra_ == Extra{}) return codec_.decode(bytes, arena_, frame) ? Step::frame
                                                                      : Step::unreadable;
    extra_bytes_ = bytes;
    return Step::extra;
}

}  // namespace hearsay::wire
