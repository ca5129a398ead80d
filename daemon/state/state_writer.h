#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "daemon/loop/background.h"
#include "daemon/state/patched_file.h"

namespace hearsay::host {

// Told why something is not on disk; empty: it is.
using OnSaved = std::function<void(const std::string& problem)>;

// Replaces and removes whole files away from the loop, and syncs each with its directory. What
// fails is written anew until it succeeds, and is a problem() for that long.
//
// Each file has a lane of its own, so none waits for another, and of the changes that come while it
// is being written only the last counts. Ordered changes share one lane instead: each reaches the
// disk only after all earlier ones. A file's changes are all ordered, or none is.
class StateWriter {
public:
    static constexpr Duration kRetryPause = std::chrono::seconds(2);

    using Warn = std::function<void(std::string_view problem)>;  // once for each new one

    struct Change {
        std::string path;
        std::optional<Bytes> content;  // none: the file is removed
        bool is_ordered = false;
        std::shared_ptr<PatchedFile> patched{};  // if set, it frames and writes the content
    };
    // On this thread. Returns why it failed, or nothing.
    static std::string apply(const Change& change);

    StateWriter(Loop& loop, Warn warn);
    ~StateWriter();
    StateWriter(const StateWriter&) = delete;
    StateWriter& operator=(const StateWriter&) = delete;

    void add(Change change);
    // When all changes so far to that file, or all ordered ones, are on disk or have failed. At
    // once if there are none.
    void when_written(const std::string& path, OnSaved on_saved);
    void when_ordered_written(OnSaved on_saved) { when_written("", std::move(on_saved)); }
    // Waits for the disk: only for a daemon that has no neighbours.
    void flush();
    std::string problem() const;

private:
    struct Batch;
    struct Lane {
        std::vector<Change> queued;
        std::vector<OnSaved> waiting;  // for those
        Instant due{};
        std::shared_ptr<Batch> batch;  // a thread may hold it longer
        std::string problem;
    };

    void begin_due();
    void begin_batch(Lane& lane);
    void finish_batch(Lane& lane);

    Warn warn_;
    std::map<std::string, Lane> lanes_;  // by path; the empty one is that of ordered changes
    Timer timer_;
    Background background_;
};

}  // namespace hearsay::host
