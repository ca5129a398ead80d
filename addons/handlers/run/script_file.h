#pragma once

#include <string>

namespace hearsay::handlers {

// The script of a run as a real file, which Node.js and `readlink -f "$0"` need. It stands alone in
// a directory that only this service can write, so an interpreter finds no stranger's modules
// beside it, and only the command's user can read it. It is deleted with this object.
class ScriptFile {
public:
    // Where scripts go, given the service's runtime directory; that is in memory. What an earlier
    // process has left there is deleted.
    static std::string prepare_folder(const std::string& run_folder);

    // `name`: as the sender has it, which keeps an ending such as .mjs. Throws std::runtime_error.
    ScriptFile(const std::string& folder, const std::string& name, const std::string& text,
               const std::string& user);
    ~ScriptFile();
    ScriptFile(const ScriptFile&) = delete;
    ScriptFile& operator=(const ScriptFile&) = delete;

    const std::string& path() const { return path_; }

private:
    void write(const std::string& text, const std::string& user) const;
    void remove() const;

    std::string directory_;
    std::string path_;
};

}  // namespace hearsay::handlers
