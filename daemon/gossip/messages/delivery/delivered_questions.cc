#include "daemon/gossip/messages/delivery/delivered_questions.h"

#include <algorithm>
#include <utility>

#include "base/byte_io.h"

namespace hearsay::gossip {
namespace {

constexpr std::string_view kQuestionsMagic = "hsasked1";
constexpr std::size_t kQuestionsHeaderSize = 32;
constexpr std::size_t kQuestionsEntrySize = 40;

Instant read_instant(ByteReader& reader) {
    return Instant(Duration(static_cast<Duration::rep>(reader.u64())));
}

void write_instant(ByteWriter& writer, Instant time) {
    writer.u64(static_cast<std::uint64_t>(time.time_since_epoch().count()));
}

}  // namespace

bool DeliveredQuestions::restore(ByteView saved, std::uint64_t last_epoch) {
    ByteReader reader(saved);
    if (text_of(reader.bytes(kQuestionsMagic.size())) != kQuestionsMagic) return false;
    const std::uint64_t epoch = reader.u64();
    const Instant complete_since = read_instant(reader);
    const std::uint64_t count = reader.u64();
    if (!reader.ok() || epoch != last_epoch || count > kStreamsMax ||
        reader.rest().size() != count * kQuestionsEntrySize)
        return false;
    complete_since_ = complete_since;
    entries_.resize(static_cast<std::size_t>(count));
    for (Entry& entry : entries_) {
        entry.publisher = reader.u64();
        entry.epoch = reader.u64();
        entry.number = reader.u64();
        entry.crashed_at_number = reader.u64();
        entry.noted_at = read_instant(reader);
    }
    changed_ = {0, entries_.size()};
    return true;
}

void DeliveredQuestions::note_crash() {
    for (Entry& entry : entries_) entry.crashed_at_number = entry.number;
    changed_ = {0, entries_.size()};
}

void DeliveredQuestions::note(const StreamKey& stream, std::uint64_t number, Instant now) {
    std::size_t index = find(stream);
    if (index == entries_.size()) {
        index = make_room();
        entries_[index] = {first_bytes_of(stream.publisher), stream.epoch, 0, 0, now};
    }
    Entry& entry = entries_[index];
    entry.number = std::max(entry.number, number);
    entry.noted_at = now;
    note_change(index + 1);
}

bool DeliveredQuestions::was_reached_before(const StreamKey& stream, std::uint64_t number) const {
    const std::size_t index = find(stream);
    return index < entries_.size() && number <= entries_[index].crashed_at_number;
}

void DeliveredQuestions::note_incomplete_before(Instant time) {
    complete_since_ = std::max(complete_since_, time);
    note_change(0);
}

void DeliveredQuestions::note_unconfirmed_before(Instant time) {
    if (std::exchange(unconfirmed_before_, time) != time) note_change(0);
}

void DeliveredQuestions::confirm() { note_unconfirmed_before(Instant::min()); }

std::optional<Patch> DeliveredQuestions::take_patch() {
    const std::optional<Slots> changed = std::exchange(changed_, std::nullopt);
    if (!changed) return std::nullopt;
    Patch patch;
    patch.bytes.reserve(kQuestionsHeaderSize);  // g++ 12 -O2 warns falsely without it
    ByteWriter writer(patch.bytes);
    if (changed->first == 0) {
        writer.bytes(bytes_of(kQuestionsMagic));
        writer.u64(epoch_);
        write_instant(writer, std::max(complete_since_, unconfirmed_before_));
        writer.u64(entries_.size());
    } else {
        patch.offset = kQuestionsHeaderSize + (changed->first - 1) * kQuestionsEntrySize;
    }
    for (std::size_t slot = std::max<std::size_t>(changed->first, 1); slot <= changed->last;
         ++slot) {
        const Entry& entry = entries_[slot - 1];
        writer.u64(entry.publisher);
        writer.u64(entry.epoch);
        writer.u64(entry.number);
        writer.u64(entry.crashed_at_number);
        write_instant(writer, entry.noted_at);
    }
    return patch;
}

std::size_t DeliveredQuestions::find(const StreamKey& stream) const {
    const std::uint64_t publisher = first_bytes_of(stream.publisher);
    const auto found = std::ranges::find_if(entries_, [&](const Entry& entry) {
        return entry.publisher == publisher && entry.epoch == stream.epoch;
    });
    return static_cast<std::size_t>(found - entries_.begin());
}

// Returns the index for a new stream. A full table forgets the one that was quiet for longest.
std::size_t DeliveredQuestions::make_room() {
    if (entries_.size() < kStreamsMax) {
        entries_.emplace_back();
        note_change(0);
        return entries_.size() - 1;
    }
    const auto oldest = std::ranges::min_element(entries_, {}, &Entry::noted_at);
    note_incomplete_before(oldest->noted_at);
    return static_cast<std::size_t>(oldest - entries_.begin());
}

void DeliveredQuestions::note_change(std::size_t slot) {
    const Slots before = changed_.value_or(Slots{slot, slot});
    changed_ = {std::min(before.first, slot), std::max(before.last, slot)};
}

}  // namespace hearsay::gossip
