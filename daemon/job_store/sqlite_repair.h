#pragma once

#include <string>

// Repairs of SQLite's files (https://sqlite.org/fileformat2.html) that let it read what lies behind
// the damage. The damage itself stays. The database must be closed. Failures throw SqliteError.
namespace hearsay::host {

inline constexpr const char* kLogSuffix = "-wal";

// SQLite takes the first frame with a wrong checksum for the end of its log, and silently drops all
// transactions from there on. If those are at least so many, this computes the checksums anew and
// returns true. A power cut can tear only the last one, so two prove damage.
bool repair_log(const std::string& database, unsigned transactions_min);

// Writes the header that all databases of queues have.
void repair_header(const std::string& database);

}  // namespace hearsay::host
