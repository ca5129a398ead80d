#pragma once

#include "addons/services/checker/check.h"
#include "platform/daemon_watcher.h"

namespace hearsay::services {

// What this host offers: a Check for each file of the folder, and their verdicts told to all hosts.
// A file that gets a mistake goes on as it was.
//
// The value of a service outlives this program, so that others can say who is missing. It counts
// only beside a held value with the same token.
class Offering {
public:
    Offering(std::string folder, DaemonWatcher& lookout)
        : folder_(std::move(folder)), lookout_(lookout) {}

    void advance();
    void add_descriptors(std::vector<pollfd>& descriptors) const;
    Moment next_deadline() const;

private:
    void read_folder();
    void tell();
    std::string value_for(const Check& check) const;

    std::string folder_;
    DaemonWatcher& lookout_;
    std::string run_ = random_token();
    std::map<std::string, config::Service> last_good_;  // by file
    std::vector<config::Problem> mistakes_;
    std::string problem_;
    std::map<std::string, Check> checks_;  // by key
    Moment read_at_;
    Moment tell_at_;
};

}  // namespace hearsay::services
