#pragma once

#include <string>
#include <vector>

#include "config/handlers/handlers.h"
#include "platform/config_folder.h"

namespace hearsay::handlers {

// A handler as the folder has it now.
struct Listed {
    config::Handler handler;
    // When its file was written, if messages may have passed it by since; else 0.
    std::uint64_t since_ms = 0;
    bool is_missing = false;     // its file has just gone, or is suspended, and may be back soon
    std::uint64_t began_ms = 0;  // this version of its file is for the messages from then on
};

// The handlers in force, as platform::ConfigFolder has their files.
class Folder {
public:
    // An editor takes a tenth of a second to replace a file, a checkout on an SD card some seconds.
    static constexpr std::chrono::seconds kGoneAfter{5};

    Folder(std::string path, const std::string& state);

    int fd() const { return files_.fd(); }
    bool take_hint() { return files_.take_hint(); }
    // False: everything is as it was.
    bool look();
    const std::vector<Listed>& handlers() const { return handlers_; }
    const std::vector<config::Problem>& problems() const { return files_.problems(); }
    const std::vector<std::string>& warnings() const { return files_.warnings(); }
    // When the service last worked with handlers that are still there; 0: it has not.
    std::uint64_t served_until_ms() const;
    // The stored state has no copies of the files, so every file looks new.
    bool is_upgraded() const { return files_.is_first_use() && served_until_ms_ != 0; }
    // All handlers have had what came since their files were written.
    void settle();

private:
    std::uint64_t beginning_of(const std::string& file, std::uint64_t since_ms) const;

    std::string path_;
    std::string state_;
    platform::ConfigFolder files_;
    std::vector<Listed> handlers_;
    std::uint64_t served_until_ms_;
};

}  // namespace hearsay::handlers
