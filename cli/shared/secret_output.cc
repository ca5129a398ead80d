#include "cli/shared/secret_output.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "api/rules.h"
#include "config/text/hint.h"

namespace hearsay::client {
namespace {

bool are_streams_joined() {
    struct stat output {};
    struct stat errors {};
    return fstat(STDOUT_FILENO, &output) == 0 && fstat(STDERR_FILENO, &errors) == 0 &&
           output.st_dev == errors.st_dev && output.st_ino == errors.st_ino;
}

}  // namespace

void print_secret(const char* name, const std::string& secret, const std::string& advice) {
    const bool is_on_screen = isatty(STDOUT_FILENO) != 0;
    if (!is_on_screen && !advice.empty()) {
        const std::string label = std::string("The ") + name;
        advise(are_streams_joined() ? advice + "\n" + label + ", on standard output:\n"
                                    : label + " is on standard output.\n" + advice);
    }
    std::printf("%s\n", secret.c_str());
    if (is_on_screen) advise(advice);
}

std::string recovery_advice(const std::string& recovery_key) {
    const std::string keeper = config::hint::sudo() + "hearsay network keeper";
    if (isatty(STDERR_FILENO) == 0)
        return "\nThe admin recovery key is shown only at a terminal. Print it, and store it "
               "offline: " +
               keeper + " export\n";
    return "\nIf this host is ever lost, `" + keeper +
           " --recover` on another asks for this key.\n"
           "Admin recovery key. Store it offline: anyone who has it controls the network.\n  " +
           recovery_key + "\n";
}

// Once a network is closed, a token without an open invitation lets nobody in by itself.
std::string admission_advice(Visit& visit) {
    const auto rules = visit.ask<api::Rules>();
    const bool has_unnamed = std::ranges::count(rules.invitations, "", &api::Invitation::name) > 0;
    if (!rules.is_closed || (has_unnamed && rules.keeper.is_here)) return "";
    return "Hosts that join with this token wait for approval. For a token that admits them at "
           "once, run on a host with the admin key: " +
           config::hint::sudo() + "hearsay network token --new\n";
}

}  // namespace hearsay::client
