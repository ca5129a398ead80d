#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "daemon/loop/background.h"

namespace hearsay::host {

// Told why something is not on disk; empty: it is.
using OnSaved = std::function<void(const std::string& problem)>;

// Replaces and removes whole files away from the loop, and syncs each with its directory. What
// fails is written anew until it succeeds, and is a problem() for that long.
//
// Changes that come while the disk is busy are written together, and of those to one file only the
// last. Ordered changes are the exception: each reaches the disk only after all earlier ones.
class StateWriter {
public:
    static constexpr Duration kRetryPause = std::chrono::seconds(2);

    using Warn = std::function<void(std::string_view problem)>;  // once for each new one

    struct Change {
        std::string path;
        std::optional<Bytes> content;  // none: the file is removed
        bool is_ordered = false;
    };
    // On this thread. Returns why it failed, or nothing.
    static std::string apply(const Change& change);

    StateWriter(Loop& loop, Warn warn);
    ~StateWriter();
    StateWriter(const StateWriter&) = delete;
    StateWriter& operator=(const StateWriter&) = delete;

    void add(Change change);
    // Drops what has yet to be written to that file.
    void cancel(const std::string& path);
    // When all changes to that file so far, and with `and_ordered` all ordered ones, are on disk or
    // have failed. At once if there are none.
    void when_written(const std::string& path, bool and_ordered, OnSaved on_saved);
    bool is_writing() const { return batch_ != nullptr; }
    bool has_ordered() const { return std::ranges::any_of(queued_, &Change::is_ordered); }
    // Waits for the disk: only for a daemon that has no neighbours.
    void flush();
    std::string problem() const;

private:
    struct Waiter {
        std::string path;
        bool and_ordered;
        OnSaved on_saved;

        bool awaits(const Change& change) const {
            return change.path == path || (and_ordered && change.is_ordered);
        }
    };
    struct Batch;

    void begin_batch();
    void write_aside();
    void finish_batch();

    Warn warn_;
    std::vector<Change> queued_;
    std::vector<Waiter> waiting_;                  // for the next batch
    std::shared_ptr<Batch> batch_;                 // a thread may hold it longer
    bool has_news_ = false;                        // something is queued that has not failed before
    std::map<std::string, std::string> problems_;  // by path
    Timer timer_;
    Background background_;
};

}  // namespace hearsay::host
