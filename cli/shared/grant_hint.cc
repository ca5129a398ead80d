#include "cli/shared/grant_hint.h"

#include "base/installation.h"
#include "cli/shared/sending.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

// A host does not tell others whom it allows, so the line must not replace its current senders.
std::string grant_hint(const std::vector<std::string>& hosts, const std::string& sender,
                       const std::string& options, const std::string& remark) {
    if (hosts.empty()) return "";
    const std::string command = "\n  " + config::hint::sudo() + "hearsay ";
    return "hearsay: to allow it, run on " + some_of(hosts) + ":" + command + "setup " + options +
           " --add\n" + remark +
           "If a role such as @ops is allowed there, give that to the sender instead, on a "
           "keeper:" +
           command + "network role ROLE " + sender + "\n";
}

}  // namespace

std::string run_grant_hint(const std::vector<std::string>& hosts, const std::string& sender) {
    // Without root, commands cannot run as the default account.
    if (Installation::current().is_of_user)
        return grant_hint(hosts, sender, "--allow-run " + sender + " --run-as \"$(id -un)\"", "");
    return grant_hint(hosts, sender, "--allow-run " + sender,
                      "Commands then run as nobody; --run-as USER chooses another account.\n");
}

std::string files_grant_hint(const std::vector<std::string>& hosts, const std::string& sender) {
    return grant_hint(hosts, sender, "--allow-files " + sender, "");
}

}  // namespace hearsay::client
