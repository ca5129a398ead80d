#pragma once

#include <memory>

#include "daemon/job_store/salvage.h"
#include "daemon/job_store/sqlite_job_store.h"
#include "os/file_descriptor.h"

namespace hearsay::host {

// One queue's database on disk, and what follows from its failures. After any failure it is opened
// and checked again. Only proof of damage sets it aside. Every call waits for the disk.
class JobFile {
public:
    // Reads are tried once a second. If so many fail with no quiet minute between them, a sector is
    // taken to be bad, and the rest of the file is salvaged.
    static constexpr unsigned kReadFailuresMax = 300;

    JobFile(const std::string& path, std::function<std::uint64_t()> free_bytes)
        : path_(path), free_bytes_(std::move(free_bytes)), salvage_(path) {}
    ~JobFile();
    JobFile(const JobFile&) = delete;
    JobFile& operator=(const JobFile&) = delete;

    QueueDisk::Outcome run(const QueueFile& file, const QueueDisk::Work& work);
    // See Sqlite::freeze().
    void freeze(bool is_on);
    // Null: it is not open.
    SqliteJobStore* store() const { return store_.get(); }

private:
    void open_existing(const QueueFile& file);
    void create(const QueueFile& file);
    void open_store();
    void follow_deletion(const QueueFile& file);
    void update_mark();
    // Returns whether the database has been set aside.
    bool handle_failure(const QueueFile& file, SqliteError::Cause cause);
    void count_read_failure();

    std::string path_;
    std::function<std::uint64_t()> free_bytes_;
    Salvage salvage_;
    std::unique_ptr<SqliteJobStore> store_;
    StoreMark mark_;
    os::FileDescriptor mark_file_;
    bool is_frozen_ = false;
    bool is_suspect_ = false;  // it is checked at the next opening, however large it is
    unsigned read_failures_ = 0;
    std::chrono::steady_clock::time_point read_failed_at_;
};

}  // namespace hearsay::host
