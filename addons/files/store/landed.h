#pragma once

#include <sys/stat.h>

#include "addons/files/store/pieces.h"

// Compares what stands under a name in files.folder with the listing of the share that put it
// there. Other programs can add to it, change it, or take it away from the service's user.
namespace hearsay::files {

// Milliseconds since 1970.
std::uint64_t unix_ms_of(const timespec& time);

// A version as it was received. Its listing is in `places.index()`.
struct Landed {
    Places places;
    Shape shape;
};

// Throws Trouble, with the fix for all of `top`, unless the service can add and delete entries in
// `directory`.
void require_writable(const std::string& directory, const std::string& top);

// In the order of its listing. Throws Trouble if that is damaged.
void for_each_entry(const Landed& version, const std::function<void(const Entry&)>& visit);

struct Inspection {
    enum class Outcome {
        intact,
        incomplete,  // entries are missing or empty, and a repair would overwrite nothing else
        changed,
        unsure,  // only the hashes can tell
    };
    Outcome outcome = Outcome::intact;
    std::uint64_t modified_ms = 0;  // the latest ctime of its files: programs can set the mtime
    bool is_written = false;        // an mtime is later too, which chmod and chown do not cause
};

// Looks at kinds, sizes and times. Files that were not modified after `sound_ms` count as
// unchanged. Throws Trouble if it cannot tell.
Inspection inspect_entries(const Landed& version, std::uint64_t sound_ms);
// Whether its programs, and no other files, are executable.
bool has_its_modes(const Landed& version);
// Reads all of it.
bool has_its_hashes(const Landed& version);

}  // namespace hearsay::files
