#pragma once

#include <map>

#include "daemon/job_store/job_tables.h"

namespace hearsay::host {

// Puts off deleting the done jobs of a key, so that one write of their pages serves many of them.
//
// Keys take turns. If each key has its jobs side by side in a batch, each confirmation would
// change three pages that no other confirmation of its transaction needs. So a *run* of such jobs
// keeps its rows for a while, and the job behind them, its *head*, has its place only in memory.
// The table `done` has these jobs at once, and a database that is opened finds its runs there.
//
// Invariant: the rows of a run are the first of their line, and its head follows them in that line
// and in their batch. None of these jobs has a state, an id or a lifetime. So the tables and the
// totals are those of a database that has yet to hear of the run.
class DeferredDeletions {
public:
    static constexpr std::uint32_t kRunLengthMax = 64;
    static constexpr std::size_t kRunsMax = 16'384;  // they take about 6 MiB
    // Of all runs together. A daemon that stops deletes so many rows in about a second.
    static constexpr std::uint64_t kJobsMax = 131'072;

    struct Run {
        BatchRow batch;
        std::string key;
        std::uint32_t first = 0;  // the index of its first job
        std::uint32_t head = 0;
        std::uint64_t place = 0;  // of its head
    };
    // The jobs by which a run has grown. Only the first of them had a place.
    struct Growth {
        std::uint32_t first = 0;
        std::uint32_t count = 0;
        std::uint64_t place = 0;
    };

    // `last_place` is the store's counter of places.
    DeferredDeletions(Sqlite& database, std::uint64_t& last_place)
        : database_(database), last_place_(last_place) {}

    // The stored jobs between these indexes are done. nullopt: they have to be deleted now.
    std::optional<Growth> defer(const BatchRow& batch, std::uint32_t first, std::uint32_t last);

    // Each of these forgets the runs that it returns, and writes the places of their heads. The
    // caller has to delete their rows.
    std::vector<Run> take_of_key(std::string_view key);
    // A run is taken if it or its head lies between these indexes.
    std::vector<Run> take_within(std::uint64_t batch, std::uint32_t first, std::uint32_t last);
    std::vector<Run> take_if(const std::function<bool(const Run&)>& is_taken);

    // Whether this row is that of a done job.
    bool contains(std::uint64_t batch, std::uint64_t index) const;
    // The run whose head has the lowest place above that one; null: there is none.
    const Run* next_after(std::uint64_t place) const;
    std::size_t count_runs() const { return runs_.size(); }
    std::uint64_t count_jobs() const { return jobs_; }
    std::uint64_t count_jobs_of(std::string_view key) const;
    // Their share of StoreStatus::open_bytes.
    std::uint64_t count_bytes() const { return bytes_; }

private:
    using Position = std::pair<std::uint64_t, std::uint64_t>;  // a batch and an index
    using Runs = std::map<Position, Run>;

    bool can_pass(const Run& run, std::uint32_t next_head);
    Run take(Runs::iterator entry);

    Sqlite& database_;
    std::uint64_t& last_place_;
    Runs runs_;  // by their first jobs
    std::map<std::string_view, Runs::iterator> by_key_;
    std::map<std::uint64_t, const Run*> by_place_;
    std::uint64_t jobs_ = 0;
    std::uint64_t bytes_ = 0;
};

}  // namespace hearsay::host
