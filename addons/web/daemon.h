#pragma once

#include <string>

#include "addons/web/files.h"
#include "addons/web/groups.h"
#include "addons/web/jobs.h"
#include "addons/web/kept.h"
#include "addons/web/links.h"
#include "addons/web/periodic.h"
#include "addons/web/programs.h"
#include "addons/web/runs.h"
#include "api/selection.h"

namespace hearsay::web {

// What the daemon of this host says, as the texts that hearsay-web gives out. It is only asked,
// never told anything. When it does not answer, the texts say so.
class Daemon {
public:
    // Empty: $HEARSAY_SOCKET or the default.
    explicit Daemon(const std::string& socket) : socket_(socket), links_(socket) {}

    // For the page: JSON that only it reads, and that may change with it. It has the workers'
    // errors that the user of the link with this key may read; with an empty key, none.
    std::string state(const std::string& key);
    // Likewise, for the page of a queue that the last state() has listed.
    std::string jobs(const std::string& queue, const std::string& key);
    // Whether `hearsay console` has printed a link with this key that has not expired.
    bool has_link(const std::string& key) const;
    std::string metrics() const;
    // "ok", or what is wrong.
    std::string health() const;

private:
    Json ask_state(const std::string& key);

    std::string socket_;
    Links links_;
    Periodic<api::Selection> all_hosts_;
    ProgramList programs_;
    JobLists jobs_;
    GroupList groups_;
    KeptList kept_;
    RunList runs_;
    FileList files_;
};

inline constexpr const char* kHealthy = "ok\n";

}  // namespace hearsay::web
