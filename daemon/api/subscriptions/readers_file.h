#pragma once

#include <string>

#include "daemon/api/subscriptions/feed.h"
#include "daemon/state/state_writer.h"

namespace hearsay::host {

// Keeps the places of named readers in the file `readers`, and answers who waits for that.
// `readers.topics` has their patterns.
class ReadersFile {
public:
    // While somebody is held up by it: room for 100,000 confirmations a second.
    static constexpr Duration kUrgentSaveInterval = std::chrono::milliseconds(10);

    // Reads the file into `feed`.
    ReadersFile(Loop& loop, Feed& feed, std::string path, const StateWriter::Warn& warn);

    // In every turn: saves if somebody waits for it, and not too often.
    void save_if_due();
    // Waits for the disk: for the end.
    void save_now();
    std::string problem() const { return writer_.problem(); }

private:
    void save();

    Feed& feed_;
    std::string path_;
    Bytes saved_patterns_;
    StateWriter writer_;
    Timer timer_;
    Instant saved_at_{};
    bool is_saving_ = false;
};

}  // namespace hearsay::host
