#pragma once

#include <functional>
#include <string>

#include "base/bytes.h"
#include "os/file_descriptor.h"

// How `backup`, `restore` and `queue import` read and write files and pipes. Failures throw
// std::runtime_error. So does a signal that os::defer_termination() has put off, so that the
// command can remove its temporary files.
namespace hearsay::client {

using BlockSink = std::function<void(ByteView)>;

// A file or pipe whose first bytes can be examined before it is read.
class Source {
public:
    // A page of a database.
    static constexpr std::size_t kStartSize = 4096;
    // A part of the backup format, whose hash is chained over blocks of this size.
    static constexpr std::size_t kBlockSize = std::size_t{1} << 20;

    explicit Source(os::FileDescriptor file);
    // "-" is standard input.
    static Source open(const std::string& path);

    // The first kStartSize bytes, or all of a shorter file.
    std::string_view start() const { return text_of(start_); }
    // Whether it can be read again, which a pipe cannot.
    bool is_file() const { return offset_ >= 0; }
    // These two need is_file().
    std::uint64_t size() const;
    void rewind();

    // Passes the next `size` bytes on in blocks.
    void read(std::uint64_t size, const BlockSink& sink);
    void read_to_end(const BlockSink& sink);

private:
    // Returns fewer bytes only at the end.
    ByteView take(std::size_t size);

    os::FileDescriptor file_;
    off_t offset_ = -1;  // at which a regular file was opened
    Bytes start_;
    std::size_t start_taken_ = 0;
    Bytes block_;
};

// Returns whether the file is ready for these events of poll(2) within that time; -1 is for ever.
bool await_file(int file, short events, int timeout_ms);
void write_block(int file, ByteView block);
std::uint64_t size_of_file(int file);
bool is_regular_file(int file);
// Puts it on disk, unless it is a pipe.
void sync_file(int file);

}  // namespace hearsay::client
