#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/byte_io.h"
#include "daemon/gossip/types/message_id.h"

// What the hosts of a queue group tell each other. PROTOCOL.md, 29, has the byte layout.
namespace hearsay::host {

using JobId = gossip::MessageId;
// One host until its daemon ends or it leaves the group. It is never 0.
using MemberId = std::uint64_t;

enum class JobStatus : std::uint8_t {
    waiting,
    held,
    confirmed,
    failed,
    finished,  // one of those two, in a snapshot, which is not news to count or report
};

// As the end of a job: it is in a durable queue. As the time when one is due: it has failed.
inline constexpr std::uint64_t kNever = INT64_MAX;

// Of two states of one job the greater counts, so updates can arrive in any order and twice. A job
// that is finished stays so, whatever the version.
struct JobState {
    std::uint32_t version = 0;  // rises when the job is granted and when it is handed back
    JobStatus status = JobStatus::waiting;
    MemberId holder = 0;
    std::uint32_t attempts = 0;  // including the one that is under way
    bool is_repeat = false;      // a worker may have started on it before
    std::uint64_t due_ms = 0;    // it is not handed out before this Unix time
    std::uint8_t crashes = 0;    // of workers that held it; it counts up to 2
    bool has_timed_out = false;
    bool is_retried = false;  // by an operator, so it no longer expires
    // It has failed on a host that was cut off. Others are told that it has one attempt left.
    bool is_provisional = false;
    // It was taken from this member, which seemed to have failed and gets it back if it returns.
    // Others are told only while the job waits, and databases do not keep it.
    MemberId taken_from = 0;
    bool was_parked = false;  // see is_parked()
    // Its host has failed during an attempt that may have been the last.
    bool is_orphaned = false;

    bool is_finished() const { return status >= JobStatus::confirmed; }
    // Unlike JobStatus::failed this is not final: a later version or a success replaces it.
    bool is_set_aside() const { return status == JobStatus::waiting && due_ms == kNever; }
    bool is_untaken() const { return status == JobStatus::waiting && due_ms != kNever; }
    bool is_due_at_once() const { return status == JobStatus::waiting && due_ms == 0; }
    // A worker is believed to have it, and may resume it until it is due.
    bool is_parked() const { return was_parked && is_untaken() && due_ms != 0; }
    // Both have the same version.
    JobState parked(std::uint64_t until_ms) const;
    JobState held_by(MemberId member) const;
    // For an attempt that has ended by a crash, and may never have started. Returns whether it is
    // given back. That is so twice, and then the job runs alone, which leaves no doubt.
    bool spare_attempt();
    // What other hosts are told, which differs if the state is provisional.
    JobState as_told() const;
    // The booleans and `crashes`, in one byte.
    std::uint8_t flags() const;
    void set_flags(std::uint8_t flags);
    // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 14 misreads the generated comparison.
    auto operator<=>(const JobState&) const = default;
};

void write_job_state(ByteWriter& writer, JobState state);
JobState read_job_state(ByteReader& reader);

// Where and why a job of a durable queue has last failed.
struct JobFailure {
    static constexpr std::size_t kErrorSizeMax = 200;

    crypto::NodeId host;
    std::string error;

    bool operator==(const JobFailure&) const = default;
};
using JobFailures = std::vector<std::pair<JobId, JobFailure>>;
// One line of UTF-8 within `size_max` bytes, as it is shown to people.
std::string error_line(std::string_view text, std::size_t size_max = JobFailure::kErrorSizeMax);

// Who runs a job. This never decides which of two states wins.
struct JobLease {
    crypto::NodeId host;
    std::string worker{};  // for people
    std::uint64_t since_ms = 0;
    std::uint32_t attempt = 0;
    bool is_last_attempt = false;
    std::uint32_t grace_ms = 0;  // for which the job is parked if its host fails
    // The job was parked and resumed, so databases count it as delayed until then.
    std::uint64_t delayed_until_ms = 0;
    bool is_prefetched = false;  // it may be waiting in its worker

