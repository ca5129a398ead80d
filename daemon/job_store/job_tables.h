#pragma once

#include <set>

#include "daemon/job_store/sqlite.h"
#include "daemon/messaging/queues/job_store.h"

// The tables of a queue's database, and how damage in them is found (docs/decisions/queues.md).
//
// SQLite does not notice damage within a value. So a body has a checksum, and each row that can end
// a job, here or on another host, has a second copy in an index. SQLite maintains those copies with
// every write, which it would not do for a checksum.
namespace hearsay::host {

// The database of a keyed queue has this version, and any other has 1: see JobLines.
inline constexpr std::uint64_t kJobSchemaVersion = 2;

struct BatchRow {
    std::uint64_t number = 0;
    BatchHead head;
    crypto::Uid uid;
    std::uint64_t size = 0;
    std::uint64_t created_ms = 0;

    // Its size, shared evenly among its messages.
    std::uint64_t bytes_per_job() const {
        return head.count == 0 ? 0 : (size - 1) / head.count + 1;
    }
};

// How far a database has got. The first two never fall.
struct StoreProgress {
    std::uint64_t revision = 0;
    std::uint64_t last_batch = 0;
    std::uint64_t jobs = 0;

    bool is_behind(const StoreProgress& other) const {
        return revision < other.revision || last_batch < other.last_batch;
    }
    bool operator==(const StoreProgress&) const = default;
};

// Each reads its columns from that one on.
BatchRow batch_row_in(const SqliteRows& row, int column);
JobState state_in(const SqliteRows& row, int column);  // version, attempts, flags and due
JobFailure failure_in(const SqliteRows& row, int column);
JobChanges::Done done_in(const SqliteRows& row);
// The range that says that these jobs of a batch are done. With the batch's first job go the
// batches before it that have none, and with its last the unused indexes.
JobChanges::Done done_range_of(const BatchHead& head, std::uint32_t first, std::uint32_t last,
                               std::uint64_t at_ms);
std::uint64_t checksum_of(ByteView bytes);

// A check that fails throws SqliteError. Rows of a database without copies always pass.
class JobTables {
public:
    explicit JobTables(Sqlite& database) : database_(database) {}

    // False: the database has no tables yet.
    bool exist();
    void create();
    // Whether they are defined as create() does it.
    void check_definitions();
    // Compares all indexes with their tables, which takes about a second for 200,000 rows.
    void check_indexes();

    // To be called once before rows are checked. A stored database may have no copies.
    bool find_copies();
    bool has_copies() const { return has_copies_; }
    // Does nothing unless they fit into `free_bytes`.
    void add_copies(std::uint64_t free_bytes);

    void check(const BatchRow& batch);
    void check(const JobChanges::Done& done, std::uint64_t revision);
    void check(const JobChanges::UsedKey& used, std::uint64_t revision);
    void check(std::uint64_t batch, std::uint64_t index, const JobState& state);

    // These check what they read.
    BatchRow batch_in(const SqliteRows& row, int column = 0);
    JobState state_of(std::uint64_t batch, std::uint64_t index, const SqliteRows& row, int column);
    JobChanges::Done range_in(const SqliteRows& row);
    void check_uid(std::uint64_t batch);
    void check_expiry(std::uint64_t batch, std::uint64_t index, std::uint64_t expires_ms);
    void check_key(const BatchRow& batch, std::uint32_t index, const crypto::Uid& key);
    void check_topic(std::uint64_t batch, std::uint64_t index, std::string_view topic);

    std::optional<BatchRow> first_batch_in(SqliteRows rows);
    std::optional<BatchRow> find(const crypto::Uid& uid);
    std::optional<BatchRow> find(const BatchHead& head);
    Bytes body_of(std::uint64_t batch);

    struct BatchPart {
        BatchRow batch;
        std::uint32_t first = 0;
        std::uint32_t last = 0;
    };
    // The jobs that are done and still have their rows: see DeferredDeletions.
    std::vector<BatchPart> find_undeleted();

private:
    template <typename... Values>
    void require_row(const char* sql, const Values&... values) {
        if (has_copies_ && !database_.number(sql, values...))
            throw SqliteError::damage("a row differs from its copy");
    }

    Sqlite& database_;
    bool has_copies_ = false;
    std::set<std::string, std::less<>> checked_topics_;
};

}  // namespace hearsay::host
