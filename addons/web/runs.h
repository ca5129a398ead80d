#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "addons/web/periodic.h"
#include "api/runs.h"
#include "client/hearsay.hpp"
#include "platform/json.h"

namespace hearsay::web {

// The newest runs that this host started, and older ones that have not gone well recently, with the
// names of their hosts. Commands, reasons and output are left out whatever this program's user may
// read, because the page has no password.
class RunList {
public:
    // Throws client::Error.
    Json json(client::Client& daemon);

private:
    // These take a request for each run, so they are asked for again only when the run changes.
    struct Hosts {
        api::Entries<std::uint64_t> states;
        Json names_by_state = Json::object();
        std::string changed;
    };

    // Moves them out of known_ if they are current.
    Hosts take_hosts(client::Client& daemon, const api::Run& run);

    std::map<std::string, Hosts> known_;  // by run id
    Periodic<std::vector<api::Run>> unsuccessful_;
};

}  // namespace hearsay::web
