#include "daemon/gossip/messages/batch/delivery_frames.h"

namespace hearsay::gossip {
namespace {

bool is_tracked(const wire::NumberRange& range) {
    return range.first > 0 && range.first <= range.last && range.last <= Progress::kNumberMax;
}

void write_patterns(Bytes& bytes, std::span<const std::string> patterns) {
    ByteWriter writer(bytes);
    for (const std::string& pattern : patterns) {
        writer.u8(static_cast<std::uint8_t>(pattern.size()));
        writer.bytes(bytes_of(pattern));
    }
}

std::vector<std::string> read_patterns(ByteReader& reader) {
    std::vector<std::string> patterns;
    while (!reader.rest().empty() && patterns.size() < config::kLeafTopicsMax) {
        const std::size_t size = reader.u8();
        patterns.emplace_back(text_of(reader.bytes(size)));
    }
    return patterns;
}

void write_age(ByteWriter& writer, Duration age) {
    writer.u64(static_cast<std::uint64_t>(age / std::chrono::microseconds(1)));
}

// The bound of 35 years keeps arithmetic on times from overflowing.
Duration read_age(ByteReader& reader) {
    return std::chrono::microseconds(std::min(reader.u64(), std::uint64_t{1} << 50));
}

void write_range_set(ByteWriter& writer, const RangeSet& numbers) {
    writer.u8(static_cast<std::uint8_t>(numbers.range_count()));
    for (const auto& [first, last] : numbers) {
        writer.u64(first);
        writer.u64(last);
    }
}

bool read_range_set(ByteReader& reader, RangeSet& numbers) {
    for (std::size_t left = reader.u8(); left > 0; --left) {
        const wire::NumberRange range{reader.u64(), reader.u64()};
        if (!is_tracked(range)) return false;
        numbers.add(range);
    }
    return reader.ok();
}

}  // namespace

void write_stream_key(ByteWriter& writer, const StreamKey& key) {
    writer.bytes(key.publisher.view());
    writer.u64(key.epoch);
}

StreamKey read_stream_key(ByteReader& reader) {
    return {reader.fixed<crypto::NodeId>(), reader.u64()};
}

Bytes encode_heads(std::span<const Head> heads) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.u8(static_cast<std::uint8_t>(heads.size()));
    for (const Head& head : heads) {
        write_stream_key(writer, head.stream);
        writer.u64(head.number);
        writer.u32(head.age_ms);
    }
    return bytes;
}

std::optional<std::vector<Head>> decode_heads(ByteView bytes) {
    ByteReader reader(bytes);
    const std::size_t count = reader.u8();
    if (count > Head::kPerFrameMax) return std::nullopt;
    std::vector<Head> heads(count);
    for (Head& head : heads) head = {read_stream_key(reader), reader.u64(), reader.u32()};
    if (!reader.at_end()) return std::nullopt;
    return heads;
}

Bytes encode_inquiry(const Inquiry& inquiry) {
    Bytes bytes;
    ByteWriter writer(bytes);
    write_stream_key(writer, inquiry.stream);
    writer.u32(inquiry.id);
    writer.u64(inquiry.range.first);
    writer.u64(inquiry.range.last);
    return bytes;
}

std::optional<Inquiry> decode_inquiry(ByteView bytes) {
    ByteReader reader(bytes);
    const Inquiry inquiry{read_stream_key(reader), reader.u32(), {reader.u64(), reader.u64()}};
    if (!reader.at_end() || inquiry.id == 0 || !is_tracked(inquiry.range)) return std::nullopt;
    return inquiry;
}

bool Listing::append(State state, wire::NumberRange range) {
    if (!runs.empty() && runs.back().state == state) {
        runs.back().range.last = range.last;
        return true;
    }
    if (runs.size() == kRunsMax) return false;
    runs.push_back({state, range});
    return true;
}

