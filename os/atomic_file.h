#pragma once

#include <sys/types.h>

#include <string>
#include <string_view>
#include <system_error>

#include "os/file_descriptor.h"

// Replaces a file so that readers see the old content or the new, never a part. The new content
// is written to a draft, PATH.new, which is then renamed. A file has one writer at a time.
namespace hearsay::os {

enum class Durability {
    synced,  // on disk when the call returns: file and folder
    lazy,    // does not wait; after a power loss it may be the older one, or empty
};

// After an error the old file is still there, unless only the sync of the folder failed.
[[nodiscard]] std::error_code replace_file(const std::string& path, std::string_view content,
                                           mode_t mode, Durability durability);

// Both are on disk when they return. A file that is not there, and a folder that is, are no error.
[[nodiscard]] std::error_code remove_file(const std::string& path);
[[nodiscard]] std::error_code make_folder(const std::string& path, mode_t mode);
// Whether a file of this size could be replaced now. Does not wait for the disk.
[[nodiscard]] std::error_code probe_file(const std::string& path, std::size_t size);

// The single steps, for content that is written in parts. The draft has `mode` from the start,
// whatever the umask. If it is not open, errno says why.
FileDescriptor open_draft(const std::string& path, mode_t mode);
// Opens a draft that has no name until name_draft(), so nothing is left if the process ends before.
// It is not open where the system or the file system lacks O_TMPFILE.
FileDescriptor open_unnamed_draft(const std::string& path, mode_t mode);
[[nodiscard]] std::error_code name_draft(int fd, const std::string& path);
[[nodiscard]] std::error_code write_all(int fd, std::string_view content);
[[nodiscard]] std::error_code commit_draft(const std::string& path);
void discard_draft(const std::string& path);
// Puts the file's name on disk.
[[nodiscard]] std::error_code sync_folder_of(const std::string& path);

}  // namespace hearsay::os
