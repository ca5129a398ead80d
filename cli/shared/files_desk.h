#pragma once

#include "addons/files/local/line.h"
#include "client/hearsay.hpp"
#include "platform/json.h"

namespace hearsay::client {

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

// For the "ticket" of a request that shares or removes: shows the service that the daemon lets this
// user publish offers. Throws Error if it does not.
std::string desk_ticket(Client& daemon, const std::string& own_key);

}  // namespace hearsay::client
