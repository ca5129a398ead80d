#include "cli/shared/secret_output.h"

#include <unistd.h>

#include <cstdio>

#include "cli/shared/visit.h"

namespace hearsay::client {

void print_secret(const char* name, const std::string& secret, const std::string& advice) {
    const bool is_on_screen = isatty(STDOUT_FILENO) != 0;
    if (!is_on_screen && !advice.empty())
        advise(advice + "\nThe " + name + ", on standard output:\n");
    std::printf("%s\n", secret.c_str());
    if (is_on_screen) advise(advice);
}

}  // namespace hearsay::client
