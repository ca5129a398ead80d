#include "addons/services/checker/names_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "addons/services/names/table.h"
#include "addons/services/view/offers.h"
#include "config/text/endpoint.h"
#include "config/text/hint.h"
#include "os/atomic_file.h"
#include "os/service_log.h"

namespace hearsay::services {
namespace {

std::string lines_for(const NetworkState& picture) {
    std::string lines;
    for (const Offer& offer : offers_in(picture)) {
        if (!offer.why_not.empty()) continue;
        for (const Endpoint& at : offer.addresses)
            lines += offer.service + " " + offer.host.short_key + " " + config::address_text(at) +
                     " " + std::to_string(at.port) + "\n";
    }
    return lines;
}

}  // namespace

NamesFile::NamesFile(std::string path, DaemonWatcher& lookout)
    : path_(std::move(path)), lookout_(lookout) {
    if (const std::size_t slash = path_.rfind('/'); slash != path_.npos)
        mkdir(path_.substr(0, slash).c_str(), 0755);
    lock_ = open((path_ + ".lock").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (lock_ < 0)
        throw std::runtime_error("cannot write " + path_ + ": " + std::strerror(errno) +
                                 "; run it as root or with --user, or give another --names");
    if (flock(lock_, LOCK_EX | LOCK_NB) == 0) return;
    close(lock_);
    throw std::runtime_error("it runs already: `" + config::hint::status("hearsay-services") + "`");
}

NamesFile::~NamesFile() { close(lock_); }

void NamesFile::advance() {
    if (!lookout_.is_answering() || lookout_.is_young()) return;
    const Moment now = moment_now();
    if (lookout_.take_changed()) {
        std::string lines = lines_for(lookout_.state());
        if (lines != lines_) renew_at_ = now;
        lines_ = std::move(lines);
    }
    if (now < renew_at_) return;
    renew_at_ = now + kRenewPause;
    if (const std::error_code error = write(now))
        os::log_warning("cannot write " + path_ + ": " + error.message());
}

std::error_code NamesFile::write(Moment now) const {
    const std::string text = HEARSAY_NAMES_HEAD +
                             std::to_string((now + kGoodFor).time_since_epoch() / 1s) + "\n" +
                             lines_;
    return os::replace_file(path_, text, 0644, os::Durability::lazy);
}

}  // namespace hearsay::services
