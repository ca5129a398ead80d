#pragma once

#include <sys/stat.h>

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "os/file_descriptor.h"

namespace hearsay::client {

// An open directory whose entries are read and deleted through its descriptor, never through a
// link: root works here in directories that the services' accounts can write.
// Failures throw std::system_error, whose text names the path.
class Directory {
public:
    // nullopt: it does not exist. A link fails with ENOTDIR.
    static std::optional<Directory> open(const std::string& path);
    std::optional<Directory> open_inside(const std::string& name) const;

    const std::string& path() const { return path_; }
    int descriptor() const { return fd_.get(); }
    std::string path_of(const std::string& name) const;
    // Sorted.
    std::vector<std::string> names() const;
    // Of the entry itself, or with "." of this directory. nullopt: it does not exist.
    std::optional<struct stat> status_of(const std::string& name) const;
    // The first bytes of a regular file; empty for anything else.
    std::string start_of(const std::string& name, std::size_t size) const;
    // Not open: it does not exist, or is no regular file.
    os::FileDescriptor open_file(const std::string& name) const;

    // What these make is private to the owner of this directory. The directory may exist already.
    os::FileDescriptor create_file(const std::string& name) const;
    Directory make_inside(const std::string& name) const;
    void give_to_owner(int file) const;
    void move(const std::string& name, const Directory& to) const;

    // Takes flock(2) until this object ends. It waits for a daemon that is stopping. False:
    // another process holds it.
    bool try_lock() const;
    // Deletes as much of the entry as it can, but nothing below a mount point, and appends a
    // sentence to `failures` for each thing that remains.
    void remove(const std::string& name, std::vector<std::string>& failures) const;
    void sync() const;

private:
    Directory(os::FileDescriptor fd, std::string path);
    static std::optional<Directory> open_at(int parent, const std::string& name, std::string path);
    bool is_mount_point() const;

    os::FileDescriptor fd_;
    std::string path_;
};

}  // namespace hearsay::client
