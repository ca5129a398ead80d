#pragma once

#include <string_view>

namespace hearsay::client {

// The examples of the help page of a command such as "queue show", as lines of a shell script.
// Each example begins with a comment. tests/e2e/command/help_examples_test.py runs them all.
std::string_view examples_of(std::string_view command_path);

}  // namespace hearsay::client
