#pragma once

#include <string>

#include "api/saved_queues.h"
#include "daemon/messaging/port/persistent.h"
#include "daemon/state/state_writer.h"

namespace hearsay::host {

// Keeps the places of named readers, the groups, the queues or the leases in their state file.
class MessagingFile {
public:
    struct Kind {
        std::string_view name;  // of the file, and in its first line
        std::size_t size_max = 0;
        std::string_view if_lost;        // the consequence, for the log
        std::string_view second_suffix;  // of the second file; empty: it has none
        std::string_view second_kind;    // in the first line of that file
    };
    static constexpr Kind kReaders{
        "readers", std::size_t{128} << 20,  // half of it is there at worst
        "durable subscriptions get a gap, and receive all stored messages again", ".topics",
        "patterns"};
    static constexpr Kind kGroups{"groups", std::size_t{1} << 30,
                                  "queue groups may repeat jobs that they have done", ".cuts",
                                  "cuts"};
    static constexpr Kind kQueues{
        api::SavedQueues::kFileName, api::SavedQueues::kFileSizeMax,
        "this host learns the queues from the others; alone, create them again to get their jobs",
        "", ""};
    static constexpr Kind kLeases{"leases", std::size_t{256} << 20,
                                  "jobs that were running on this host may run again", "", ""};

    // Reads the file into `state`.
    MessagingFile(Loop& loop, Persistent& state, const std::string& folder, const Kind& kind,
                  const StateWriter::Warn& warn);

    // To be called in every turn.
    void save_if_due();
    // Waits for the disk: for the end.
    void save_now();
    std::string problem() const { return writer_.problem(); }

private:
    void save();

    Persistent& state_;
    std::string_view kind_;
    std::string path_;
    std::string_view second_kind_;
    std::string second_path_;
    StateWriter writer_;
    Timer timer_;
    bool is_saving_ = false;
};

}  // namespace hearsay::host
