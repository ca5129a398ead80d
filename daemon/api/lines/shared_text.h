#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "daemon/messaging/port/memory_budget.h"

namespace hearsay::host {

// Bytes that wait for connections of one user, who is charged for them once.
struct SharedText {
    std::shared_ptr<const std::string> bytes;  // also shared with other users
    MemoryCharge charge;
};

// A line and its payload as one text. A message is given to all its subscribers in one turn, so the
// result is compared with recent ones, and an equal one is used again. For the loop's thread only.
std::shared_ptr<const SharedText> share_text(std::string_view line, std::string_view payload,
                                             const MemoryAccount& account);
// The same for a line that is taken over instead of copied.
std::shared_ptr<const SharedText> share_text(std::string&& line, const MemoryAccount& account);

}  // namespace hearsay::host
