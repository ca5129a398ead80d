#pragma once

#include "addons/handlers/journal.h"
#include "addons/handlers/rule.h"

namespace hearsay::handlers {

// How long after it has landed a file still starts a handler that has not run for it. As the
// lifetime of its event, it makes the journal remember the run for longer than that.
inline constexpr std::uint64_t kLandedLifetimeMs = 30 * 86'400'000ULL;

// If hearsay-files says by this message that a file is whole, the event becomes one of that file
// and of the host that shared it. Anybody can publish such a message, so it only says where to
// look: the facts come from a record that the service alone can write.
void read_whole_file(client::Client& daemon, Event& event);

// That message is lost when all hosts restart, and the record is not. Returns the files that have
// landed since the handler's file was written and for which it has not ended, oldest first, each
// with the id of its message. Logs what it cannot read.
std::vector<Event> missed_files(client::Client& daemon, const std::string& handlers_folder,
                                const config::Handler& handler, const Journal& journal);

}  // namespace hearsay::handlers
