#include "wire/codec.h"

#include <bit>

#include "wire/flatbuffers/hearsay_generated.h"
#include "wire/frame_limits.h"

namespace hearsay::wire::fb {
namespace {

// Ours and FlatBuffers' byte arrays have one layout.
NodeId to_fb(const crypto::NodeId& id) { return std::bit_cast<NodeId>(id); }
crypto::NodeId from_fb(const NodeId& id) { return std::bit_cast<crypto::NodeId>(id); }

// ---- writing ------------------------------------------------------------------------------------

using flatbuffers::FlatBufferBuilder;
using flatbuffers::Offset;
using flatbuffers::Vector;

// An absent vector reads as an empty one and costs nothing.
template <typename To, typename From, typename Convert>
Offset<Vector<const To*>> build_list(FlatBufferBuilder& builder, std::span<const From> list,
                                     Convert convert) {
    if (list.empty()) return 0;
    const auto fill = [convert](std::size_t i, To* to, const From* from) {
        *to = convert(from[i]);
    };
    return builder.CreateVectorOfStructs<To>(list.size(), fill, list.data());
}

Offset<Vector<std::uint8_t>> build_bytes(FlatBufferBuilder& builder, ByteView bytes) {
    if (bytes.empty()) return 0;
    return builder.CreateVector(bytes.data(), bytes.size());
}

NumberRange range_of(const wire::NumberRange& range) { return {range.first, range.last}; }

// Of all streams, one after the other.
Offset<Vector<const NumberRange*>> build_ranges(FlatBufferBuilder& builder,
                                                std::span<const StreamRanges> streams) {
    std::size_t count = 0;
    for (const StreamRanges& stream : streams) count += stream.ranges.size();
    if (count == 0) return 0;
    auto stream = streams.begin();
    std::size_t next = 0;
    return builder.CreateVectorOfStructs<NumberRange>(count, [&](std::size_t, NumberRange* to) {
        for (; next == stream->ranges.size(); next = 0) ++stream;
        *to = range_of(stream->ranges[next++]);
    });
}

SignedHeader signed_header_of(const wire::Chunk& chunk) {
    const BatchHeader& header = chunk.header;
    return {to_fb(header.publisher),
            header.epoch,
            header.seq,
            header.created_ms,
            header.lifetime_ms,
            header.body_size,
            static_cast<std::uint16_t>(header.kind),
            header.flags,
            header.chunk_count,
            flatbuffers::span<const std::uint8_t, 64>(chunk.signature.bytes)};
}

Offset<Vector<const Hash*>> build_path(FlatBufferBuilder& builder,
                                       std::span<const crypto::Hash> path) {
    static_assert(sizeof(Hash) == sizeof(crypto::Hash));
    if (path.empty()) return 0;
    return builder.CreateVectorOfStructs(reinterpret_cast<const Hash*>(path.data()), path.size());
}

HaveStream have_stream_of(const StreamRanges& stream) {
    return {to_fb(stream.publisher), stream.epoch, stream.floor, stream.top,
            static_cast<std::uint16_t>(stream.ranges.size())};
}

WantStream want_stream_of(const StreamRanges& stream) {
    return {to_fb(stream.publisher), stream.epoch,
            static_cast<std::uint16_t>(stream.ranges.size())};
}

// One function per frame; each returns the finished root table.
struct Build {
    FlatBufferBuilder& builder;

    Offset<Frame> root(flatbuffers::voffset_t field, Offset<void> table) const {
        FrameBuilder frame(builder);
        builder.AddOffset(field, table);
        return frame.Finish();
    }

    Offset<Frame> operator()(const wire::Chunk& chunk) const {
        const auto path = build_path(builder, chunk.path);
        const auto bytes = build_bytes(builder, chunk.bytes);
        const auto topic = chunk.has_header ? build_bytes(builder, bytes_of(chunk.header.topic))
                                            : Offset<Vector<std::uint8_t>>();
        const ChunkPlace place(chunk.first_message, chunk.index, chunk.lead, chunk.hops);
        ChunkBuilder table(builder);
        if (chunk.has_header) {
            const SignedHeader header = signed_header_of(chunk);
            table.add_signed_header(&header);
        } else {
            const auto uid = std::bit_cast<Uid>(chunk.uid);
            table.add_uid(&uid);
        }
        table.add_place(&place);
        table.add_topic(topic);
        table.add_bytes(bytes);
        table.add_path(path);
        return root(Frame::VT_CHUNK, table.Finish().Union());
    }

