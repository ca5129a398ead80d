#pragma once

#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "addons/files/store/landed.h"

namespace hearsay::files {

// Which entries under a name the service has put there. All others are foreign, and it never moves
// or deletes them. Paths are as in a listing: "" of the top, else "/a/b". Everything throws
// Trouble.
//
// Takes 8 bytes of memory for each entry of the versions that were added.
class Ownership {
public:
    explicit Ownership(std::string top) : top_(std::move(top)) {}

    // With what that version has taken over by save().
    void add(const Landed& version);
    // Of the only version: a file that has another owner and another content is somebody's own,
    // which was moved over ours. Files that were not modified after `sound_ms` are as received.
    void drop_replaced_files(const Landed& version, std::uint64_t sound_ms);
    // The top is a directory that a removal has left for the foreign entries in it.
    void add_emptied_top();
    // Durably, for the version that is about to replace these.
    void save(const Places& successor) const;

    const std::string& top() const { return top_; }
    // False also if nothing is there.
    bool is_ours(const std::string& path) const;
    // The foreign entries, without what is inside them. Throws with the fix if the service may not
    // write one of its own directories.
    std::vector<std::string> foreign() const;

private:
    void find_foreign(const std::string& path, std::vector<std::string>& found) const;

    std::string top_;
    std::vector<std::uint64_t> fingerprints_;  // sorted
    std::set<std::string> replaced_;
};

// Those of `foreign` below `top` for which the tree at `content` leaves no place.
std::vector<std::string> collisions(const std::vector<std::string>& foreign, const std::string& top,
                                    const std::string& content);

// Of the entry itself, not of a link's target.
std::filesystem::file_type type_of(const std::string& path);

}  // namespace hearsay::files
