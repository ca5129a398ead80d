#include "daemon/gossip/types/start.h"

#include <algorithm>

#include "base/byte_io.h"

namespace hearsay::gossip {
namespace {

constexpr std::uint16_t kNoCut = 0xffff;

// Returns whether the cut has changed.
bool lower_cut(std::optional<Cut>& cut, const std::optional<Cut>& other) {
    if (!other) return false;
    Cut lowest;
    for (const auto& [stream, number] : (cut ? cut : other)->numbers)
        if (const auto found = other->numbers.find(stream); found != other->numbers.end())
            lowest.numbers[stream] = std::min(number, found->second);
    if (cut == lowest) return false;
    cut = std::move(lowest);
    return true;
}

// A cut without some of its streams only withholds less.
void write_cut(ByteWriter& writer, const std::optional<Cut>& cut) {
    if (!cut) return writer.u16(kNoCut);
    std::size_t left = std::min(cut->numbers.size(), Start::kStreamsMax);
    writer.u16(static_cast<std::uint16_t>(left));
    for (auto next = cut->numbers.begin(); left > 0; --left, ++next) {
        writer.bytes(next->first.first.view());
        writer.u64(next->first.second);
        writer.u64(next->second);
    }
}

bool read_cut(ByteReader& reader, std::optional<Cut>& cut) {
    const std::uint16_t count = reader.u16();
    if (count > Start::kStreamsMax) return count == kNoCut;
    auto& numbers = cut.emplace().numbers;
    for (unsigned left = count; left > 0 && reader.ok(); --left) {
        const auto publisher = reader.fixed<crypto::NodeId>();
        const std::uint64_t epoch = reader.u64();
        numbers[{publisher, epoch}] = reader.u64();
    }
    return reader.ok();
}

}  // namespace

bool Cut::covers(const Stream& stream, std::uint64_t number) const {
    const auto found = numbers.find(stream);
    return found != numbers.end() && number <= found->second;
}

bool Cut::covers(const Delivery& message) const {
    if (message.kept_number == 0) return covers({message.publisher, message.epoch}, message.seq);
    return covers({message.publisher, message.epoch | kDurableEpoch}, message.seq) ||
           covers({{}, message.kept_epoch | kDurableEpoch}, message.kept_number);
}

Start::Verdict Start::judge(const Delivery& message, bool may_be_old,
                            Duration clock_skew_max) const {
    if (lower && lower->covers(message)) return Verdict::history;
    if (!may_be_old) return Verdict::deliver;
    if (is_open()) return waits ? Verdict::undecided : Verdict::deliver;
    // An epoch never goes back, so a date before it shows a clock that has. But an epoch that is
    // further ahead than two accepted clocks can differ is itself from a wrong clock.
    const auto skew_ms = static_cast<std::uint64_t>(clock_skew_max / std::chrono::milliseconds(1));
    const std::uint64_t epoch_ms = wire::run_of(message.epoch);
    const bool is_misdated =
        message.created.ms < epoch_ms && epoch_ms <= message.created.ms + 2 * skew_ms;
    const bool is_long_before = (is_misdated ? epoch_ms : message.created.ms) + skew_ms < date.ms;
    const bool is_below_upper = !upper || upper->covers(message);
    // The neighbour that told the heads may have been cut off too. A group goes by the date then,
    // since it would otherwise do all that the other side has stored.
    if (is_long_before && is_below_upper) return Verdict::history;
    if (is_long_before) return is_shared ? Verdict::history_by_date : Verdict::deliver;
    return is_below_upper && !is_misdated && message.created < date ? Verdict::history_by_date
                                                                    : Verdict::deliver;
}

bool Start::merge(const Start& other) {
    const bool is_earlier = other.date < date;
    date = std::min(date, other.date);
    const bool has_lowered = lower_cut(lower, other.lower);
    return lower_cut(upper, other.upper) || has_lowered || is_earlier;
}

// A member of 0.6.0 reads the zero as the lower cut's age, and so takes the minimum too.
Bytes Start::encode() const {
    Bytes bytes;
    if (!lower && !upper) return bytes;
    ByteWriter writer(bytes);
    writer.u64(best_date().ms);
    writer.u32(0);
    write_cut(writer, lower);
    write_cut(writer, upper);
    return bytes;
}

std::optional<Start> Start::decode(ByteView bytes) {
    ByteReader reader(bytes);
    Start start{.is_shared = true};
    start.date.ms = std::min(reader.u64(), kUndated.ms);
    reader.u32();
    if (!read_cut(reader, start.lower) || !read_cut(reader, start.upper)) return std::nullopt;
    return start;
}

}  // namespace hearsay::gossip
