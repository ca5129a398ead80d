#pragma once

#include <string>
#include <string_view>

// The Log of a program beside the daemon, for any of its threads. Lines are made printable, and
// carry their priority only in the journal.
namespace hearsay::os {

void log_info(std::string_view text);
void log_warning(std::string_view text);
// For a problem that is met again and again: logs it unless it equals `last`, which it updates.
void log_new_warning(std::string& last, const std::string& text);

// From now on lines go to standard output, and wait for a slow reader instead of being dropped.
// For a log that has the only copy of what commands print.
void log_losslessly_to_stdout();

}  // namespace hearsay::os
