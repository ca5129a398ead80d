#pragma once

#include "addons/services/checker/check.h"
#include "platform/config_folder.h"
#include "platform/daemon_watcher.h"
#include "platform/health_report.h"

namespace hearsay::services {

// What this host offers: a Check for each file of the folder, and their verdicts told to all hosts.
//
// The value of a service outlives this program, so that others can say who is missing. It counts
// only beside a held value with the same token.
class Offering {
public:
    // `state`: as for ConfigFolder.
    Offering(std::string folder, const std::string& state, DaemonWatcher& lookout);

    void advance();
    void add_descriptors(std::vector<pollfd>& descriptors) const;
    Moment next_deadline() const;
    // Broken files, refused records and failing checks.
    std::vector<HealthReport::Problem> problems() const;

private:
    void update_checks();
    void tell();
    std::string value_for(const std::string& key, const Check& check) const;

    ConfigFolder folder_;
    DaemonWatcher& lookout_;
    std::string run_ = random_token();
    std::string problem_;
    std::map<std::string, Check> checks_;  // by key
    Moment read_at_;
    Moment tell_at_;
};

}  // namespace hearsay::services
