#include "cli/backup/source.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <system_error>

#include "os/atomic_file.h"
#include "os/signals.h"

namespace hearsay::client {
namespace {

struct stat status_of_file(int file) {
    struct stat status {};
    if (fstat(file, &status) != 0) throw std::system_error(errno, std::generic_category());
    return status;
}

}  // namespace

Source::Source(os::FileDescriptor file) : file_(std::move(file)) {
    if (is_regular_file(file_.get())) offset_ = lseek(file_.get(), 0, SEEK_CUR);
    const ByteView start = take(kStartSize);
    start_.assign(start.begin(), start.end());
}

Source Source::open(const std::string& path) {
    os::FileDescriptor file(path == "-" ? dup(STDIN_FILENO)
                                        : ::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file.is_open()) throw std::system_error(errno, std::generic_category(), path);
    if (S_ISDIR(status_of_file(file.get()).st_mode))
        throw std::runtime_error(path + " is a directory, and not a file of `hearsay backup`");
    if (isatty(file.get()) != 0)
        throw std::runtime_error(
            "the input is a terminal, which changes binary data; name a file, or use ssh without "
            "-t");
    return Source(std::move(file));
}

std::uint64_t Source::size() const {
    return size_of_file(file_.get()) - static_cast<std::uint64_t>(offset_);
}

void Source::rewind() {
    lseek(file_.get(), offset_ + static_cast<off_t>(start_.size()), SEEK_SET);
    start_taken_ = 0;
}

ByteView Source::take(std::size_t size) {
    block_.resize(size);
    std::size_t filled = std::min(size, start_.size() - start_taken_);
    std::copy_n(start_.data() + start_taken_, filled, block_.data());
    start_taken_ += filled;
    while (filled < size) {
        if (!await_file(file_.get(), POLLIN, -1)) continue;
        const ssize_t count = ::read(file_.get(), block_.data() + filled, size - filled);
        if (count == 0) break;
        if (count > 0)
            filled += static_cast<std::size_t>(count);
        else if (errno != EINTR && errno != EAGAIN)
            throw std::system_error(errno, std::generic_category(), "cannot read");
    }
    return ByteView(block_).first(filled);
}

void Source::read(std::uint64_t size, const BlockSink& sink) {
    while (size > 0) {
        const auto wanted = static_cast<std::size_t>(std::min<std::uint64_t>(size, kBlockSize));
        const ByteView block = take(wanted);
        if (block.size() < wanted) throw std::runtime_error("the file is truncated");
        sink(block);
        size -= wanted;
    }
}

void Source::read_to_end(const BlockSink& sink) {
    for (ByteView block = take(kBlockSize); !block.empty(); block = take(kBlockSize)) sink(block);
}

bool await_file(int file, short events, int timeout_ms) {
    pollfd entry{file, events, 0};
    const bool is_ready = os::deferred_signal() == 0 && poll(&entry, 1, timeout_ms) > 0;
    if (os::deferred_signal() != 0) throw std::runtime_error("it was interrupted");
    return is_ready;
}

void write_block(int file, ByteView block) {
    if (const std::error_code error = os::write_all(file, text_of(block)))
        throw std::system_error(error, "cannot write");
}

std::uint64_t size_of_file(int file) {
    return static_cast<std::uint64_t>(status_of_file(file).st_size);
}

bool is_regular_file(int file) { return S_ISREG(status_of_file(file).st_mode); }

void sync_file(int file) {
    if (fsync(file) != 0 && errno != EINVAL)
        throw std::system_error(errno, std::generic_category(), "cannot write");
}

}  // namespace hearsay::client
