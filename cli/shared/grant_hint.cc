#include "cli/shared/grant_hint.h"

#include "base/installation.h"
#include "cli/shared/sending.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

// A host does not tell others whom it allows, so the line cannot include its current senders.
std::string grant_hint(const std::vector<std::string>& hosts, const std::string& options,
                       const std::string& remark) {
    if (hosts.empty()) return "";
    return "hearsay: to allow it, run on " + some_of(hosts) + ":\n  " + config::hint::sudo() +
           "hearsay setup " + options + "\n" + remark +
           "If setup already allows other senders there, list them too, separated by commas.\n";
}

}  // namespace

std::string run_grant_hint(const std::vector<std::string>& hosts, const std::string& sender) {
    // Without root, commands cannot run as the default account.
    if (Installation::current().is_of_user)
        return grant_hint(hosts, "--allow-run " + sender + " --run-as \"$(id -un)\"", "");
    return grant_hint(hosts, "--allow-run " + sender,
                      "Commands then run as nobody; --run-as USER chooses another account.\n");
}

std::string files_grant_hint(const std::vector<std::string>& hosts, const std::string& sender) {
    return grant_hint(hosts, "--allow-files " + sender, "");
}

}  // namespace hearsay::client
