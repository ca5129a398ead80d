#include "client/patience.h"

#include <algorithm>

#include "client/json_scan.h"

namespace hearsay::client {

Deadline Patience::next_stop() const {
    return path_.empty() || !deadline_ ? deadline_ : std::min(deadline_, probe_at_);
}

void Patience::probe() {
    probe_at_ = deadline_in(kProbeMs);
    Connection second;
    Frame status;
    if (second.open(path_, deadline_).code != HEARSAY_OK ||
        second.write("{\"op\":\"status\"}\n", deadline_).code != HEARSAY_OK ||
        second.read(status, deadline_).code != HEARSAY_OK)
        return;
    const std::string_view waiting = json_member(status.line, "waiting");
    if (!json_text(json_member(waiting, "for")) &&
        !json_member(waiting, "topics").starts_with("[{"))
        return;
    deadline_ = deadline_in(timeout_ms_);
    if (on_held_) on_held_(json_text(json_member(waiting, "slowed")).value_or(""));
}

}  // namespace hearsay::client
