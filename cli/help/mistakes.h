#pragma once

#include <CLI/CLI.hpp>

#include "cli/shared/visit.h"

namespace hearsay::client {

// Refuses a valid command line with words that the parser reads otherwise than they were plainly
// meant, such as "min" in `--delay 5 min`. The CLI::ValidationError says what to write. Positional
// arguments behind `--` are taken as typed, except for topics behind --exec.
void check_for_mistakes(const Globals& globals, const CLI::App& verb);

}  // namespace hearsay::client
