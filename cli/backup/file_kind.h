#pragma once

#include <string>
#include <string_view>

// Tells from the first bytes of a file what it is, so that no wrong file is copied.
namespace hearsay::client {

// Returns what has become of a backup on its way, or what else the file is, with the remedy.
// It is empty if that is not known.
std::string explain_wrong_file(std::string_view start);

// Whether the daemon can find jobs in a file that begins like this. It repairs the first 100 bytes
// of a database, but needs the list of tables that follows them.
bool may_be_queue_database(std::string_view start);

}  // namespace hearsay::client