    Offset<Frame> operator()(const wire::Ack& ack) const {
        const auto credits = build_list<Credit>(builder, ack.credits, [](const wire::Credit& c) {
            return Credit(to_fb(c.publisher), c.bytes);
        });
        const auto ranges = build_list<NumberRange>(builder, ack.ranges, range_of);
        return root(Frame::VT_ACK, CreateAck(builder, ack.delay_us, ranges, credits).Union());
    }

    Offset<Frame> operator()(const wire::Have& have) const {
        const auto records =
            build_list<RecordVersion>(builder, have.records, [](const wire::RecordVersion& r) {
                return RecordVersion(to_fb(r.member), r.epoch, r.version);
            });
        const auto hashes =
            have.bucket_hashes.empty()
                ? Offset<Vector<std::uint64_t>>()
                : builder.CreateVector(have.bucket_hashes.data(), have.bucket_hashes.size());
        const auto ranges = build_ranges(builder, have.streams);
        const auto streams = build_list<HaveStream>(builder, have.streams, have_stream_of);
        return root(Frame::VT_HAVE,
                    CreateHave(builder, streams, ranges, hashes, have.expanded, records).Union());
    }

    Offset<Frame> operator()(const wire::Want& want) const {
        const auto records = build_list<NodeId>(builder, want.records, to_fb);
        const auto chunks =
            build_list<WantedChunks>(builder, want.chunks, [](const wire::WantedChunks& w) {
                return WantedChunks(std::bit_cast<Uid>(w.uid), w.first, w.last);
            });
        const auto ranges = build_ranges(builder, want.streams);
        const auto streams = build_list<WantStream>(builder, want.streams, want_stream_of);
        return root(Frame::VT_WANT, CreateWant(builder, streams, ranges, chunks, records).Union());
    }

    Offset<Frame> operator()(const wire::Heartbeat& beat) const {
        const Heartbeat facts(beat.sent_us, beat.echo_us, beat.wall_ms, beat.known_epoch,
                              beat.known_version, beat.echo_delay_us, beat.lost, beat.wants_reply);
        FrameBuilder frame(builder);
        frame.add_heartbeat(&facts);
        return frame.Finish();
    }

    Offset<Frame> operator()(const wire::Prune& prune) const {
        const NodeId publisher = to_fb(prune.publisher);
        FrameBuilder frame(builder);
        frame.add_prune(&publisher);
        return frame.Finish();
    }

    Offset<Frame> operator()(const wire::Graft& graft) const {
        const NodeId publisher = to_fb(graft.publisher);
        FrameBuilder frame(builder);
        frame.add_graft(&publisher);
        return frame.Finish();
    }

