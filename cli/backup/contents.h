#pragma once

#include <map>

#include "cli/backup/archive.h"

namespace hearsay::client {

// The entry of a backup that has the name of its host and its time, as "host" and "time" in JSON.
// It is no state file. A stored backup may lack it.
inline constexpr const char* kOriginEntry = "backup.json";

// Whose backup it is, and what it holds.
class BackupContents {
public:
    // Reads all of a source that is_file(), which proves the backup whole, and rewinds it.
    static BackupContents of(Source& source);
    // Reads the archive's current entry, and passes its content on.
    void add(const std::string& name, ArchiveReader& archive, const BlockSink& sink);

    // The size of each entry, by its name.
    const std::map<std::string, std::uint64_t>& sizes() const { return sizes_; }
    // The content of the entry "identity", "network" or "queues"; empty: there is none.
    std::string_view text_of_entry(const std::string& name) const;
    // The name that the backup's host had; empty: the backup does not say.
    std::string host_name() const;
    // "the host NAME (KEY) in the network NAME (ID), made at TIME", as far as that is known.
    std::string origin_text() const;
    // Adds the name to the id of a network, if it is the one that the host was in.
    std::string network_text(const std::string& id) const;

private:
    std::map<std::string, std::uint64_t> sizes_;
    std::map<std::string, std::string> texts_;
};

// The short key of the host that has this identity file; empty: the file is damaged.
std::string key_in_identity(std::string_view content);

}  // namespace hearsay::client
