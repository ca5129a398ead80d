#pragma once

#include "addons/handlers/rule.h"

namespace hearsay::handlers {

// If hearsay-files says by this message that a file is whole, the event becomes one of that file
// and of the host that shared it. Anybody can publish such a message, so it only says where to
// look: the facts come from a record that the service alone can write.
void read_whole_file(client::Client& daemon, Event& event);

}  // namespace hearsay::handlers
