#pragma once

#include <functional>
#include <string>

#include "daemon/api/runs/recorder.h"
#include "daemon/state/kept_file.h"

namespace hearsay::host {

// Puts a RunRecorder on the loop and on disk: restores it from the file `runs`, appends what it
// records, and has it read the reports that arrive. Syncing and compaction run on another thread.
class RunsFile {
public:
    // Reports are read in batches, and sooner than a receipt for them is sent
    // (Kept::kReceiptPause).
    static constexpr Duration kReadPause = std::chrono::milliseconds(100);
    // Between retries of what could not be written, and looks at the size of the file.
    static constexpr Duration kMaintenancePause = std::chrono::seconds(10);

    RunsFile(Loop& loop, RunRecorder& recorder, std::string path,
             std::function<void(std::string_view sentence)> warn);
    ~RunsFile();
    RunsFile(const RunsFile&) = delete;
    RunsFile& operator=(const RunsFile&) = delete;

    const std::string& problem() const { return file_.problem(); }

private:
    void save(const RunHistory::Records& records, OnSaved on_saved);
    void maintain();

    RunRecorder& recorder_;
    KeptFile file_;
    Timer read_timer_;
    Timer maintenance_timer_;
    TurnEnd turn_end_;
};

}  // namespace hearsay::host
