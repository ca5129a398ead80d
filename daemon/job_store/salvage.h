#pragma once

#include <map>

#include "daemon/job_store/job_scanner.h"
#include "daemon/job_store/store_mark.h"

namespace hearsay::host {

// The damaged databases of one queue, NAME.db.damaged with an optional number. Their readable jobs
// go into the new database, a page with each transaction, so that other work goes on meanwhile.
// After a failure or a restart that begins again, which is harmless. Methods throw SqliteError.
class Salvage {
public:
    // `path` is that of the queue's database.
    explicit Salvage(std::string path) : path_(std::move(path)) {}

    // Precondition: the database is closed.
    void set_aside(const StoreMark& mark);
    // To be called before each transaction: an operator may have removed a file.
    void look(const QueueFile& file);
    bool has_work() const;

    // These are called before a transaction, in it, and once it is on disk.
    void read(const QueueFile& file, bool skips_unreadable);
    void store(JobStore& store);
    void confirm();
    // That transaction has failed.
    void interrupt() { run_.reset(); }

    // What was saved and lost, for people; empty: no file is set aside.
    std::string notice() const;

private:
    struct Run {
        Run(const std::string& file, JobScanner::Options options)
            : path(file), source(file, std::move(options)), finished(source.read_finished()) {}

        std::string path;
        JobScanner source;
        JobChanges finished;
        std::vector<JobBatch> unstored;
        std::uint64_t saved = 0;
        std::uint64_t unreadable = 0;
    };

    std::string path_;
    // By path. A file that was set aside without a mark is left to the operator.
    std::map<std::string, std::optional<StoreMark>> files_;
    bool has_listed_ = false;
    std::optional<Run> run_;
};

}  // namespace hearsay::host
