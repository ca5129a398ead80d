#include "daemon/messaging/groups/update.h"

namespace hearsay::host {
namespace {

constexpr std::uint8_t kFormat = 1;
// The flags of an update.
constexpr std::uint8_t kIsFarewell = 1;
constexpr std::uint8_t kHasMarker = 2;
// The flags of a range. What it does not have is as in the range before it.
constexpr std::uint8_t kHasBatch = 1;
constexpr std::uint8_t kHasState = 2;

void write_job_state(ByteWriter& writer, const JobState& state) {
    writer.u8(static_cast<std::uint8_t>(state.status));
    if (state.is_finished()) return;
    writer.u32(state.version);
    writer.u64(state.holder);
    writer.u32(state.attempts);
    writer.u8(state.is_repeat ? 1 : 0);
    writer.u64(state.due_ms);
}

JobState read_job_state(ByteReader& reader) {
    JobState state{.status = static_cast<JobStatus>(reader.u8())};
    if (state.is_finished()) return state;
    state.version = reader.u32();
    state.holder = reader.u64();
    state.attempts = reader.u32();
    state.is_repeat = reader.u8() != 0;
    state.due_ms = reader.u64();
    return state;
}

}  // namespace

void append_jobs(JobRanges& ranges, const JobRange& more) {
    if (!ranges.empty() && ranges.back().at(ranges.back().count) == more.first &&
        ranges.back().state == more.state)
        ranges.back().count += more.count;
    else
        ranges.push_back(more);
}

void write_jobs(ByteWriter& writer, const JobRanges& ranges) {
    writer.u32(static_cast<std::uint32_t>(ranges.size()));
    JobRange before;
    for (const JobRange& range : ranges) {
        const bool has_batch =
            range.first.uid != before.first.uid || range.ends_ms != before.ends_ms;
        const bool has_state = range.state != before.state;
        writer.u8((has_batch ? kHasBatch : 0) | (has_state ? kHasState : 0));
        if (has_batch) {
            writer.bytes(range.first.uid.view());
            writer.u64(range.ends_ms);
        }
        if (has_state) write_job_state(writer, range.state);
        writer.u32(range.first.index);
        writer.u32(range.count);
        before = range;
    }
}

bool read_jobs(ByteReader& reader, JobRanges& ranges) {
    JobRange range;
    std::uint64_t unfinished = 0;  // each of these costs its reader time and memory
    for (std::uint32_t left = reader.u32(); left > 0 && reader.ok(); --left) {
        const std::uint8_t flags = reader.u8();
        if ((flags & kHasBatch) != 0) {
            range.first.uid = reader.fixed<crypto::Uid>();
            range.ends_ms = reader.u64();
        }
        if ((flags & kHasState) != 0) range.state = read_job_state(reader);
        range.first.index = reader.u32();
        range.count = reader.u32();
        unfinished += range.state.is_finished() ? 0 : range.count;
        if (range.state.status > JobStatus::finished || range.count == 0 ||
            range.ends_ms > INT64_MAX ||
            std::uint64_t{range.first.index} + range.count > JobRange::kIndexEnd ||
            unfinished > JobRange::kIndexEnd)
            return false;
        ranges.push_back(range);
    }
    return reader.ok();
}

Bytes encode_update(const GroupUpdate& update) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.u8(kFormat);
    writer.u8((update.is_farewell ? kIsFarewell : 0) | (update.marker ? kHasMarker : 0));
    writer.u64(update.sender);
    writer.u64(update.serial);
    writer.u64(update.doubt_ms);
    if (update.marker) {
        writer.u64(update.marker->view);
        writer.u64(update.marker->base);
    }
    writer.u16(static_cast<std::uint16_t>(update.asked.size()));
    for (const MemberId member : update.asked) writer.u64(member);
    writer.u16(static_cast<std::uint16_t>(update.answers.size()));
    for (const GroupUpdate::Answer& answer : update.answers) {
        writer.u64(answer.member);
        writer.u64(answer.serial);
    }
    writer.u8(static_cast<std::uint8_t>(update.claims.size()));
    for (const JobClaim& claim : update.claims) {
        writer.u32(claim.wanted);
        write_jobs(writer, claim.candidates);
    }
    write_jobs(writer, update.jobs);
    return bytes;
}

// Bytes after the end are for later versions, and are ignored.
std::optional<GroupUpdate> decode_update(ByteView bytes) {
    ByteReader reader(bytes);
    if (reader.u8() != kFormat) return std::nullopt;
    GroupUpdate update;
    const std::uint8_t flags = reader.u8();
    update.is_farewell = (flags & kIsFarewell) != 0;
    update.sender = reader.u64();
    update.serial = reader.u64();
    update.doubt_ms = reader.u64();
    if ((flags & kHasMarker) != 0) update.marker = {reader.u64(), reader.u64()};
    for (unsigned left = reader.u16(); left > 0 && reader.ok(); --left)
        update.asked.push_back(reader.u64());
    for (unsigned left = reader.u16(); left > 0 && reader.ok(); --left)
        update.answers.push_back({reader.u64(), reader.u64()});
    for (unsigned left = reader.u8(); left > 0; --left) {
        JobClaim& claim = update.claims.emplace_back();
        claim.wanted = reader.u32();
        if (!read_jobs(reader, claim.candidates)) return std::nullopt;
    }
    if (!read_jobs(reader, update.jobs)) return std::nullopt;
    return update;
}

}  // namespace hearsay::host
