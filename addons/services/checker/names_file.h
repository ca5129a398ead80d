#pragma once

#include <system_error>

#include "platform/daemon_watcher.h"

namespace hearsay::services {

using namespace platform;

// Writes the table that addons/services/names/table.h reads. While the daemon hangs, is away or has
// just come back, what was known last stays, and is good for kGoodFor.
class NamesFile {
public:
    static constexpr Span kGoodFor = 5min;  // an upgrade or a restart is over long before
    static constexpr Span kRenewPause = 10s;

    // Throws std::runtime_error when the folder can't be written, or another program does that.
    NamesFile(std::string path, DaemonWatcher& lookout);
    ~NamesFile();
    NamesFile(const NamesFile&) = delete;
    NamesFile& operator=(const NamesFile&) = delete;

    void advance();

private:
    std::error_code write(Moment now) const;

    std::string path_;
    DaemonWatcher& lookout_;
    int lock_ = -1;
    std::string lines_;
    Moment renew_at_;
};

}  // namespace hearsay::services
