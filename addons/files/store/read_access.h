#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

// Which local users can read a sealed share: the service's own, and files.group.
namespace hearsay::files {

// files.group, looked up.
struct ReaderGroup {
    std::optional<gid_t> id;  // none: the key is not set, or there is a problem
    std::string problem;      // why files cannot be given to it, with the fix

    static ReaderGroup named(const std::string& name);
    bool operator==(const ReaderGroup&) const = default;
};

// Closes the file or directory at `top` to all other users, then opens it to `group` for reading.
// Cheap if that is how it is already. Throws Trouble, and then leaves it closed.
void set_read_access(const std::string& top, std::optional<gid_t> group);

// Throws Trouble if others can enter `folder`, which was created with mode 0700: FAT and some
// network file systems ignore modes.
void require_private(const std::string& folder);

}  // namespace hearsay::files
