#include "addons/files/store/work_folder.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <filesystem>

#include "addons/files/local/line.h"
#include "addons/files/store/landed.h"
#include "addons/files/store/read_access.h"
#include "config/text/escape.h"
#include "config/text/hint.h"
#include "os/atomic_file.h"
#include "os/clock.h"

namespace hearsay::files {
namespace {

// Also if it is there: a crash may have come between the two steps.
void make_folder(const std::string& path, mode_t mode = 0700) {
    if (mkdir(path.c_str(), mode) != 0 && errno != EEXIST) fail("cannot create " + path);
    if (const auto error = os::sync_folder_of(path)) fail("cannot write " + path, error.value());
}

// A lower bound, if parts of it cannot be read.
std::uint64_t bytes_below(const std::string& top) {
    namespace fs = std::filesystem;
    std::uint64_t sum = 0;
    const auto add = [&](const fs::path& path) {
        struct stat status {};
        if (lstat(path.c_str(), &status) == 0)
            sum += static_cast<std::uint64_t>(status.st_blocks) * 512;
    };
    add(top);
    std::error_code error;
    fs::recursive_directory_iterator at(top, fs::directory_options::skip_permission_denied, error);
    for (; !error && at != fs::end(at); at.increment(error)) add(at->path());
    return sum;
}

}  // namespace

WorkFolder::WorkFolder(const std::string& folder)
    : path_(folder + "/" + kWorkFolder), serial_(os::unix_ms() * 1000) {
    try {
        // Its parent need not be readable, so it is not synced.
        if (mkdir(folder.c_str(), 0755) != 0 && errno != EEXIST) fail("cannot create " + folder);
        make_folder(path_, 0750);
    } catch (const Trouble& trouble) {
        throw Trouble(trouble.what() +
                      ("; try: " + config::hint::make_folder(folder, "_hearsay-files")));
    }
    require_writable(path_, path_);
    lock_ = open_file(path_, O_RDONLY);
    if (flock(lock_.get(), LOCK_EX | LOCK_NB) != 0) {
        if (errno != EWOULDBLOCK) fail("cannot lock " + path_);
        throw Trouble("another hearsay-files uses " + folder);
    }
    for (const char* const name : {"/trash", "/shares"}) {
        make_folder(path_ + name);
        require_writable(path_ + name, path_);
    }
    find_shares();
}

bool WorkFolder::is_replaced() const {
    struct stat opened {};
    struct stat named {};
    if (stat(path_.c_str(), &named) != 0) return errno == ENOENT;
    return fstat(lock_.get(), &opened) == 0 &&
           (opened.st_dev != named.st_dev || opened.st_ino != named.st_ino);
}

void WorkFolder::create(const Places& places) try {
    make_folder(places.work);
    if (places.is_private) require_private(places.work);
} catch (const Trouble&) {
    rmdir(places.work.c_str());  // if it stays, the next start takes it for a draft
    throw;
}

void WorkFolder::move_to_trash(const std::string& path) {
    if (!is_there(path)) return;
    std::error_code error;
    std::filesystem::rename(path, path_ + "/trash/" + new_number(), error);
    // A full disk has no room for a name.
    if (error.value() == ENOSPC || error.value() == EDQUOT)
        std::filesystem::remove_all(path, error);
    if (error) fail("cannot remove " + path, error.value());
    const std::lock_guard lock(mutex_);
    empty_at_ = {};
}

void WorkFolder::discard(const std::string& path) try {
    move_to_trash(path);
} catch (const Trouble&) {
    const std::lock_guard lock(mutex_);
    unmoved_.push_back(path);
    empty_at_ = {};
}

bool WorkFolder::is_emptying_due() const {
    const std::lock_guard lock(mutex_);
    return Clock::now() >= empty_at_;
}

void WorkFolder::empty_trash() {
    std::unique_lock lock(mutex_);
    empty_at_ = Clock::time_point::max();
    std::vector<std::string> paths = std::exchange(unmoved_, {});
    lock.unlock();

    Leftover left;
    const auto note = [&](const std::string& path, const std::error_code& error) {
        left.bytes += bytes_below(path);
        left.problem = "cannot delete " + path + ": " + error.message() +
                       "; try: " + config::hint::sudo() + "rm -r " + config::shell_word(path);
    };
    const auto remove = [&](const std::string& path) {
        std::error_code error;
        std::filesystem::remove_all(path, error);
        if (error) note(path, error);
        return !error;
    };
    std::erase_if(paths, remove);
    std::error_code error;
    std::filesystem::directory_iterator at(path_ + "/trash", error);
    for (; !error && at != std::filesystem::end(at); at.increment(error)) remove(at->path());
    if (error) left.problem = "cannot read " + path_ + "/trash: " + error.message();

    lock.lock();
    unmoved_.insert(unmoved_.end(), paths.begin(), paths.end());
    if (!left.problem.empty()) empty_at_ = std::min(empty_at_, Clock::now() + kRetryAfter);
    leftover_ = std::move(left);
}

WorkFolder::Leftover WorkFolder::leftover() const {
    const std::lock_guard lock(mutex_);
    return leftover_;
}

// The clock may have been set back since their numbers were made.
void WorkFolder::find_shares() try {
    const auto stay_above = [&](const std::filesystem::path& path) {
        serial_ =
            std::max<std::uint64_t>(serial_, std::strtoull(path.filename().c_str(), nullptr, 10));
    };
    for (const auto& each : std::filesystem::directory_iterator(path_ + "/shares")) {
        found_.push_back(each.path());
        stay_above(each.path());
    }
    for (const auto& each : std::filesystem::directory_iterator(path_ + "/trash"))
        stay_above(each.path());
} catch (const std::filesystem::filesystem_error& error) {
    fail("cannot read " + path_, error.code().value());
}

}  // namespace hearsay::files
