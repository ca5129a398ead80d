#include "daemon/messaging/durable/readers.h"

#include <algorithm>
#include <array>

#include "api/clients.h"
#include "base/byte_io.h"
#include "base/insist.h"
#include "daemon/messaging/port/unset_clock.h"

// As bytes:
//   reader_count u16 | reader...
//   reader: user u32 | name_size u8 | name | began_ms u64 | used_ms u64 | keep_ms u64 | in_order u8
//           | last id | begun id | stream_count u32 | stream...
//   id:     there u8 | uid[16] | index u32
//   stream: publisher[32] | epoch u64 | ends_ms u64 | range_count u32 | (first u64 | last u64)...
// A number of the reader's start is a stream with one range, whose epoch has kLowerEpoch or
// kUpperEpoch too. The upper cut is stored only where it is above the lower one.
// Their patterns: (user u32 | name_size u8 | name | count u16 | (size u16 | pattern)...)...
namespace hearsay::host {
namespace {

constexpr std::uint64_t kTimeToComeBackMs = 60'000;

constexpr std::uint64_t kLowerEpoch = gossip::Cut::kDurableEpoch;
constexpr std::uint64_t kUpperEpoch = kLowerEpoch | std::uint64_t{1} << 60;
// Of each cut, since the whole file is written up to once a second. Without its number, a stream's
// earlier messages can come after a crash.
constexpr std::size_t kStoredCutMax = 256;

// A loss is stored as the place of a user that cannot exist: it outlasts restarts, and expires with
// the last place that it stands for.
std::pair<uid_t, std::string> key_of_loss() { return {NamedReaders::kUserOfLoss, "lost"}; }

using MaybeId = std::optional<gossip::MessageId>;

void write_id(ByteWriter& writer, const MaybeId& id) {
    writer.u8(id ? 1 : 0);
    writer.bytes(id.value_or(gossip::MessageId{}).uid.view());
    writer.u32(id.value_or(gossip::MessageId{}).index);
}

MaybeId read_id(ByteReader& reader) {
    const bool is_there = reader.u8() != 0;
    gossip::MessageId id;
    id.uid = reader.fixed<crypto::Uid>();
    id.index = reader.u32();
    return is_there ? MaybeId(id) : std::nullopt;
}

std::uint64_t in_ms(Duration duration) {
    return static_cast<std::uint64_t>(duration / std::chrono::milliseconds(1));
}

void write_stream(ByteWriter& writer, const NamedReader::StreamName& name, std::uint64_t ends_ms,
                  std::span<const NumberRanges::Range> ranges) {
    writer.bytes(name.publisher.view());
    writer.u64(name.epoch);
    writer.u64(ends_ms);
    writer.u32(static_cast<std::uint32_t>(ranges.size()));
    for (const NumberRanges::Range& range : ranges) {
        writer.u64(range.first);
        writer.u64(range.last);
    }
}

std::map<NamedReader::StreamName, std::uint64_t> stored_numbers_of(const gossip::Start& start) {
    std::map<NamedReader::StreamName, std::uint64_t> stored;
    for (const auto& [stream, number] : start.lower->numbers)
        if (stored.size() < kStoredCutMax)
            stored[{stream.first, stream.second | kLowerEpoch}] = number;
    if (start.is_open()) return stored;
    for (const auto& [stream, number] : start.upper->numbers)
        if (stored.size() < 2 * kStoredCutMax && !start.lower->covers(stream, number))
            stored[{stream.first, stream.second | kUpperEpoch}] = number;
    return stored;
}

// A start that was stored while it was open has no upper cut, so its date withholds nothing.
void take_start_from_streams(NamedReader::Saved& saved) {
    std::erase_if(saved.streams, [&](const auto& entry) {
        const auto& [name, stream] = entry;
        if ((name.epoch & NamedReader::kConfirmedEpoch) != kLowerEpoch) return false;
        const std::uint64_t epoch = name.epoch & ~kUpperEpoch;
        const bool is_durable = name.publisher.is_zero();
        // 0.6.0 has two such streams that are no numbers of a cut.
        if (stream.finished.all().empty() || (is_durable && epoch <= 1)) return true;
        const gossip::Cut::Stream key{name.publisher,
                                      epoch | (is_durable ? gossip::Cut::kDurableEpoch : 0)};
        const bool is_upper = (name.epoch & kUpperEpoch) == kUpperEpoch;
        (is_upper ? saved.start.upper : saved.start.lower)
            ->raise(key, stream.finished.all().back().last);
        return true;
    });
}

void write_reader(ByteWriter& writer, const NamedReader::Saved& saved) {
    writer.u64(saved.start.best_date().ms);
    writer.u64(saved.used.ms);
    writer.u64(in_ms(saved.keep));
    writer.u8(saved.in_order ? 1 : 0);
    write_id(writer, saved.last);
    write_id(writer, saved.begun);
    const auto numbers = stored_numbers_of(saved.start);
    writer.u32(static_cast<std::uint32_t>(saved.streams.size() + numbers.size()));
    for (const auto& [name, stream] : saved.streams)
        write_stream(writer, name, stream.ends_ms, stream.finished.all());
    for (const auto& [name, number] : numbers)
        write_stream(writer, name, 0, std::array{NumberRanges::Range{number, number}});
}

bool read_stream(ByteReader& reader, NamedReader::Saved& saved) {
    NamedReader::StreamName name;
    name.publisher = reader.fixed<crypto::NodeId>();
    name.epoch = reader.u64();
    NamedReader::Stream& stream = saved.streams[name];
    stream.ends_ms = reader.u64();
    const std::uint32_t range_count = reader.u32();
    for (std::uint32_t i = 0; i < range_count && reader.ok(); ++i) {
        const std::uint64_t first = reader.u64();
        stream.finished.add({first, reader.u64(), stream.ends_ms});
    }
    return reader.ok();
}

bool read_reader(ByteReader& reader, NamedReader::Saved& saved) {
    saved.start.date.ms = std::min(reader.u64(), gossip::Start::kUndated.ms - 1);
    saved.used.ms = reader.u64();
    saved.keep = std::chrono::milliseconds(std::min(reader.u64(), in_ms(NamedReaders::kKeep)));
    saved.in_order = reader.u8() != 0;
    saved.last = read_id(reader);
    saved.begun = read_id(reader);
    const std::uint32_t stream_count = reader.u32();
    for (std::uint32_t i = 0; i < stream_count; ++i)
        if (!read_stream(reader, saved)) return false;
    take_start_from_streams(saved);
    return reader.ok();
}

}  // namespace

bool NamedReaders::is_valid_name(std::string_view name) {
    const auto is_good = [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '.' || c == '_' || c == '-' || c == '@';
    };
    return !name.empty() && name.size() <= kNameSizeMax &&
           std::all_of(name.begin(), name.end(), is_good);
}

bool NamedReaders::is_of_handler(std::string_view name) {
    return name.starts_with(api::kHandlerReaderPrefix);
}

NamedReader* NamedReaders::find(uid_t user, const std::string& name) {
    const auto found = readers_.find({user, name});
    return found == readers_.end() ? nullptr : &found->second;
}

NamedReader* NamedReaders::enter(uid_t user, const std::string& name, WallTime now, ApiError& why,
                                 bool may_crowd) {
    if (!is_valid_name(name)) {
        why = {"bad_name",
               "the name of a durable subscription has 1 to 64 letters, digits and . _ - @"};
        return nullptr;
    }
    forget_old(now);
    NamedReader* const known = find(user, name);
    if (known != nullptr && known->is_read()) {
        why = {"name_taken", "another program is subscribed as " + name +
                                 "; choose another name, or stop that program"};
        return nullptr;
    }
    if (known != nullptr) return known;
    if (!make_room_for({user, name}, may_crowd)) {
        why = {"too_many_readers", is_of_handler(name)
                                       ? "a host has at most 256 handlers of messages"
                                       : "too many durable subscriptions are open or have a "
                                         "backlog: at most 16 for each user and 64 in "
                                         "all; `hearsay clients --local` lists them, and `hearsay "
                                         "unsubscribe NAME` deletes one"};
        return nullptr;
    }
    NamedReader& reader = readers_[{user, name}];
    reader.saved().used = now;
    reader.saved().keep = kKeep;
    if (std::erase(evicted_, std::pair(user, name)) > 0) reader.set_evicted();
    return &reader;
}

void NamedReaders::for_each_absent(WallTime now, const VisitAbsent& visit) {
    forget_old(now);
    for (auto& [key, reader] : readers_)
        if (!reader.is_read() && key != key_of_loss()) visit(key.first, key.second, reader);
}

void NamedReaders::note_loss(WallTime now) {
    NamedReader::Saved& saved = readers_[key_of_loss()].saved();
    saved.used = now;
    saved.keep = kKeep;
}

bool NamedReaders::may_have_lost(Duration keep, WallTime now) const {
    const auto loss = readers_.find(key_of_loss());
    return loss != readers_.end() &&
           now.ms < loss->second.saved().used.ms + in_ms(keep) + kTimeToComeBackMs;
}

bool NamedReaders::make_room_for(const ReaderName& name, bool may_crowd) {
    const Chooses is_alike = [&](const ReaderName& other) {
        return is_of_handler(other.second) == is_of_handler(name.second);
    };
    if (is_of_handler(name.second)) return count(is_alike) < kHandlersMax || evict_one(is_alike);
    const Chooses is_own = [&](const ReaderName& other) {
        return other.first == name.first && is_alike(other);
    };
    return (count(is_own) < kShareMax || evict_one(is_own)) &&
           (count(is_alike) < kCountMax || evict_one(may_crowd ? is_alike : is_own));
}

std::size_t NamedReaders::count(const Chooses& chooses) const {
    return static_cast<std::size_t>(
        std::ranges::count_if(readers_, [&](const auto& entry) { return chooses(entry.first); }));
}

bool NamedReaders::evict_one(const Chooses& chooses) {
    const auto end_of = [](const NamedReader& reader) {
        return std::pair(!reader.backlog.is_empty(),
                         reader.saved().used.ms + in_ms(reader.saved().keep));
    };
    auto oldest = readers_.end();
    for (auto entry = readers_.begin(); entry != readers_.end(); ++entry) {
        const NamedReader& reader = entry->second;
        if (reader.is_read() || !chooses(entry->first)) continue;
        const bool is_named_by_user =
            reader.saved().keep > kInventedNameKeep && !is_of_handler(entry->first.second);
        if (is_named_by_user && reader.backlog.totals().messages > 0) continue;
        if (oldest == readers_.end() || end_of(reader) < end_of(oldest->second)) oldest = entry;
    }
    if (oldest == readers_.end()) return false;
    evicted_.push_back(oldest->first);
    if (evicted_.size() > kEvictedMax) evicted_.pop_front();
    return remove(ReaderName(oldest->first));
}

bool NamedReaders::remove(const ReaderName& name) {
    const auto removed = readers_.extract(name);
    if (removed && removed.mapped().backlog.is_in_use()) removed_.push_back(name);
    return !removed.empty();
}

void NamedReaders::forget_old(WallTime now) {
    for (auto next = readers_.begin(); next != readers_.end();) {
        auto& [name, reader] = *next++;
        NamedReader::Saved& saved = reader.saved();
        if (is_of_unset_clock(saved.used, now)) saved.used = now;
        if (!reader.is_read() && saved.used.ms + in_ms(saved.keep) < now.ms)
            remove(ReaderName(name));
    }
}

std::set<std::string> NamedReaders::patterns(WallTime now) {
    forget_old(now);
    std::set<std::string> all;
    for (const auto& [key, reader] : readers_)
        if (key != key_of_loss()) all.insert(reader.patterns.begin(), reader.patterns.end());
    return all;
}

Bytes NamedReaders::encode_patterns() const {
    Bytes content;
    ByteWriter writer(content);
    for (const auto& [key, reader] : readers_) {
        if (!reader.has_patterns && reader.patterns == NamedReader().patterns) continue;
        writer.u32(key.first);
        writer.u8(static_cast<std::uint8_t>(key.second.size()));
        writer.bytes(bytes_of(key.second));
        writer.u16(static_cast<std::uint16_t>(reader.patterns.size()));
        for (const std::string& pattern : reader.patterns) {
            writer.u16(static_cast<std::uint16_t>(pattern.size()));
            writer.bytes(bytes_of(pattern));
        }
    }
    return content;
}

void NamedReaders::decode_patterns(ByteView content) {
    for (ByteReader reader(content); reader.ok() && !reader.rest().empty();) {
        const uid_t user = reader.u32();
        NamedReader* const known = find(user, std::string(text_of(reader.bytes(reader.u8()))));
        std::vector<std::string> patterns(reader.u16());
        for (std::string& pattern : patterns) pattern = text_of(reader.bytes(reader.u16()));
        if (known == nullptr || !reader.ok()) continue;
        known->has_patterns = true;
        known->patterns = std::move(patterns);
    }
}

Bytes NamedReaders::encode(WallTime now) {
    forget_old(now);
    Bytes content;
    ByteWriter writer(content);
    writer.u16(static_cast<std::uint16_t>(readers_.size()));
    for (auto& [key, reader] : readers_) {
        const auto& [user, name] = key;
        if (reader.is_read()) reader.saved().used = now;
        reader.forget_expired(now);
        writer.u32(user);
        writer.u8(static_cast<std::uint8_t>(name.size()));
        writer.bytes(bytes_of(name));
        write_reader(writer, reader.safe_to_save());
    }
    return content;
}

Bytes NamedReaders::encode_place(const NamedReader& reader) {
    Bytes place;
    ByteWriter writer(place);
    write_reader(writer, reader.saved());
    return place;
}

NamedReader* NamedReaders::merge_place(const ReaderName& name, ByteView place, WallTime now) {
    NamedReader::Saved stored;
    ByteReader bytes(place);
    const bool is_whole = read_reader(bytes, stored);
    NamedReader* const known = find(name.first, name.second);
    if (known != nullptr && is_whole) {
        for (const auto& [stream_name, stream] : stored.streams) {
            NamedReader::Stream& own = known->saved().streams[stream_name];
            own.ends_ms = std::max(own.ends_ms, stream.ends_ms);
            for (const NumberRanges::Range& range : stream.finished.all()) own.finished.add(range);
        }
    }
    if (known != nullptr || !is_whole || !may_have_lost(stored.keep, now) ||
        readers_.size() >= kCountMax + kHandlersMax)
        return known;
    NamedReader& found = readers_[name];
    found.saved() = std::move(stored);
    found.saved().used = now;
    found.set_known();
    return &found;
}

bool NamedReaders::decode(ByteView content, WallTime now) {
    for (const auto& [key, known] : readers_) INSIST(!known.is_read());
    readers_.clear();
    ByteReader reader(content);
    const std::uint16_t count = reader.u16();
    bool is_good = reader.ok() && count <= kCountMax + kHandlersMax;
    for (std::uint16_t i = 0; i < count && is_good; ++i) {
        const uid_t user = reader.u32();
        const std::string name(text_of(reader.bytes(reader.u8())));
        is_good = is_valid_name(name) && read_reader(reader, readers_[{user, name}].saved());
    }
    if (!is_good || !reader.at_end()) {
        readers_.clear();
        return false;
    }
    for (auto& [name, known] : readers_) {
        known.set_known();
        NamedReader::Saved& saved = known.saved();
        const std::uint64_t keep_ms = in_ms(saved.keep);
        if (saved.used.ms + keep_ms < now.ms + kTimeToComeBackMs)
            saved.used.ms = now.ms + kTimeToComeBackMs - std::min(keep_ms, now.ms);
    }
    return true;
}

}  // namespace hearsay::host
