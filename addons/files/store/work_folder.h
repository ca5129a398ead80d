#pragma once

#include <atomic>
#include <mutex>
#include <vector>

#include "addons/files/store/pieces.h"

namespace hearsay::files {

// The directory .hearsay in files.folder: a numbered directory for each share, and the trash, from
// which things are deleted in the background. It is locked for one process. For any thread.
class WorkFolder {
public:
    // What should be gone and is not.
    struct Leftover {
        std::uint64_t bytes = 0;
        std::string problem;  // empty: there is none
    };

    // Throws Trouble with the fix.
    explicit WorkFolder(const std::string& folder);

    const std::string& path() const { return path_; }
    // Another disk has been mounted over it, or it was moved or deleted.
    bool is_replaced() const;
    // Those that were there at the start.
    const std::vector<std::string>& found() const { return found_; }
    // One that no earlier run has used.
    std::string new_number() { return std::to_string(++serial_); }
    std::string path_of(const std::string& number) const { return path_ + "/shares/" + number; }
    // Makes `places.work`, durably. Throws Trouble.
    static void create(const Places& places);

    // Nothing happens if it is not there. Throws Trouble, and then it is still in its place.
    void move_to_trash(const std::string& path);
    // For the service's own files: after a failure empty_trash() goes on trying.
    void discard(const std::string& path);
    bool is_emptying_due() const;
    // May take long, and holds up nobody.
    void empty_trash();
    Leftover leftover() const;

private:
    static constexpr auto kRetryAfter = 30s;

    void find_shares();

    const std::string path_;
    FileDescriptor lock_;
    std::vector<std::string> found_;
    std::atomic<std::uint64_t> serial_;

    mutable std::mutex mutex_;
    Clock::time_point empty_at_;
    std::vector<std::string> unmoved_;
    Leftover leftover_;
};

}  // namespace hearsay::files