    Offset<Frame> operator()(const wire::Close& close) const {
        const auto candidates =
            build_list<Address>(builder, close.candidates, [](const Endpoint& at) {
                return Address(flatbuffers::span<const std::uint8_t, 16>(at.address), at.port);
            });
        const auto reason = static_cast<std::uint8_t>(close.reason);
        return root(Frame::VT_CLOSE, CreateClose(builder, reason, candidates).Union());
    }
};

// Builds `frame` in `builder`, which is cleared first and keeps its memory from call to call, and
// finishes it.
void build(const wire::Frame& frame, FlatBufferBuilder& builder) {
    builder.Clear();
    builder.Finish(std::visit(Build{builder}, frame));
}

// ---- reading ------------------------------------------------------------------------------------

std::size_t size_of(const Vector<std::uint8_t>* bytes) { return bytes ? bytes->size() : 0; }

ByteView view_of(const Vector<std::uint8_t>* bytes) {
    if (bytes == nullptr) return {};
    return {bytes->data(), size_of(bytes)};
}

// The verifier of FlatBuffers 2.0.8 aligns the length of a vector, not its elements: a stranger
// could have us read numbers where the processor, or the language, does not allow it.
template <typename Element>
bool is_aligned(const Vector<Element>& list) {
    constexpr std::size_t kAlignment = alignof(std::remove_pointer_t<Element>);
    return reinterpret_cast<std::uintptr_t>(list.Data()) % kAlignment == 0;
}

// Copies a list into the arena; false when that is full. Linear in bytes that were received.
template <typename From, typename To, typename Convert>
bool read_list(const Vector<From>* source, FrameArena& arena, std::span<const To>& list,
               Convert convert) {
    if (source == nullptr || source->size() == 0) return true;
    if (!is_aligned(*source)) return false;
    const std::span<To> taken = arena.take<To>(source->size());
    if (taken.empty()) return false;
    for (flatbuffers::uoffset_t i = 0; i < source->size(); ++i) taken[i] = convert(source->Get(i));
    list = taken;
    return true;
}

wire::NumberRange read_range(const NumberRange* range) { return {range->first(), range->last()}; }

StreamRanges read_have_stream(const HaveStream* source) {
    StreamRanges stream;
    stream.publisher = from_fb(source->publisher());
    stream.epoch = source->epoch();
    stream.floor = source->floor();
    stream.top = source->top();
    return stream;
}

StreamRanges read_want_stream(const WantStream* source) {
    StreamRanges stream;
    stream.publisher = from_fb(source->publisher());
    stream.epoch = source->epoch();
    return stream;
}

// The flat list of ranges is cut by the streams' counts, which must use it up exactly.
template <typename Stream>
bool read_streams(const Vector<const Stream*>* source, const Vector<const NumberRange*>* flat,
                  FrameArena& arena, std::span<const StreamRanges>& streams,
                  StreamRanges (*convert)(const Stream*)) {
    std::span<const wire::NumberRange> rest;
    if (!read_list(flat, arena, rest, read_range)) return false;
    if (source == nullptr || source->size() == 0) return rest.empty();
    if (!is_aligned(*source)) return false;
    const std::span<StreamRanges> taken = arena.take<StreamRanges>(source->size());
    if (taken.empty()) return false;
    for (flatbuffers::uoffset_t i = 0; i < source->size(); ++i) {
        const std::size_t count = source->Get(i)->range_count();
        if (count > rest.size()) return false;
        taken[i] = convert(source->Get(i));
        taken[i].ranges = rest.first(count);
        rest = rest.subspan(count);
    }
    streams = taken;
    return rest.empty();
}

void read_signed_header(const SignedHeader& source, const Vector<std::uint8_t>* topic,
                        wire::Chunk& chunk) {
    BatchHeader& header = chunk.header;
    header.publisher = from_fb(source.publisher());
    header.epoch = source.epoch();
    header.seq = source.seq();
    header.created_ms = source.created_ms();
    header.lifetime_ms = source.lifetime_ms();
    header.kind = static_cast<Kind>(source.kind());
    header.flags = source.flags();
    header.chunk_count = source.chunk_count();
    header.body_size = source.body_size();
    header.topic = text_of(view_of(topic));
    chunk.signature = crypto::Signature::from({source.signature()->Data(), 64});
}

bool read_chunk(const Chunk& source, wire::Chunk& chunk) {
    const SignedHeader* header = source.signed_header();
    if ((header == nullptr) == (source.uid() == nullptr) || source.place() == nullptr)
        return false;
    chunk.has_header = header != nullptr;
    if (header != nullptr) {
        read_signed_header(*header, source.topic(), chunk);
    } else if (size_of(source.topic()) > 0) {
        return false;
    } else {
        chunk.uid = std::bit_cast<crypto::Uid>(*source.uid());
    }
    chunk.index = source.place()->index();
    chunk.first_message = source.place()->first_message();
    chunk.lead = source.place()->lead();
    chunk.hops = source.place()->hops();
    chunk.bytes = view_of(source.bytes());
    if (const auto* path = source.path(); path != nullptr && path->size() > 0)
        chunk.path = {reinterpret_cast<const crypto::Hash*>(path->Data()), path->size()};
    return true;
}

bool read_ack(const Ack& source, FrameArena& arena, wire::Ack& ack) {
    ack.delay_us = source.delay_us();
    return read_list(source.ranges(), arena, ack.ranges, read_range) &&
           read_list(source.credits(), arena, ack.credits, [](const Credit* credit) {
               return wire::Credit{from_fb(credit->publisher()), credit->bytes()};
           });
}

bool read_have(const Have& source, FrameArena& arena, wire::Have& have) {
    have.expanded = source.expanded();
    const auto record_of = [](const RecordVersion* record) {
        return wire::RecordVersion{from_fb(record->member()), record->epoch(), record->version()};
    };
    return read_streams(source.streams(), source.ranges(), arena, have.streams, read_have_stream) &&
           read_list(source.bucket_hashes(), arena, have.bucket_hashes,
                     [](std::uint64_t hash) { return hash; }) &&
           read_list(source.records(), arena, have.records, record_of);
}

bool read_want(const Want& source, FrameArena& arena, wire::Want& want) {
    const auto chunks_of = [](const WantedChunks* chunks) {
        return wire::WantedChunks{std::bit_cast<crypto::Uid>(chunks->uid()), chunks->first(),
                                  chunks->last()};
    };
    return read_streams(source.streams(), source.ranges(), arena, want.streams, read_want_stream) &&
           read_list(source.chunks(), arena, want.chunks, chunks_of) &&
           read_list(source.records(), arena, want.records,
                     [](const NodeId* id) { return from_fb(*id); });
}

bool read_close(const Close& source, FrameArena& arena, wire::Close& close) {
    close.reason = static_cast<CloseReason>(source.reason());
    return read_list(source.candidates(), arena, close.candidates, [](const Address* at) {
        Endpoint endpoint;
        std::copy_n(at->address()->Data(), endpoint.address.size(), endpoint.address.begin());
        endpoint.port = at->port();
        return endpoint;
    });
}

wire::Heartbeat heartbeat_of(const Heartbeat& source) {
    wire::Heartbeat beat;
    beat.sent_us = source.sent_us();
    beat.echo_us = source.echo_us();
    beat.echo_delay_us = source.echo_delay_us();
    beat.wall_ms = source.wall_ms();
    beat.lost = source.lost();
    beat.wants_reply = source.wants_reply();
    beat.known_epoch = source.known_epoch();
    beat.known_version = source.known_version();
    return beat;
}

int frames_in(const Frame& source) {
    return (source.chunk() != nullptr) + (source.ack() != nullptr) + (source.have() != nullptr) +
           (source.want() != nullptr) + (source.heartbeat() != nullptr) +
           (source.prune() != nullptr) + (source.graft() != nullptr) + (source.close() != nullptr);
}

// Copies or points at what a verified buffer holds. False when it says something that no frame
// says; counts and order are left to keeps_limits().
bool read(const Frame& source, FrameArena& arena, wire::Frame& frame) {
    if (frames_in(source) != 1) return false;
    if (source.chunk()) return read_chunk(*source.chunk(), frame.emplace<wire::Chunk>());
    if (source.ack()) return read_ack(*source.ack(), arena, frame.emplace<wire::Ack>());
    if (source.have()) return read_have(*source.have(), arena, frame.emplace<wire::Have>());
    if (source.want()) return read_want(*source.want(), arena, frame.emplace<wire::Want>());
    if (source.close()) return read_close(*source.close(), arena, frame.emplace<wire::Close>());
    if (source.heartbeat()) frame = heartbeat_of(*source.heartbeat());
    if (source.prune()) frame = wire::Prune{from_fb(*source.prune())};
    if (source.graft()) frame = wire::Graft{from_fb(*source.graft())};
    return true;
}

}  // namespace
}  // namespace hearsay::wire::fb

