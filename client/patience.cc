#include "client/patience.h"

#include <algorithm>
#include <array>

#include "api/status.h"
#include "client/replies.h"

namespace hearsay::client {

bool is_changing_jobs(std::string_view members) {
    return std::ranges::any_of(
        std::array{R"("queue.retry")", R"("queue.cancel")", R"("queue.purge")"},
        [&](const char* op) { return members.find(op) != members.npos; });
}

Deadline Patience::next_stop() const {
    return path_.empty() || !deadline_ ? deadline_ : std::min(deadline_, probe_at_);
}

void Patience::probe() {
    probe_at_ = deadline_in(kProbeMs);
    Connection second;
    Frame status;
    if (second.open(path_, deadline_).code != HEARSAY_OK ||
        second.write("{" + operation_member<api::Status>() + "}\n", deadline_).code != HEARSAY_OK ||
        second.read(status, deadline_).code != HEARSAY_OK)
        return;
    const auto waiting = api::read_leniently<api::Status>(status.line).waiting;
    if (needs_hold_ && !waiting.reason && waiting.topics.empty()) return;
    deadline_ = deadline_in(timeout_ms_);
    if (on_held_) on_held_(waiting.slowed);
}

}  // namespace hearsay::client
