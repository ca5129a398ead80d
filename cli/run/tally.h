#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "api/run.h"
#include "cli/shared/visit.h"

namespace hearsay::client {

using api::RunReport;
using api::RunState;

// What hosts have said of a run so far, and how that is shown.
class RunTally {
public:
    // `details`: as of hearsay_run_details().
    void note(const hearsay_run_host& host, const Json& details);

    std::size_t size() const { return hosts_.size(); }
    // Labels, in name order.
    std::vector<std::string> with(std::initializer_list<RunState> statuses) const;
    // Those that are not done yet: running, or awaited afterwards.
    std::vector<std::string> going_on() const {
        return with({RunState::running, RunState::rebooting, RunState::checking});
    }

    std::string progress() const;
    // What went wrong stands last, where it is seen.
    std::string text(const Painter& paint) const;
    // For standard error: reasons, and limits that were met.
    std::string notes() const;
    // Those that refused because no [[run]] table there allows the sender.
    std::vector<std::string> without_grant() const;

private:
    struct Entry {
        std::string label;
        RunReport report;
        std::uint64_t dropped = 0;
    };
    using Group = std::pair<std::vector<std::string>, RunReport>;

    template <typename Predicate>
    std::vector<std::string> labels_where(Predicate is_wanted) const;
    // Of those where it has ended, the largest first.
    std::vector<Group> groups() const;

    std::map<std::string, Entry> hosts_;  // by key
};

}  // namespace hearsay::client
