#pragma once

#include <string>
#include <system_error>

#include "daemon/state/state_file.h"

namespace hearsay::host {

// A state file that takes a small change of a long content by appending it, with one sync:
//
//     state_content(KIND, content) | state_content("patch", offset u32 | removed u32 | inserted)...
//
// Each patch replaces one range of the content before it. A file without patches is an ordinary
// state file. The file is replaced whole by the first write, after a failed one, and when patches
// would make it twice as long as its content. Only one thread at a time may use the object.
class PatchedFile {
public:
    // A disk writes a whole block in any case, so a shorter content gains nothing from patches.
    static constexpr std::size_t kPatchedFrom = 4096;

    struct Found {
        Bytes content;
        bool has_damaged_patch = false;  // as after a power cut; `content` has the earlier patches
    };
    static Result<Found, StateFileError> read(const std::string& path, std::string_view kind,
                                              std::size_t size_max);

    explicit PatchedFile(std::string kind) : kind_(std::move(kind)) {}
    // Returns when the content is on disk.
    std::error_code write(const std::string& path, const Bytes& content);

private:
    bool append_patch(const std::string& path, const Bytes& content);

    std::string kind_;
    Bytes content_;              // as of the last write; empty if that has failed
    std::size_t file_size_ = 0;  // as of the last write
};

}  // namespace hearsay::host
