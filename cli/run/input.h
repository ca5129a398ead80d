#pragma once

#include <string>

// What `hearsay run` sends beside the command. Errors are a Stop.
namespace hearsay::client {

// All of standard input, for --stdin.
std::string read_run_input();
// The file of --script, as a shell can read it: without a byte order mark or Windows line ends.
std::string read_run_script(const std::string& path);
// Whether a pipe or file on standard input has bytes. It consumes none.
bool is_input_waiting();

}  // namespace hearsay::client
