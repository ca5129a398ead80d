#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "base/bytes.h"
#include "os/file_descriptor.h"

namespace hearsay::host {

// A file in a tmpfs. It outlasts a crash of the process with all that was written, and a reboot
// removes it whole. A file on disk could come back from a power cut or a backup without its last
// writes, and writing it could stall the loop.
//
// It is either complete or missing: if a write fails, the file is removed and later writes do
// nothing. The same holds from the start if there is no place for it.
class MemoryFile {
public:
    // Uses the first of `folders` that is a tmpfs and lets this user create the file.
    MemoryFile(std::span<const std::string> folders, const std::string& name);

    // What an earlier process of this user had written. The new file begins empty.
    Bytes take_former() { return std::move(former_); }
    void write(std::uint64_t offset, ByteView bytes);
    void remove();

private:
    std::string path_;
    os::FileDescriptor file_;
    Bytes former_;
};

}  // namespace hearsay::host
