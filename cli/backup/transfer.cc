#include "cli/backup/transfer.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

namespace hearsay::client {
namespace {

// A reply waits for a disk that the copying keeps busy.
constexpr int kTransferTimeoutMs = 300'000;

Directory open_state(const api::StatePlace& place) {
    auto state = Directory::open(place.directory);
    if (!state || std::to_string(state->status_of(".").value().st_ino) != place.inode)
        throw std::runtime_error("the daemon's " + place.directory +
                                 " is not visible here; run this in the daemon's container");
    return std::move(*state);
}

}  // namespace

StateSession::StateSession(const Globals& globals, const char* operation)
    : visit(globals, kTransferTimeoutMs),
      place([&] {
          api::StatePlace told;
          const std::string problem = api::read_fields(visit.ask(operation).dump(), told);
          if (!problem.empty()) throw std::runtime_error("the daemon's reply is wrong: " + problem);
          return told;
      }()),
      state(open_state(place)) {}

void SlowProgress::tell(const std::string& text) {
    const auto now = std::chrono::steady_clock::now();
    if (now < told_at_ + std::chrono::seconds(2)) return;
    told_at_ = now;
    advise(text + "...\n");
}

os::FileDescriptor open_source(const std::string& path) {
    os::FileDescriptor file(path == "-" ? dup(STDIN_FILENO)
                                        : ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file.is_open()) throw std::system_error(errno, std::generic_category(), path);
    return file;
}

std::uint64_t size_of_file(int file) {
    struct stat status {};
    if (fstat(file, &status) != 0) throw std::system_error(errno, std::generic_category());
    return static_cast<std::uint64_t>(status.st_size);
}

void sync_file(int file) {
    if (fsync(file) != 0 && errno != EINVAL)
        throw std::system_error(errno, std::generic_category(), "cannot write");
}

}  // namespace hearsay::client
