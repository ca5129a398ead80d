#pragma once

#include <string>
#include <vector>

#include "base/installation.h"
#include "cli/image/directory.h"
#include "cli/shared/visit.h"
#include "config/settings/config.h"

// What a host has on disk that a disk image must not have.
//
// A directory at its default path belongs to hearsay, as does a state directory of the account
// _hearsay: all in it goes, unless it is named safe. Another configured directory may be shared
// with other programs, so there only what hearsay has provably written goes.
namespace hearsay::client {

// In the state directory: what `restore` is about to put there, and what it has replaced.
inline constexpr const char* kUnpackedStateFolder = "restore.new";
inline constexpr const char* kReplacedStateFolder = "before-restore";

struct StateDirectory {
    Directory directory;
    std::string what;                      // for people: "the daemon's state"
    std::vector<std::string> to_delete{};  // names, in the order in which they are to go
    std::vector<std::string> kept{};       // named safe
    std::vector<std::string> foreign{};    // not hearsay's
};

struct Inventory {
    std::vector<StateDirectory> directories;
    std::vector<std::string> keeper_keys;    // paths
    std::vector<std::string> job_databases;  // likewise
    std::vector<std::string> links;          // in place of the daemon's files; their targets stay
    bool has_token = false;                  // that is kept
};

// Whether it begins as the daemon's files do.
bool is_state_file(const Directory& directory, const std::string& name);

// `file` is that of --config. Throws Stop, whose text begins with `outcome`.
config::Config config_of_stopped_daemon(const Globals& globals, const std::string& file,
                                        const std::string& outcome);

// Changes nothing. Throws Stop or std::system_error if the answer is not known.
Inventory take_inventory(const Installation& installation, const config::Config& config,
                         bool keeps_token);

}  // namespace hearsay::client