    bool operator==(const JobLease&) const = default;
};
struct ToldLease {
    JobId id;
    JobState state;
    JobLease lease;
    std::uint32_t parked_ms = 0;  // the time that is left, which needs no common clock

    bool operator==(const ToldLease&) const = default;
};
void write_lease(ByteWriter& writer, const ToldLease& told);
// Returns false if it is damaged.
bool read_lease(ByteReader& reader, ToldLease& told);
// Precondition: it has at most 255 bytes.
void write_short_text(ByteWriter& writer, std::string_view text);

// Consecutive messages of one batch that are in the same state.
struct JobRange {
    // More than the largest batch holds.
    static constexpr std::uint32_t kIndexEnd = 1 << 19;
    // The jobs of a queue never end, so `line` travels in the place of `ends_ms`. No hash is below
    // this, so as a time it never comes.
    static constexpr std::uint64_t kLineMin = std::uint64_t{1} << 62;

    JobId first;
    std::uint32_t count = 1;
    std::uint64_t ends_ms = 0;  // when the batch expires
    JobState state{};
    std::uint64_t line = 0;  // the hash of their key, if they are open jobs of a keyed queue

    JobId at(std::uint32_t offset) const { return {first.uid, first.index + offset}; }
    bool operator==(const JobRange&) const = default;
};
using JobRanges = std::vector<JobRange>;

// Extends the last range if `more` continues it.
void append_jobs(JobRanges& ranges, const JobRange& more);
void write_jobs(ByteWriter& writer, const JobRanges& ranges);
// Returns false if they are damaged.
bool read_jobs(ByteReader& reader, JobRanges& ranges);

// A request to the coordinator for the first `wanted` of these jobs that are still waiting.
struct JobClaim {
    std::uint32_t wanted = 0;
    JobRanges candidates;
    bool operator==(const JobClaim&) const = default;
};

struct GroupUpdate {
    // The sender has adopted this view. Its updates from `base` to this one hold all it has to say.
    struct Marker {
        std::uint64_t view = 0;
        std::uint64_t base = 0;
        bool operator==(const Marker&) const = default;
    };
    // The claims in that update of that member have been decided.
    struct Answer {
        // Added to `serial`: the claims are not decided, and wait until a limit leaves room.
        static constexpr std::uint64_t kStands = std::uint64_t{1} << 63;

        MemberId member = 0;
        std::uint64_t serial = 0;
        bool operator==(const Answer&) const = default;
    };

    MemberId sender = 0;
    std::uint64_t serial = 0;    // counts the sender's updates from 1
    std::uint64_t doubt_ms = 0;  // jobs created until then may have been started by a failed host
    bool is_farewell = false;    // it leaves or stops, and has handed everything back
    std::optional<Marker> marker;
    std::vector<MemberId> asked;  // for a snapshot
    std::vector<Answer> answers;
    std::vector<JobClaim> claims;
    JobRanges jobs;
    JobFailures failures;

    // An update may end here.
    bool answers_echoes = false;
    bool has_only_suspects = false;     // each of its workers fails job after job
    std::vector<MemberId> echo_from{};  // these are to send an Answer to this update
    std::vector<ToldLease> leases{};
    JobRanges stopped{};  // they are cancelled, and their workers are to end them

    // An update may also end here.
    Bytes cut{};                                    // a gossip::Start, in a snapshot or a farewell
    std::optional<std::uint32_t> granted_ago_ms{};  // see GrantLimits::since_last_grant()

    MemberId hub = 0;  // of a star: this member is to pass `jobs` on to all others

    bool operator==(const GroupUpdate&) const = default;
};

Bytes encode_update(const GroupUpdate& update);
// Returns nullopt if it is damaged or of a later format.
std::optional<GroupUpdate> decode_update(ByteView bytes);

}  // namespace hearsay::host
