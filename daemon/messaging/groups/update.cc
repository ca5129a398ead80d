#include "daemon/messaging/groups/update.h"

#include <utility>

#include "base/utf8.h"

namespace hearsay::host {
namespace {

constexpr std::uint8_t kFormat = 1;
// The flags of an update.
constexpr std::uint8_t kIsFarewell = 1;
constexpr std::uint8_t kHasMarker = 2;
// The flags of a range. What it does not have is as in the range before it.
constexpr std::uint8_t kHasBatch = 1;
constexpr std::uint8_t kHasState = 2;

// The flags of a state.
constexpr std::uint8_t kIsRepeat = 1;
constexpr unsigned kCrashesShift = 1;  // two bits
constexpr std::uint8_t kHasTimedOut = 8;
constexpr std::uint8_t kIsRetried = 16;
constexpr std::uint8_t kIsProvisional = 32;

}  // namespace

std::uint8_t JobState::flags() const {
    return static_cast<std::uint8_t>((is_repeat ? kIsRepeat : 0) | crashes << kCrashesShift |
                                     (has_timed_out ? kHasTimedOut : 0) |
                                     (is_retried ? kIsRetried : 0) |
                                     (is_provisional ? kIsProvisional : 0));
}

void JobState::set_flags(std::uint8_t flags) {
    is_repeat = (flags & kIsRepeat) != 0;
    crashes = flags >> kCrashesShift & 3;
    has_timed_out = (flags & kHasTimedOut) != 0;
    is_retried = (flags & kIsRetried) != 0;
    is_provisional = (flags & kIsProvisional) != 0;
}

JobState JobState::as_told() const {
    JobState state = *this;
    if (std::exchange(state.is_provisional, false)) {
        ++state.version;
        --state.attempts;
        state.due_ms = 0;
    }
    return state;
}

void write_job_state(ByteWriter& writer, JobState state) {
    state = state.as_told();
    writer.u8(static_cast<std::uint8_t>(state.status));
    if (state.is_finished()) return;
    writer.u32(state.version);
    writer.u64(state.status == JobStatus::held ? state.holder : state.taken_from);
    writer.u32(state.attempts);
    writer.u8(state.flags());
    writer.u64(state.due_ms);
}

JobState read_job_state(ByteReader& reader) {
    JobState state{.status = static_cast<JobStatus>(reader.u8())};
    if (state.is_finished()) return state;
    state.version = reader.u32();
    (state.status == JobStatus::held ? state.holder : state.taken_from) = reader.u64();
    state.attempts = reader.u32();
    state.set_flags(static_cast<std::uint8_t>(reader.u8() & ~kIsProvisional));
    state.due_ms = std::min(reader.u64(), kNever);
    return state;
}

std::string error_line(std::string_view text, std::size_t size_max) {
    std::string line;
    while (!text.empty()) {
        const std::size_t size = utf8_size(text);
        const bool is_control = size == 1 && (text[0] < ' ' || text[0] == '\x7f');
        const std::string_view next = size == 0 ? "?" : is_control ? " " : text.substr(0, size);
        if (line.size() + next.size() > size_max) break;
        line += next;
        text.remove_prefix(std::max<std::size_t>(size, 1));
    }
    return line;
}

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
    if (!update.failures.empty()) writer.u16(static_cast<std::uint16_t>(update.failures.size()));
    for (const auto& [id, failure] : update.failures) {
        writer.bytes(id.uid.view());
        writer.u32(id.index);
        writer.bytes(failure.host.view());
        writer.u8(static_cast<std::uint8_t>(failure.error.size()));
        writer.bytes(bytes_of(failure.error));
    }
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
    for (unsigned left = reader.u16(); left > 0; --left) {
        const JobId id{reader.fixed<crypto::Uid>(), reader.u32()};
        JobFailure failure{reader.fixed<crypto::NodeId>(),
                           error_line(text_of(reader.bytes(reader.u8())))};
        if (!reader.ok()) break;
        update.failures.emplace_back(id, std::move(failure));
    }
    return update;
}

}  // namespace hearsay::host
