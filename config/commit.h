#pragma once

namespace hearsay::config {

// The commit that this program was built from, as commit.sh prints it; empty if unknown.
// A function, so that a new commit recompiles only its generated definition.
const char* commit();

}  // namespace hearsay::config
