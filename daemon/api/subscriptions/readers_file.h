#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/result.h"
#include "daemon/loop/background.h"
#include "daemon/state/state_file.h"

namespace hearsay::host {

// What NamedReaders keeps on disk. It is written away from the loop: a disk that is busy would hold
// up everything. It is not synced: a crash of this process loses nothing of it, one of the host the
// last seconds.
class ReadersFile {
public:
    ReadersFile(Loop& loop, std::string path);

    const std::string& path() const;
    Result<Bytes, StateFileError> read() const;
    // `on_done` is told why not, "" is well. One at a time.
    void write(Bytes content, std::function<void(const std::string& problem)> on_done);
    bool is_writing() const { return is_writing_; }
    // Returns when it is written: for the end.
    std::string write_now(const Bytes& content);

private:
    struct Shared;

    std::shared_ptr<Shared> shared_;
    Background background_;
    bool is_writing_ = false;
};

}  // namespace hearsay::host
