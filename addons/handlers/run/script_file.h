#pragma once

#include <string>

#include "os/file_descriptor.h"

namespace hearsay::handlers {

// The script of a run as a real file, which Node.js and `readlink -f "$0"` need, and on a file
// system that can execute it. It stands alone in a directory that only this service can write, so
// an interpreter finds no stranger's modules beside it. It is deleted with this object.
//
// Only the command's user can read it, since `ps` shows its path to everybody. A script that root
// hands to another user, as `runuser -u nobody -- sh "$0"` does, is reached through an inherited
// descriptor instead: its path is then a link to that. Not all scripts are, because sudo,
// systemd-run and many libraries close descriptors. A user who cannot enter the service's folders
// gets the descriptor too.
class ScriptFile {
public:
    // Where scripts go.
    struct Folders {
        std::string in_memory;
        std::string on_disk;  // only if the other is mounted noexec, and this service cannot mount
    };

    // From the service's own directories. What an earlier process has left there is deleted.
    static Folders prepare_folders(const std::string& run_folder, const std::string& state_folder);

    // `name`: as the sender has it, which keeps an ending such as .mjs. Throws std::runtime_error.
    ScriptFile(const Folders& folders, const std::string& name, const std::string& text,
               const std::string& user);
    ~ScriptFile();
    ScriptFile(const ScriptFile&) = delete;
    ScriptFile& operator=(const ScriptFile&) = delete;

    const std::string& path() const { return path_; }
    // For ChildOptions::passed; -1: the command needs none.
    int descriptor() const { return passed_.get(); }

private:
    void make_directory(const Folders& folders);
    void write(const std::string& name, const std::string& text, const std::string& user);
    // Returns the path by which the command reaches `file` through its inherited descriptor.
    std::string pass(const std::string& file);

    std::string directory_;
    std::string path_;
    os::FileDescriptor passed_;
};

}  // namespace hearsay::handlers