namespace hearsay::wire {
namespace {

// FlatBuffers 2.0.8 would walk a million tables 64 deep: 7 ms for a 488-byte buffer made for it.
// A frame is two tables, one in the other.
constexpr flatbuffers::uoffset_t kDepthMax = 8;
constexpr flatbuffers::uoffset_t kTablesMax = 64;

flatbuffers::Verifier verifier_of(ByteView bytes) {
    flatbuffers::Verifier::Options options;
    options.max_depth = kDepthMax;
    options.max_tables = kTablesMax;
    options.check_nested_flatbuffers = false;
    return flatbuffers::Verifier(bytes.data(), bytes.size(), options);
}

class FlatbuffersCodec final : public Codec {
public:
    CodecId id() const override { return kFlatbuffersId; }
    std::string_view name() const override { return "flatbuffers"; }

    std::size_t encode(const Frame& frame, MutableBytes out) override {
        fb::build(frame, builder_);
        const std::size_t size = builder_.GetSize();
        if (size > out.size()) return 0;
        std::copy_n(builder_.GetBufferPointer(), size, out.begin());
        return size;
    }

    bool decode(ByteView bytes, FrameArena& arena, Frame& frame) override {
        // Accessors are no bounds checks: nothing may be read before the whole buffer is proven.
        flatbuffers::Verifier verifier = verifier_of(bytes);
        if (!verifier.VerifyBuffer<fb::Frame>(nullptr)) return false;
        return fb::read(*flatbuffers::GetRoot<fb::Frame>(bytes.data()), arena, frame) &&
               keeps_limits(frame);
    }

private:
    // Its first block holds any frame within the limits and the builder's notes beside it.
    flatbuffers::FlatBufferBuilder builder_{4096};
};

}  // namespace

std::unique_ptr<Codec> make_flatbuffers_codec() { return std::make_unique<FlatbuffersCodec>(); }

}  // namespace hearsay::wire
