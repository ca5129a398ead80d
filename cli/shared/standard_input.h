#pragma once

#include <string>

// Finds standard input that was given to a command which would not read it. Programs also inherit
// input that is meant for others, and idle pipes from ssh or a build server. Nothing is consumed.
namespace hearsay::client {

// Whether a pipe or file on standard input has bytes.
bool is_input_waiting();
// Whether standard input is a file that nobody has begun to read, or a pipe that has bytes or that
// another program prints to. For a pipe, it may wait a quarter of a second.
bool has_unread_input();
// For a command that has its text as an argument, and is common in loops and handlers. Stops if
// unread input was given to this command alone. `remedy` says how to use that input.
void refuse_ignored_input(const std::string& remedy);

}  // namespace hearsay::client
