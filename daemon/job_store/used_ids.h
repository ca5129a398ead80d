#pragma once

#include "daemon/job_store/job_tables.h"

namespace hearsay::host {

// Whether jobs with one id that were published at these times are duplicates. So all hosts decide
// alike, whenever they hear of the jobs and whatever their clocks say.
bool are_twins(std::uint64_t one_ms, std::uint64_t other_ms);

// The table `keys`: the StoredJob::key of each job that is done, with the time of its publishing.
//
// A busy queue has millions. Holders hand out no job while they compare their changes, so only the
// `recent_max` newest ids are among those, and the older ones follow a few at a time.
class UsedIds {
public:
    // Looking so many up takes about 10 ms, by which they delay the other changes in their page.
    static constexpr std::uint64_t kOlderPerPage = 512;

    // `revision` and `floor_ms` are the store's totals. No id up to `floor_ms` is taken from other
    // hosts.
    UsedIds(Sqlite& database, JobTables& tables, std::uint64_t recent_max, std::uint64_t& revision,
            std::uint64_t& floor_ms)
        : database_(database),
          tables_(tables),
          recent_max_(recent_max),
          revision_(revision),
          floor_ms_(floor_ms) {}

    void open();
    void clear();
    std::optional<std::uint64_t> used_at(const crypto::Uid& key);
    // False: the id was known with that time or a later one.
    bool add(const JobChanges::UsedKey& used);
    // Whether an id in another host's page may be worth add().
    bool may_lack(const JobChanges::UsedKey& used, const JobChanges& page);
    // Appends the ids with a revision above `after` and up to `until`.
    void read(std::uint64_t after, std::uint64_t until, JobChanges& page);
    // The ids above this revision are the recent ones.
    std::uint64_t recent_after() const { return recent_after_; }
    // Appends the newest few ids up to that revision. Returns where to go on; 0: there are no more.
    std::uint64_t read_older(std::uint64_t until, JobChanges& page);
    // Forgets up to `step` of the older ids: those that have expired, and those beyond `count_max`.
    // Returns whether it is through.
    bool forget_oldest(std::uint64_t count_max, std::uint64_t now_ms, std::uint64_t step);

private:
    void find_recent();
    // False also if that is not known cheaply.
    bool was_in_table(const JobChanges::UsedKey& used, const JobChanges& page);

    Sqlite& database_;
    JobTables& tables_;
    std::uint64_t recent_max_;
    std::uint64_t& revision_;
    std::uint64_t& floor_ms_;
    std::uint64_t count_ = 0;
    std::uint64_t recent_after_ = 0;
    std::optional<std::vector<std::uint64_t>> hashes_;  // of the recent ids, sorted; about 1 MiB
    std::uint64_t unhashed_ = 0;                        // ids that were added since
};

}  // namespace hearsay::host
