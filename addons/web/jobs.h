#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "addons/web/inquiry.h"
#include "api/queues.h"
#include "platform/json.h"

namespace hearsay::web {

// The running, retrying and failed jobs of the queues whose pages are open, without payloads.
// Anybody can name a queue, so only those that exist are asked for, and only a few at a time.
class JobLists {
public:
    // `socket`: the daemon's path. Forgets the queues at which nobody looks any more.
    void note_queues(const std::string& socket, const std::vector<api::Queue>& queues);
    // `unknown` in it says why there are no jobs to show. Throws client::Error.
    Json json(const std::string& queue, const std::string& key);

private:
    struct Viewed {
        Viewed(const std::string& socket, const std::string& queue, const std::string& key);

        Inquiry inquiry;
        Json jobs;
    };

    std::string socket_;
    std::set<std::string> names_;
    std::map<std::pair<std::string, std::string>, Viewed> viewed_;  // by queue and key of the link
};

}  // namespace hearsay::web
