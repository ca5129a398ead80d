#pragma once

#include "daemon/api/groups/groups.h"
#include "daemon/state/state_writer.h"

namespace hearsay::host {

// Keeps the groups of this host in the file `groups`, which exists only once there has been one.
class GroupsFile {
public:
    // The file is written as a whole, so the pause grows with its size. What was confirmed since
    // the last write may come again after a crash, flagged, unless another host knows better.
    static constexpr Duration kPauseMin = std::chrono::seconds(1);
    static constexpr std::size_t kBytesPerSecond = std::size_t{256} << 10;
    // An idle group is written too, as the file says when its patterns were last used.
    static constexpr Duration kPauseMax = std::chrono::hours(12);

    // Reads the file into `groups`.
    GroupsFile(Loop& loop, QueueGroups& groups, std::string path, const StateWriter::Warn& warn);

    // To be called in every turn.
    void save_if_due();
    // Waits for the disk: for the end.
    void save_now();
    std::string problem() const { return writer_.problem(); }

private:
    void save();

    QueueGroups& groups_;
    std::string path_;
    StateWriter writer_;
    Timer timer_;
    std::uint64_t saved_revision_ = 0;
    Instant save_from_{};
    bool has_saved_ = false;
    bool is_saving_ = false;
};

}  // namespace hearsay::host
