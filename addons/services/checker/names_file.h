#pragma once

#include <stdexcept>
#include <system_error>

#include "addons/services/view/name_lines.h"
#include "platform/daemon_watcher.h"

namespace hearsay::services {

using namespace platform;

// Writes the table that addons/services/names/table.h reads. While the daemon hangs, is away or has
// just come back, what was known last stays, and is good for kGoodFor.
class NamesFile {
public:
    static constexpr Span kGoodFor = 5min;  // an upgrade or a restart is over long before
    static constexpr Span kRenewPause = 10s;
    static constexpr Span kRetryPause = 1s;

    // Another process writes the file.
    struct InUse : std::runtime_error {
        using runtime_error::runtime_error;
    };

    // Throws InUse, or std::runtime_error when the folder can't be written.
    NamesFile(std::string path, DaemonWatcher& lookout);
    ~NamesFile();
    NamesFile(const NamesFile&) = delete;
    NamesFile& operator=(const NamesFile&) = delete;

    void advance();
    // Why the last write has failed; empty: it has not.
    const std::string& problem() const { return problem_; }

private:
    void restore();
    std::error_code write(Moment now) const;

    std::string path_;
    DaemonWatcher& lookout_;
    int lock_ = -1;
    NameLines table_;
    std::string lines_;
    std::string problem_;
    Moment renew_at_;
};

}  // namespace hearsay::services