Bytes encode_listing(const Listing& listing) {
    Bytes bytes;
    ByteWriter writer(bytes);
    write_stream_key(writer, listing.stream);
    writer.u32(listing.inquiry);
    writer.u32(listing.filter_version);
    writer.u8(listing.has_evicted ? 1 : 0);
    writer.u64(listing.runs.front().range.first);
    for (const Listing::Run& run : listing.runs) {
        writer.u8(static_cast<std::uint8_t>(run.state));
        writer.u64(run.range.last);
    }
    return bytes;
}

std::optional<Listing> decode_listing(ByteView bytes) {
    ByteReader reader(bytes);
    Listing listing{read_stream_key(reader), reader.u32(), reader.u32(), reader.u8() != 0};
    std::uint64_t first = reader.u64();
    do {
        const Listing::Run run{Listing::State{reader.u8()}, {first, reader.u64()}};
        if (!reader.ok() || run.state > Listing::State::filtered || !is_tracked(run.range) ||
            !listing.append(run.state, run.range))
            return std::nullopt;
        first = run.range.last + 1;
    } while (!reader.at_end());
    return listing;
}

Bytes encode_request_numbers(const RequestNumbers& numbers) {
    Bytes bytes;
    ByteWriter writer(bytes);
    write_stream_key(writer, numbers.stream);
    for (const auto& [first, last] : numbers.ranges) {
        writer.u64(first);
        writer.u64(last);
    }
    return bytes;
}

std::optional<RequestNumbers> decode_request_numbers(ByteView bytes) {
    ByteReader reader(bytes);
    RequestNumbers numbers{read_stream_key(reader), {}};
    if ((numbers.stream.epoch & wire::kLetterEpoch) == 0) return std::nullopt;
    do {
        const wire::NumberRange range{reader.u64(), reader.u64()};
        if (!reader.ok() || !is_tracked(range) ||
            numbers.ranges.size() == Progress::kRequestRangesMax)
            return std::nullopt;
        numbers.ranges.push_back(range);
    } while (!reader.at_end());
    return numbers;
}

Bytes encode_checkpoint_request(const CheckpointRequest& request) {
    Bytes bytes;
    ByteWriter writer(bytes);
    write_age(writer, request.joined_ago);
    writer.u64(request.asked_us);
    writer.bytes(encode_inquiry(request.inquiry));
    return bytes;
}

std::optional<CheckpointRequest> decode_checkpoint_request(ByteView bytes) {
    ByteReader reader(bytes);
    const Duration joined_ago = read_age(reader);
    const std::uint64_t asked_us = reader.u64();
    const auto inquiry = decode_inquiry(reader.rest());
    if (!inquiry) return std::nullopt;
    return CheckpointRequest{*inquiry, joined_ago, asked_us};
}

Bytes encode_checkpoint(const Checkpoint& checkpoint) {
    constexpr std::size_t kFixedSize = 53;
    static_assert(kFixedSize + 2 * StreamTopics::kClassesMax + StreamTopics::kPatternBytesMax +
                      16 * (StreamTopics::kPartDescribedMax + StreamTopics::kRangesMax) <=
                  wire::kFrameSizeMax);
    Bytes bytes;
    ByteWriter writer(bytes);
    write_stream_key(writer, checkpoint.stream);
    writer.u32(checkpoint.inquiry);
    writer.u64(checkpoint.old_to);
    write_range_set(writer, checkpoint.topics.described);
    for (const StreamTopics::Class& one : checkpoint.topics.classes) {
        write_patterns(bytes, {&one.pattern, 1});
        write_range_set(writer, one.numbers);
    }
    return bytes;
}

std::optional<Checkpoint> decode_checkpoint(ByteView bytes) {
    ByteReader reader(bytes);
    Checkpoint checkpoint{read_stream_key(reader), reader.u32(), reader.u64()};
    if (!read_range_set(reader, checkpoint.topics.described)) return std::nullopt;
    while (!reader.at_end()) {
        StreamTopics::Class one{std::string(text_of(reader.bytes(reader.u8())))};
        if (!read_range_set(reader, one.numbers) || one.numbers.is_empty() || one.pattern.empty())
            return std::nullopt;
        checkpoint.topics.classes.push_back(std::move(one));
    }
    return checkpoint;
}

