#pragma once

#include <optional>

#include "addons/files/store/ownership.h"

namespace hearsay::files {

// Brings what has a name up to date in place, as rsync does: directories stay the same, so bind
// mounts and working directories go on showing them, and foreign entries stay. Each file inside is
// replaced in one step, but not all at once. A single file is overwritten, unless it is a
// program or script that is running.
class Merge {
public:
    // With `keep_after_ms`, as in a repair, a file stays if it is not empty and was modified later.
    // Entries that would not change stay too, unless it `rewrites_all`.
    Merge(const Ownership& ownership, std::optional<std::uint64_t> keep_after_ms,
          bool rewrites_all = false)
        : ownership_(ownership), keep_after_ms_(keep_after_ms), rewrites_all_(rewrites_all) {}

    // Afterwards a directory at `content` holds the version before, and so does a file
    // if `saves_old`. False: nothing was done, as the two are of different kinds or the file may
    // not be written. Throws Trouble. Precondition: there are no collisions().
    bool take(const std::string& content, bool saves_old = false);

    // When the latest file that has stayed was modified; 0: none has.
    std::uint64_t kept_ms() const { return kept_ms_; }

private:
    void merge_directory(const std::string& content, const std::string& path);
    void merge_entry(const std::string& content, const std::string& path);
    bool overwrite(const std::string& content, bool saves_old) const;
    bool keeps(const std::string& path);

    const Ownership& ownership_;
    std::optional<std::uint64_t> keep_after_ms_;
    bool rewrites_all_;
    std::uint64_t kept_ms_ = 0;
};

}  // namespace hearsay::files
