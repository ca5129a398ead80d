#pragma once

#include <string>
#include <vector>

#include "cli/setup/generated_file.h"
#include "cli/setup/request.h"

namespace hearsay::client::setup {

// Tags, seeds and file senders: each has a drop-in of its own in conf.d. Failures throw Stop.
class Settings {
public:
    // Changes nothing. Refuses a setting that another file gives another value.
    Settings(const Request& request, const std::string& main_file, config::Config loaded);

    // With the drop-ins.
    const config::Config& config() const { return config_; }

    // Writes the drop-ins and reloads the daemon. If it refuses them, they are taken back.
    void apply(const Globals& globals, bool has_daemon, Report& report) const;

private:
    void plan(const std::string& main_file, const char* file_name, const char* key_path);
    void write_and_reload(const Globals& globals, bool reloads) const;
    void restore_tags(const Globals& globals, Report& report) const;

    config::Config wanted_;  // the defaults, but for what is asked
    config::Config config_;
    std::vector<GeneratedFile> files_;
};

}  // namespace hearsay::client::setup
