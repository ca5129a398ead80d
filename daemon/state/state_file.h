#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"

// Files that must be whole or not there. Each begins with one line,
//     hearsay-state-1 KIND SIZE CHECKSUM
// (decimal, and the first 8 bytes of BLAKE2b-256 over the content in hex), then SIZE bytes. The 1
// is the version. Whoever changes a content so that older daemons cannot use it raises it; they
// then refuse the folder instead of taking the file for a damaged one.
namespace hearsay::host {

enum class Durability {
    synced,  // on disk when the call returns: file and folder
    lazy,    // whole or not there after a crash, but it may be the older one; does not wait
};

inline constexpr std::string_view kStateFamily = "hearsay-state-";
inline constexpr std::uint64_t kStateFileVersion = 1;

enum class StateFileError {
    not_there,
    no_permission,
    is_folder,
    cannot_read,
    too_large,
    empty,
    damaged
};
// What is wrong with a file, to stand behind its name: "is damaged".
std::string_view explain(StateFileError error);

// Replaces the file: written under another name in the same folder (0600), renamed. Returns why
// not, in words ("No space left on device"); empty: done. The old file is then still there.
std::string replace_file(const std::string& path, ByteView content, Durability durability);
// So that the name of a file is on disk as well.
void sync_folder_of(const std::string& path);
Result<Bytes, StateFileError> read_file(const std::string& path, std::size_t size_max);

// The same with the first line in front. `kind` keeps one file from being taken for another.
std::string write_state(const std::string& path, std::string_view kind, ByteView content,
                        Durability durability);
Result<Bytes, StateFileError> read_state(const std::string& path, std::string_view kind,
                                         std::size_t size_max);

}  // namespace hearsay::host