Bytes encode_start_query(const StartQuery& query) {
    Bytes bytes;
    ByteWriter writer(bytes);
    write_stream_key(writer, query.stream);
    writer.u64(query.number);
    write_stream_key(writer, query.origin);
    writer.u64(query.id);
    write_age(writer, query.age);
    writer.u8(query.is_reply ? 1 : 0);
    writer.bytes(query.path);
    return bytes;
}

std::optional<StartQuery> decode_start_query(ByteView bytes) {
    ByteReader reader(bytes);
    StartQuery query{read_stream_key(reader), reader.u64(), read_stream_key(reader), reader.u64(),
                     read_age(reader)};
    query.is_reply = (reader.u8() & 1) != 0;
    query.path.assign(reader.rest().begin(), reader.rest().end());
    if (!reader.ok() || query.path.size() >= StartQuery::kHopsMax ||
        std::ranges::any_of(query.path, [](std::uint8_t slot) { return slot >= kLinksMax; }))
        return std::nullopt;
    return query;
}

Bytes encode_filter(const Filter& filter) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.u32(filter.version);
    writer.u8(static_cast<std::uint8_t>((filter.is_primary ? 1 : 0) | (filter.wants_all ? 2 : 0) |
                                        (filter.is_waited_for ? 4 : 0) | (filter.is_full ? 8 : 0) |
                                        (filter.has_other_hub ? 16 : 0)));
    write_patterns(bytes, filter.topics);
    return bytes;
}

std::optional<Filter> decode_filter(ByteView bytes) {
    ByteReader reader(bytes);
    const std::uint32_t version = reader.u32();
    const std::uint8_t flags = reader.u8();
    const auto has = [&](unsigned flag) { return (flags & flag) != 0; };
    Filter filter{version, has(1), read_patterns(reader), has(2), has(4), has(8), has(16)};
    if (!reader.at_end() || filter.version == 0) return std::nullopt;
    return filter;
}

Bytes encode_notice(const CongestionNotice& notice) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.bytes(notice.publisher.view());
    writer.bytes(notice.batch.view());
    writer.bytes(notice.host.view());
    writer.u32(notice.wait_ms);
    writer.u32(notice.share);
    writer.u32(notice.host_rate);
    writer.u8(notice.hops);
    return bytes;
}

std::optional<CongestionNotice> decode_notice(ByteView bytes) {
    ByteReader reader(bytes);
    const CongestionNotice notice{.publisher = reader.fixed<crypto::NodeId>(),
                                  .batch = reader.fixed<crypto::Uid>(),
                                  .host = reader.fixed<crypto::NodeId>(),
                                  .wait_ms = reader.u32(),
                                  .share = reader.u32(),
                                  .host_rate = reader.u32(),
                                  .hops = reader.u8()};
    if (!reader.at_end()) return std::nullopt;
    return notice;
}

Bytes encode_mixing_notice(const MixingNotice& notice) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.bytes(notice.publisher.view());
    writer.bytes(notice.batch.view());
    writer.u8(notice.hops);
    for (const std::string& pattern : notice.patterns)
        if (bytes.size() + 1 + pattern.size() <= wire::kFrameSizeMax)
            write_patterns(bytes, {&pattern, 1});
    return bytes;
}

std::optional<MixingNotice> decode_mixing_notice(ByteView bytes) {
    ByteReader reader(bytes);
    MixingNotice notice{reader.fixed<crypto::NodeId>(), reader.fixed<crypto::Uid>(), reader.u8(),
                        read_patterns(reader)};
    if (!reader.at_end()) return std::nullopt;
    return notice;
}

}  // namespace hearsay::gossip
