#pragma once

#include <CLI/CLI.hpp>

#include "cli/shared/visit.h"

namespace hearsay::client {

// Warns of words in a valid command line that the parser reads otherwise than they were plainly
// meant, such as "min" in `--delay 5 min`, and says what to write. The command then runs as typed,
// since scripts may rely on that. The one exception is thrown as a CLI::ValidationError: a
// subscriber that would run each payload as a program.
void check_for_mistakes(const Globals& globals, const CLI::App& verb);

}  // namespace hearsay::client
