#include "addons/handlers/files.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <filesystem>

namespace hearsay::handlers {

bool replace_file(const std::string& file, std::string_view text) {
    const std::string name = file + ".new";
    const int fd = open(name.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) return false;
    errno = ENOSPC;  // a short write sets none
    const bool is_done = write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size()) &&
                         fdatasync(fd) == 0 && rename(name.c_str(), file.c_str()) == 0;
    close(fd);
    if (!is_done) {
        unlink(name.c_str());
        return false;
    }
    const int folder =
        open(std::filesystem::path(file).parent_path().c_str(), O_RDONLY | O_CLOEXEC);
    fsync(folder);
    close(folder);
    return true;
}

}  // namespace hearsay::handlers
