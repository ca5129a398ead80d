#pragma once

#include "daemon/job_store/sqlite.h"
#include "daemon/messaging/queues/job_store.h"

namespace hearsay::host {

// The table `lines` of a keyed queue (docs/decisions/keys.md). A line is the open jobs of one key,
// ordered by their stamps. Searching for a free key while reading would scan the backlog of a busy
// one. So only the first job of a line gets a place, and reading stays as it is.
//
// Invariant: a due job of a line has a place above 0 if it is the first, and else kFollowerPlace.
// The store gives kFollowerPlace to a due job that may not be the first, and then calls reorder().
// A database without the table runs no statement here, once it is open.
class JobLines {
public:
    // It counts as waiting, and no reader finds it.
    static constexpr std::uint64_t kFollowerPlace = 0;

    // `last_place` is the store's counter of places.
    JobLines(Sqlite& database, std::uint64_t& last_place)
        : database_(database), last_place_(last_place) {}

    void open();
    // Makes the table, which raises the version of the database to 2.
    void create();
    bool exist() const { return exist_; }
    // No open job has a higher stamp.
    std::uint64_t highest_stamp() const { return highest_stamp_; }
    // No job with a higher place has another of its key behind it.
    std::uint64_t last_leader_place() const { return last_leader_place_; }
    // The job that has got the last place may have another behind it.
    void note_leader() { last_leader_place_ = last_place_; }

    // Whether a new job of this key would be the first of its line, whatever its stamp.
    bool is_empty(std::string_view key);
    // The job has just been inserted. `stream` orders jobs with equal stamps.
    // `is_first`: its line was empty, and it has got a place if it is due.
    void add(std::uint64_t batch, std::uint64_t stream, const StoredJob& job, bool is_first);
    // Null if the job has no key.
    std::optional<JobLine> find(std::uint64_t batch, std::uint64_t index);
    // The job has got this state. `has_lifetime`: its publisher has given it one.
    void follow_state(std::uint64_t batch, std::uint64_t index, const JobLine& line,
                      const JobState& state, bool has_lifetime);
    // These jobs have just been deleted.
    void erase(std::uint64_t batch, std::uint32_t first, std::uint32_t last);
    void renumber(std::uint64_t batch, std::uint64_t new_number);
    // Restores the invariant after one job of the line has changed, or several have left it.
    void reorder(std::string_view key);

    std::optional<BlockedLines> find_blocked();
    // Returns so many of the longest lines and of the blocked ones, in any order.
    std::vector<LineLength> find_longest(std::uint64_t longest, std::uint64_t blocked);

private:
    bool is_blocked(std::string_view key);

    Sqlite& database_;
    std::uint64_t& last_place_;
    bool exist_ = false;
    std::uint64_t highest_stamp_ = 0;
    std::uint64_t last_leader_place_ = 0;
    std::uint64_t blocked_count_ = 0;  // of lines
};

}  // namespace hearsay::host
