#pragma once

#include <CLI/CLI.hpp>
#include <string>

namespace hearsay::client {

// What `--help` prints for a command. Sentences are wrapped at `columns`, unless that is 0.
// Examples are never wrapped, so that they can be copied. tests/compat/record_command.py reads
// these pages.
std::string help_page(const CLI::App& command, std::size_t columns);

}  // namespace hearsay::client
