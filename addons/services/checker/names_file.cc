#include "addons/services/checker/names_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <sstream>

#include "addons/services/names/table.h"
#include "config/text/hint.h"
#include "os/atomic_file.h"
#include "os/service_log.h"

namespace hearsay::services {

NamesFile::NamesFile(std::string path, DaemonWatcher& lookout)
    : path_(std::move(path)), lookout_(lookout) {
    if (const std::size_t slash = path_.rfind('/'); slash != path_.npos)
        mkdir(path_.substr(0, slash).c_str(), 0755);
    lock_ = open((path_ + ".lock").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (lock_ < 0)
        throw std::runtime_error("cannot write " + path_ + ": " + std::strerror(errno) +
                                 "; run it as root or with --user, or give another --names");
    if (flock(lock_, LOCK_EX | LOCK_NB) == 0) {
        restore();
        return;
    }
    close(lock_);
    throw InUse("it is already running: `" + config::hint::status("hearsay-services") + "`");
}

NamesFile::~NamesFile() { close(lock_); }

void NamesFile::restore() {
    std::ifstream file(path_);
    std::string head;
    std::int64_t good_until = 0;
    if (!(file >> head >> good_until) || head + " " != HEARSAY_NAMES_HEAD ||
        good_until < moment_now().time_since_epoch() / 1s)
        return;
    std::ostringstream lines;
    lines << file.rdbuf();
    table_.restore(lines.str());
}

void NamesFile::advance() {
    const Moment now = moment_now();
    if (!lookout_.is_answering()) return;
    // A first file would deny names that are about to be known. Local ones cannot wait for long.
    if (lookout_.has_just_arrived() && !lookout_.state().is_complete()) return;
    if (lookout_.take_changed() || table_.has_grace()) {
        std::string lines = table_.update(lookout_.state(), now);
        if (lines != lines_) renew_at_ = now;
        lines_ = std::move(lines);
    }
    if (now < renew_at_) return;
    const std::error_code error = write(now);
    renew_at_ = now + (error ? kRetryPause : kRenewPause);
    if (error)
        os::log_new_warning(problem_, "cannot write " + path_ + ": " + error.message());
    else
        problem_.clear();
}

std::error_code NamesFile::write(Moment now) const {
    const std::string text = HEARSAY_NAMES_HEAD +
                             std::to_string((now + kGoodFor).time_since_epoch() / 1s) + "\n" +
                             lines_;
    return os::replace_file(path_, text, 0644, os::Durability::lazy);
}

}  // namespace hearsay::services
