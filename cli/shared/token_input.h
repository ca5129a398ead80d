#pragma once

#include <string>

namespace hearsay::client {

// The token of a network: from `file` ("-": standard input); without one from systemd's credential
// "hearsay.token", where there is one, else asked for, or from standard input. Never from an
// argument: those are seen by every user of the host and kept by the shell. Throws Stop.
std::string read_token(const std::string& file);
// Any such line, in ASCII and perhaps empty; a terminal is asked for `what`.
std::string read_secret_line(const std::string& file, const char* what);

}  // namespace hearsay::client
