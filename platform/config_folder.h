#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "config/text/problem.h"
#include "os/file_descriptor.h"

namespace hearsay::platform {

// A folder of TOML files. Of each file its last good version is in force, until another good one
// replaces it or the file has been missing or empty for a grace time. Copies carry that over a
// restart. A version that runs commands is suspended while another account than root can write its
// file, or a program that it runs as root.
class ConfigFolder {
public:
    using Clock = std::chrono::steady_clock;

    struct File {
        std::string path;
        std::string text;
        std::vector<config::Problem> errors;
        // The rest of the file works. But it does not replace a version that has fewer.
        std::vector<config::Problem> defects;
        bool is_empty;  // but for comments
        bool runs_commands = false;
        std::vector<std::string> privileged_programs = {};  // the paths of what it runs as root
    };
    // A folder that cannot be listed is reported as a file with that error.
    using Parser = std::function<std::vector<File>(const std::string& folder)>;

    struct Version {
        std::string text;  // empty: none was good yet
        std::size_t defects = 0;
        // Unix time of the first edit that led to it, good or not; 0 after save().
        std::uint64_t since_ms = 0;
        std::uint64_t edited_ms = 0;               // of the first edit after it
        std::optional<Clock::time_point> gone_at;  // set while its file is missing
        bool runs_commands = false;
        std::vector<std::string> privileged_programs = {};
        bool is_suspended = false;
    };

    // The copies are in `state`/good. Empty: none are kept.
    ConfigFolder(std::string path, const std::string& state, Parser parser, Clock::duration grace);

    // Readable when a file was written. It misses some changes, as behind a symbolic link, so
    // refresh() is also called periodically.
    int fd() const { return watch_.get(); }
    bool take_hint();
    // Logs problems and warnings after a change. False: everything is as it was.
    bool refresh();
    // Copies the versions that are new.
    void save();

    // By file name.
    const std::map<std::string, Version>& versions() const { return versions_; }
    const std::vector<config::Problem>& problems() const { return problems_; }
    const std::vector<std::string>& warnings() const { return warnings_; }
    // No earlier process has kept copies here.
    bool is_first_use() const { return is_first_use_; }

private:
    std::string fingerprint() const;
    void read(bool is_first);
    void judge_writers();
    void take(const File& file, Version& version);
    void remove_copy(const std::string& name) const;

    std::string path_;
    std::string copies_;
    Parser parser_;
    Clock::duration grace_;
    os::FileDescriptor watch_;
    std::optional<std::string> fingerprint_;
    std::map<std::string, Version> versions_;
    std::vector<config::Problem> problems_;
    std::vector<std::string> warnings_;
    // Only read() changes these two.
    std::vector<config::Problem> content_problems_;
    std::vector<std::string> content_warnings_;
    bool needs_rereading_ = false;
    bool is_first_use_ = false;
};

// When a file came to be as it is, in Unix time; 0: it is missing. This is its ctime, because a
// copy or a package brings an old mtime along.
std::uint64_t written_ms(const std::string& file);

}  // namespace hearsay::platform
