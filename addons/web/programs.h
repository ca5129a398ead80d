#pragma once

#include <optional>
#include <string>

#include "addons/web/inquiry.h"
#include "platform/json.h"

namespace hearsay::web {

// The programs of all hosts: at most a thousand, those with a problem first, and never with the
// text of an error.
class ProgramList {
public:
    // `socket`: the daemon's path. Why the list is unknown or incomplete goes to `unknown`.
    // Throws client::Error.
    Json json(const std::string& socket, Json& unknown);

private:
    void take(const std::string& reply);

    std::optional<Inquiry> inquiry_;
    Json list_ = Json::object();
    std::string problem_;
};

}  // namespace hearsay::web
