#pragma once

#include <chrono>
#include <stdexcept>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "os/file_descriptor.h"

// Calls to the system that do all of their work, or say in words why not.
namespace hearsay::files {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using os::FileDescriptor;

// Ends one errand (a connection, a fetch, a command), never the service. Names stand in it as they
// are: whoever prints it makes it printable.
struct Trouble : std::runtime_error {
    using std::runtime_error::runtime_error;
};

// A system call has failed.
struct SystemError : Trouble {
    SystemError(const std::string& what, int number) : Trouble(what), error(number) {}
    // Of descriptors or memory: it says nothing about the file, and may work later.
    bool is_shortage() const;

    int error;
};

// Throws SystemError: `what` with the words for errno behind it.
[[noreturn]] void fail(const std::string& what);
[[noreturn]] void fail(const std::string& what, int error);

// Follows no link at the end of the path, and does not wait for a pipe.
FileDescriptor open_file(const std::string& path, int flags, unsigned mode = 0644);
void read_at(const FileDescriptor& file, std::uint64_t offset, MutableBytes into);
void write_at(const FileDescriptor& file, std::uint64_t offset, ByteView bytes);
// Of a file that was written: NFS reports a full disk or quota only here.
void close_written(FileDescriptor file);
void move_path(const std::string& from, const std::string& to);
// Each takes the other's place, in one step where the file system can. NFS cannot: there `other`
// waits at `aside` for a moment. If nothing is at `other`, `one` is only moved there.
void exchange_paths(const std::string& one, const std::string& other, const std::string& aside);
// Sorted, without "." and "..".
std::vector<std::string> sorted_names_in(const std::string& folder);
// A file's bytes or a folder's names outlast a loss of power.
void make_durable(const std::string& path);
// Also true if that cannot be told.
bool is_there(const std::string& path);

bool is_zeros(ByteView bytes);

}  // namespace hearsay::files
