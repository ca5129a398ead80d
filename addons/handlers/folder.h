#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "addons/handlers/clock.h"
#include "config/handlers/handlers.h"

namespace hearsay::handlers {

// A handler as the folder has it now.
struct Listed {
    config::Handler handler;
    // When its file was written, if messages may have passed it by since; else 0.
    std::uint64_t since_ms = 0;
    bool is_missing = false;  // its file has just gone, and may be back in a moment
};

// The handlers in force: of each file its last good version, until another good one takes its place
// or the file has been gone, or has said nothing, for kGoneAfter. Copies carry that over a restart.
class Folder {
public:
    // An editor takes a tenth of a second to replace a file, a checkout on an SD card some seconds.
    static constexpr std::chrono::seconds kGoneAfter{5};

    Folder(std::string path, const std::string& state);
    ~Folder();
    Folder(const Folder&) = delete;
    Folder& operator=(const Folder&) = delete;

    // Readable when a file was written. It does not see all, as what a link leads to.
    int fd() const { return watch_; }
    bool take_hint();
    // False: everything is as it was.
    bool look();
    std::vector<Listed> handlers() const;
    const std::vector<config::Problem>& problems() const { return problems_; }
    const std::vector<std::string>& warnings() const { return warnings_; }
    // When the service last worked with handlers that are still there; 0: it has not.
    std::uint64_t served_until_ms() const;
    // All handlers have had what came since their files were written.
    void settle();

private:
    struct Version {
        config::HandlerFile good;     // without handlers: there was none yet
        std::uint64_t since_ms = 0;   // as of Listed
        std::uint64_t edited_ms = 0;  // when the first version behind `good` was written
        std::optional<Clock::time_point> gone_at;
    };

    std::string traces() const;
    void read(bool is_first);
    void take(config::HandlerFile file, Version& version);

    std::string path_;
    std::string copies_;
    int watch_;
    std::optional<std::string> seen_;
    std::map<std::string, Version> versions_;  // by the name of the file
    std::vector<config::Problem> problems_;
    std::vector<std::string> warnings_;
    std::uint64_t served_until_ms_;
    bool has_no_copies_;  // as after a release that kept none
    bool is_settled_ = true;
};

}  // namespace hearsay::handlers
