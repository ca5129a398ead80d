#pragma once

#include <string>

// What `hearsay run` sends beside the command. Errors are a Stop.
namespace hearsay::client {

// All of standard input, for --stdin.
std::string read_run_input();
// The file of --script, without a byte order mark. Each target removes Windows line ends.
std::string read_run_script(const std::string& path);
// For a run without --stdin. Refuses input that was meant for its command, which would get none:
// `run -- tee FILE <new` would empty FILE on each target.
void refuse_unsent_input();

}  // namespace hearsay::client
