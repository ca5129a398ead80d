#include "daemon/state/state_file.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>

#include "base/byte_io.h"
#include "crypto/hash.h"
#include "os/file_descriptor.h"

namespace hearsay::host {
namespace {

// kStateFamily, a version, a kind, 20 digits, 16 hex digits, separators.
constexpr std::size_t kFirstLineMax = 80;
constexpr std::size_t kBlockSize = 4096;

std::string first_line(std::string_view kind, ByteView content) {
    const crypto::Hash hash = crypto::blake2b({content});
    return std::string(kStateFamily) + std::to_string(kStateFileVersion) + " " + std::string(kind) +
           " " + std::to_string(content.size()) + " " + crypto::to_hex(hash.view().first(8)) + "\n";
}

StateFileError error_of(int error) {
    switch (error) {
        case ENOENT:
            return StateFileError::not_there;
        case EACCES:
        case EPERM:
            return StateFileError::no_permission;
        case EISDIR:
            return StateFileError::is_folder;
        default:
            return StateFileError::cannot_read;
    }
}

}  // namespace

std::string_view explain(StateFileError error) {
    switch (error) {
        case StateFileError::not_there:
            return "is missing";
        case StateFileError::no_permission:
            return "may not be read by this user";
        case StateFileError::is_folder:
            return "is a directory";
        case StateFileError::cannot_read:
            return "cannot be read";
        case StateFileError::too_large:
            return "is too large";
        case StateFileError::empty:
            return "is empty";
        case StateFileError::damaged:
            return "is damaged";
    }
    return "";
}

Result<Bytes, StateFileError> read_file(const std::string& path, std::size_t size_max) {
    // O_NONBLOCK: opening a pipe that somebody put there would otherwise wait for a writer.
    const os::FileDescriptor fd(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    if (!fd.is_open()) return error_of(errno);
    Bytes content;
    std::array<std::uint8_t, kBlockSize> block;
    while (true) {
        const ssize_t count = read(fd.get(), block.data(), block.size());
        if (count < 0 && errno == EINTR) continue;
        if (count < 0) return error_of(errno);
        if (count == 0) return content;
        content.insert(content.end(), block.begin(), block.begin() + count);
        if (content.size() > size_max) return StateFileError::too_large;
    }
}

Bytes state_content(std::string_view kind, ByteView content) {
    const std::string line = first_line(kind, content);
    Bytes whole;
    whole.reserve(line.size() + content.size());  // a key must not stay behind in a freed block
    ByteWriter writer(whole);
    writer.bytes(bytes_of(line));
    writer.bytes(content);
    return whole;
}

std::optional<ByteView> take_state(ByteView& bytes, std::string_view kind) {
    const std::string_view text = text_of(bytes);
    const std::string_view line = text.substr(0, text.find('\n') + 1);
    const std::string_view number = line.substr(line.find(' ', line.find(' ') + 1) + 1);
    std::size_t size = 0;
    std::from_chars(number.data(), number.data() + number.size(), size);
    if (size > bytes.size() - line.size()) return std::nullopt;
    const ByteView content = bytes.subspan(line.size(), size);
    if (line != first_line(kind, content)) return std::nullopt;
    bytes = bytes.subspan(line.size() + size);
    return content;
}

Result<Bytes, StateFileError> read_state(const std::string& path, std::string_view kind,
                                         std::size_t size_max) {
    const auto whole = read_file(path, size_max + kFirstLineMax);
    if (!whole) return whole.error();
    if (whole->empty()) return StateFileError::empty;
    ByteView rest = *whole;
    const auto content = take_state(rest, kind);
    if (!content || !rest.empty()) return StateFileError::damaged;
    return Bytes(content->begin(), content->end());
}

}  // namespace hearsay::host
