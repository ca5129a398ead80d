#pragma once

#include <vector>

#include "daemon/api/lines/backlog.h"

namespace hearsay::host {

// All that waits in the backlog.
inline std::string pending_text(const ApiBacklog& backlog) {
    std::vector<std::string_view> parts(1);
    std::size_t count = 0;
    while ((count = backlog.pending(parts)) == parts.size()) parts.resize(2 * parts.size());
    std::string text;
    for (std::size_t i = 0; i < count; ++i) text += parts[i];
    return text;
}

}  // namespace hearsay::host
