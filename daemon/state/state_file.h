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

Result<Bytes, StateFileError> read_file(const std::string& path, std::size_t size_max);

// What such a file holds.
Bytes state_content(std::string_view kind, ByteView content);
// Removes one state_content() from the front of `bytes` and returns its content. nullopt: damaged.
std::optional<ByteView> take_state(ByteView& bytes, std::string_view kind);
Result<Bytes, StateFileError> read_state(const std::string& path, std::string_view kind,
                                         std::size_t size_max);

}  // namespace hearsay::host
