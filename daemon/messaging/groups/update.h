#pragma once

#include <optional>
#include <vector>

#include "base/byte_io.h"
#include "daemon/gossip/told/message_id.h"

// What the hosts of a queue group tell each other. docs/decisions/0075 has the layout in bytes.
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

// Of two states of one job the greater counts, so updates can arrive in any order and twice. A job
// that is finished stays so, whatever the version.
struct JobState {
    std::uint32_t version = 0;  // rises when the job is granted and when it is handed back
    JobStatus status = JobStatus::waiting;
    MemberId holder = 0;
    std::uint32_t attempts = 0;  // including the one that is under way
    bool is_repeat = false;      // a worker may have started on it before
    std::uint64_t due_ms = 0;    // it is not handed out before this Unix time

    bool is_finished() const { return status >= JobStatus::confirmed; }
    // NOLINTNEXTLINE(modernize-use-nullptr): clang-tidy 14 misreads the generated comparison.
    auto operator<=>(const JobState&) const = default;
};

// Consecutive messages of one batch that are in the same state.
struct JobRange {
    // More than the largest batch holds.
    static constexpr std::uint32_t kIndexEnd = 1 << 19;

    JobId first;
    std::uint32_t count = 1;
    std::uint64_t ends_ms = 0;  // when the batch expires
    JobState state{};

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

    bool operator==(const GroupUpdate&) const = default;
};

Bytes encode_update(const GroupUpdate& update);
// Returns nullopt if it is damaged or of a later format.
std::optional<GroupUpdate> decode_update(ByteView bytes);

}  // namespace hearsay::host
