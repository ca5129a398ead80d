#include "daemon/messaging/groups/update.h"

#include <utility>

#include "base/utf8.h"

namespace hearsay::host {
namespace {

constexpr std::uint8_t kFormat = 1;
constexpr std::uint8_t kFormatWithHub = 2;
// The flags of an update.
constexpr std::uint8_t kIsFarewell = 1;
constexpr std::uint8_t kHasMarker = 2;
constexpr std::uint8_t kAnswersEchoes = 4;
constexpr std::uint8_t kHasOnlySuspects = 8;
// The flags of a range. What it does not have is as in the range before it.
constexpr std::uint8_t kHasBatch = 1;
constexpr std::uint8_t kHasState = 2;

// The flags of a lease. A host of 0.6.0 takes either for the first.
constexpr std::uint8_t kIsLastAttempt = 1;
constexpr std::uint8_t kIsPrefetched = 2;

// The flags of a state.
constexpr std::uint8_t kIsRepeat = 1;
constexpr unsigned kCrashesShift = 1;  // two bits
constexpr std::uint8_t kHasTimedOut = 8;
constexpr std::uint8_t kIsRetried = 16;
constexpr std::uint8_t kIsProvisional = 32;
constexpr std::uint8_t kWasParked = 64;
constexpr std::uint8_t kIsOrphaned = 128;

}  // namespace

std::uint8_t JobState::flags() const {
    return static_cast<std::uint8_t>(
        (is_repeat ? kIsRepeat : 0) | crashes << kCrashesShift |
        (has_timed_out ? kHasTimedOut : 0) | (is_retried ? kIsRetried : 0) |
        (is_provisional ? kIsProvisional : 0) | (was_parked ? kWasParked : 0) |
        (is_orphaned ? kIsOrphaned : 0));
}

void JobState::set_flags(std::uint8_t flags) {
    is_repeat = (flags & kIsRepeat) != 0;
    crashes = flags >> kCrashesShift & 3;
    has_timed_out = (flags & kHasTimedOut) != 0;
    is_retried = (flags & kIsRetried) != 0;
    is_provisional = (flags & kIsProvisional) != 0;
    was_parked = (flags & kWasParked) != 0;
    is_orphaned = (flags & kIsOrphaned) != 0;
}

JobState JobState::parked(std::uint64_t until_ms) const {
    JobState state = *this;
    state.status = JobStatus::waiting;
    state.holder = 0;
    state.is_repeat = state.was_parked = true;
    state.due_ms = until_ms;
    return state;
}

JobState JobState::held_by(MemberId member) const {
    JobState state = *this;
    state.status = JobStatus::held;
    state.holder = member;
    state.was_parked = false;
    state.due_ms = state.taken_from = 0;
    return state;
}

bool JobState::spare_attempt() {
    if (crashes >= 2) return false;
    ++crashes;
    return true;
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

void write_short_text(ByteWriter& writer, std::string_view text) {
    writer.u8(static_cast<std::uint8_t>(text.size()));
    writer.bytes(bytes_of(text));
}

void write_lease(ByteWriter& writer, const ToldLease& told) {
    writer.bytes(told.id.uid.view());
    writer.u32(told.id.index);
    write_job_state(writer, told.state);
    writer.bytes(told.lease.host.view());
    write_short_text(writer, told.lease.worker);
    writer.u64(told.lease.since_ms);
    writer.u32(told.lease.attempt);
    writer.u8(static_cast<std::uint8_t>((told.lease.is_last_attempt ? kIsLastAttempt : 0) |
                                        (told.lease.is_prefetched ? kIsPrefetched : 0)));
    writer.u32(told.lease.grace_ms);
    writer.u64(told.lease.delayed_until_ms);
    writer.u32(told.parked_ms);
}

bool read_lease(ByteReader& reader, ToldLease& told) {
    told.id = {reader.fixed<crypto::Uid>(), reader.u32()};
    told.state = read_job_state(reader);
    told.lease.host = reader.fixed<crypto::NodeId>();
    told.lease.worker = error_line(text_of(reader.bytes(reader.u8())));
    told.lease.since_ms = std::min(reader.u64(), kNever);
    told.lease.attempt = reader.u32();
    const std::uint8_t flags = reader.u8();
    told.lease.is_last_attempt = (flags & kIsLastAttempt) != 0;
    told.lease.is_prefetched = (flags & kIsPrefetched) != 0;
    told.lease.grace_ms = reader.u32();
    told.lease.delayed_until_ms = reader.u64();
    told.parked_ms = reader.u32();
    return reader.ok() && !told.state.is_finished() && told.id.index < JobRange::kIndexEnd;
}

void append_jobs(JobRanges& ranges, const JobRange& more) {
    if (!ranges.empty() && ranges.back().at(ranges.back().count) == more.first &&
        ranges.back().state == more.state && ranges.back().line == more.line)
        ranges.back().count += more.count;
    else
        ranges.push_back(more);
}

void write_jobs(ByteWriter& writer, const JobRanges& ranges) {
    writer.u32(static_cast<std::uint32_t>(ranges.size()));
    JobRange before;
    for (const JobRange& range : ranges) {
        const bool has_batch = range.first.uid != before.first.uid ||
                               range.ends_ms != before.ends_ms || range.line != before.line;
        const bool has_state = range.state != before.state;
        writer.u8((has_batch ? kHasBatch : 0) | (has_state ? kHasState : 0));
        if (has_batch) {
            writer.bytes(range.first.uid.view());
            writer.u64(range.line != 0 ? range.line : range.ends_ms);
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
            const bool is_line = range.ends_ms >= JobRange::kLineMin && range.ends_ms < kNever;
            range.line = is_line ? std::exchange(range.ends_ms, kNever) : 0;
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
    writer.u8(update.hub != 0 ? kFormatWithHub : kFormat);
    writer.u8(static_cast<std::uint8_t>((update.is_farewell ? kIsFarewell : 0) |
                                        (update.marker ? kHasMarker : 0) |
                                        (update.answers_echoes ? kAnswersEchoes : 0) |
                                        (update.has_only_suspects ? kHasOnlySuspects : 0)));
    writer.u64(update.sender);
    writer.u64(update.serial);
    writer.u64(update.doubt_ms);
    if (update.hub != 0) writer.u64(update.hub);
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
    const bool has_tail = !update.echo_from.empty() || !update.leases.empty() ||
                          !update.stopped.empty() || !update.cut.empty() || update.granted_ago_ms;
    if (has_tail || !update.failures.empty())
        writer.u16(static_cast<std::uint16_t>(update.failures.size()));
    for (const auto& [id, failure] : update.failures) {
        writer.bytes(id.uid.view());
        writer.u32(id.index);
        writer.bytes(failure.host.view());
        write_short_text(writer, failure.error);
    }
    if (!has_tail) return bytes;
    writer.u8(static_cast<std::uint8_t>(update.echo_from.size()));
    for (const MemberId member : update.echo_from) writer.u64(member);
    writer.u16(static_cast<std::uint16_t>(update.leases.size()));
    for (const ToldLease& lease : update.leases) write_lease(writer, lease);
    write_jobs(writer, update.stopped);
    if (update.cut.empty() && !update.granted_ago_ms) return bytes;
    writer.u16(static_cast<std::uint16_t>(update.cut.size()));
    writer.bytes(update.cut);
    if (update.granted_ago_ms) writer.u32(*update.granted_ago_ms);
    return bytes;
}

// Bytes after the end are for later versions, and are ignored.
std::optional<GroupUpdate> decode_update(ByteView bytes) {
    ByteReader reader(bytes);
    const std::uint8_t format = reader.u8();
    if (format != kFormat && format != kFormatWithHub) return std::nullopt;
    GroupUpdate update;
    const std::uint8_t flags = reader.u8();
    update.is_farewell = (flags & kIsFarewell) != 0;
    update.answers_echoes = (flags & kAnswersEchoes) != 0;
    update.has_only_suspects = (flags & kHasOnlySuspects) != 0;
    update.sender = reader.u64();
    update.serial = reader.u64();
    update.doubt_ms = reader.u64();
    if (format == kFormatWithHub) update.hub = reader.u64();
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
    if (reader.rest().empty()) return update;
    for (unsigned left = reader.u8(); left > 0; --left) update.echo_from.push_back(reader.u64());
    for (unsigned left = reader.u16(); left > 0; --left)
        if (!read_lease(reader, update.leases.emplace_back())) return std::nullopt;
    if (!read_jobs(reader, update.stopped)) return std::nullopt;
    const ByteView cut = reader.bytes(reader.u16());
    update.cut.assign(cut.begin(), cut.end());
    if (const std::uint32_t ms = reader.u32(); reader.ok()) update.granted_ago_ms = ms;
    return update;
}

}  // namespace hearsay::host
