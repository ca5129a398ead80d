#pragma once

#include "addons/files/local/line.h"
#include "cli/shared/json.h"
#include "client/hearsay.hpp"
#include "config/settings/config.h"

namespace hearsay::client {

// As the daemon has it. hearsay-files reads no file, so the two cannot differ.
config::Config config_in_force(Client& daemon);

// One request to this host's hearsay-files. What fails or is refused throws files::Trouble.
class FilesDesk {
public:
    explicit FilesDesk(Client& daemon, std::chrono::seconds patience = std::chrono::minutes(2));

    Json ask(const Json& request);
    Json next_reply();
    files::Line& line() { return line_; }

private:
    files::Line line_;
};

}  // namespace hearsay::client
