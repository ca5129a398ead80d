#pragma once

#include <string>

#include "client/hearsay.hpp"
#include "platform/clock.h"
#include "platform/json.h"

namespace hearsay::web {

// What `hearsay files` lists, from the socket of this host's hearsay-files. Sealed files are only
// counted, whatever this program's user may read, because the page has no password.
class FileList {
public:
    // Null if the service cannot be asked; then problem() says why.
    const Json& json(client::Client& daemon);
    const std::string& problem() const { return problem_; }

private:
    Json list_;
    std::string problem_;
    platform::Moment ask_at_;
};

}  // namespace hearsay::web
