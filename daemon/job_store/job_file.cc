#include "daemon/job_store/job_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <filesystem>
#include <mutex>

#include "daemon/job_store/sqlite_repair.h"
#include "os/atomic_file.h"

namespace hearsay::host {
namespace {

// A folder counts only once it is synced, so no thread may find one that another is still making.
void make_folders_of(const std::string& database) {
    static std::mutex mutex;
    const std::lock_guard lock(mutex);
    const std::filesystem::path folder = std::filesystem::path(database).parent_path();
    insist_on(os::make_folder(folder.parent_path(), 0700));
    insist_on(os::make_folder(folder, 0700));
}

}  // namespace

// Release 0.6.0 may open the file next, and would run each job that still has a row.
JobFile::~JobFile() {
    try {
        if (store_ && store_->delete_deferred()) update_mark();
    } catch (const SqliteError&) {
        store_->freeze(true);
    }
}

QueueDisk::Outcome JobFile::run(const QueueFile& file, const QueueDisk::Work& work) {
    QueueDisk::Outcome outcome;
    bool is_in_salvage = false;  // so a failure says nothing about the database
    try {
        salvage_.look(file);
        if (!store_) open_existing(file);
        if (store_) follow_deletion(file);
        if (!store_ && (file.may_create || salvage_.has_work())) create(file);
        if (store_) {
            is_in_salvage = true;
            salvage_.read(file, read_failures_ >= kReadFailuresMax);
            is_in_salvage = false;
            store_->transact(file.created, [&](JobStore& opened) {
                salvage_.store(opened);
                work(opened);
            });
            update_mark();
            salvage_.confirm();
            outcome.is_saved = true;
        }
    } catch (const SqliteError& error) {
        salvage_.interrupt();
        if (error.cause == SqliteError::Cause::unreadable) count_read_failure();
        outcome.problem =
            (is_in_salvage ? "cannot salvage " : "cannot use ") + path_ + ": " + error.what();
        outcome.is_reset = !is_in_salvage && handle_failure(file, error.cause);
    }
    outcome.notice = salvage_.notice();
    outcome.is_salvaging = salvage_.has_work();
    return outcome;
}

void JobFile::open_existing(const QueueFile& file) {
    const std::optional<StoreMark> mark = StoreMark::read(path_);
    mark_ = mark && mark->created > file.deleted ? *mark : StoreMark{};
    if (!is_there(path_)) {
        if (mark_.progress.jobs == 0) return;
        // An empty file stands for it, so that the loss is reported like any other.
        insist_on(os::replace_file(path_, "", 0600, os::Durability::synced));
    }
    const bool is_being_created = mark && mark->progress.revision == 0;
    if (std::error_code ignored;
        std::filesystem::file_size(path_, ignored) == 0 && !is_being_created)
        throw SqliteError("it is empty or missing", SqliteError::Cause::damaged);
    if (repair_log(path_, 2)) throw SqliteError("its log is damaged", SqliteError::Cause::damaged);
    open_store();
}

void JobFile::create(const QueueFile& file) {
    make_folders_of(path_);
    insist_on(os::remove_file(path_ + kLogSuffix));
    mark_ = {file.created};
    mark_.save(path_);
    insist_on(os::replace_file(path_, "", 0600, os::Durability::synced));
    open_store();
}

void JobFile::open_store() {
    store_ = std::make_unique<SqliteJobStore>(
        path_, SqliteJobStore::Options{free_bytes_, mark_.progress, is_suspect_});
    store_->freeze(is_frozen_);
    is_suspect_ = false;
    mark_file_ = os::FileDescriptor(
        open((path_ + StoreMark::kSuffix).c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
}

void JobFile::follow_deletion(const QueueFile& file) {
    if (store_->created() > file.deleted || store_->carry_over(file)) return;
    store_.reset();
    for (const char* const suffix : {StoreMark::kSuffix, "", kLogSuffix})
        insist_on(os::remove_file(path_ + suffix));
}

// A mark that cannot be written stays behind, which is allowed.
void JobFile::update_mark() {
    const StoreMark mark{store_->created(), store_->progress()};
    if (mark == mark_) return;
    const Bytes bytes = mark.encode();
    if (pwrite(mark_file_.get(), bytes.data(), bytes.size(), 0) > 0) mark_ = mark;
}

void JobFile::count_read_failure() {
    const auto now = std::chrono::steady_clock::now();
    if (now - std::exchange(read_failed_at_, now) > std::chrono::minutes(1)) read_failures_ = 0;
    ++read_failures_;
}

// Closing moves the log into the file. That frees room on a full disk, and otherwise risks both.
bool JobFile::handle_failure(const QueueFile& file, SqliteError::Cause cause) try {
    using enum SqliteError::Cause;
    if (store_ && cause != other) store_->freeze(true);
    store_.reset();
    is_suspect_ |= cause == statement;
    if (cause == unreadable && read_failures_ >= kReadFailuresMax) {
        // This throws while even its first page cannot be read, which is no matter of one sector.
        const Sqlite probe(path_);
    } else if (cause != damaged && cause != rolled_back) {
        return false;
    }
    if (cause == rolled_back) repair_log(path_, 1);
    salvage_.set_aside({mark_.created == 0 ? file.created : mark_.created, mark_.progress});
    return true;
} catch (const SqliteError&) {
    return access(path_.c_str(), F_OK) != 0;
}

void JobFile::freeze(bool is_on) {
    is_frozen_ = is_on;
    if (!store_) return;
    store_->empty_log();
    store_->freeze(is_on);
}

}  // namespace hearsay::host
