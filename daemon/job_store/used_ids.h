#pragma once

#include "daemon/job_store/job_tables.h"

namespace hearsay::host {

// Whether jobs with one id that were published at these times are duplicates. So all hosts decide
// alike, whenever they hear of the jobs and whatever their clocks say.
bool are_twins(std::uint64_t one_ms, std::uint64_t other_ms);

// The table `keys`: the StoredJob::key of each job that is done, with the time of its publishing.
class UsedIds {
public:
    // The numbers are the store's totals. No id up to `floor_ms` is taken from other hosts.
    UsedIds(Sqlite& database, JobTables& tables, std::uint64_t& revision, std::uint64_t& floor_ms)
        : database_(database), tables_(tables), revision_(revision), floor_ms_(floor_ms) {}

    void clear();
    std::optional<std::uint64_t> used_at(const crypto::Uid& key);
    // False: the id was known with that time or a later one.
    bool add(const JobChanges::UsedKey& used);
    // Whether an id in another host's page may be worth add().
    bool may_lack(const JobChanges::UsedKey& used, const JobChanges& page);
    // Appends the ids with a revision above `after` and up to `until`.
    void read(std::uint64_t after, std::uint64_t until, JobChanges& page);
    void forget_oldest(std::uint64_t kept);

private:
    // False also if that is not known cheaply.
    bool was_in_table(const JobChanges::UsedKey& used, const JobChanges& page);

    Sqlite& database_;
    JobTables& tables_;
    std::uint64_t& revision_;
    std::uint64_t& floor_ms_;
    std::optional<std::vector<std::uint64_t>> hashes_;  // sorted; about 1 MiB at most
};

}  // namespace hearsay::host
