#include "os/service_main.h"

#include <sysexits.h>

#include <csignal>
#include <cstdio>

#include "config/for_user.h"
#include "config/text/escape.h"
#include "os/standard_streams.h"

namespace hearsay::os {

int service_main(CommandLine line, int count, char** words, const std::function<void()>& serve) {
    reserve_standard_streams();
    bool is_for_user = false;
    line.options.push_back(flag_option("user", is_for_user));
    if (const auto exit_code = parse_arguments(line, count, words)) return *exit_code;
    std::signal(SIGPIPE, SIG_IGN);  // whoever read the log has gone
    std::signal(SIGXFSZ, SIG_IGN);  // a file size limit is handled like a full disk
    try {
        if (is_for_user) config::use_installation_of_user();
    } catch (const std::runtime_error& error) {
        report_failure(line.program, error);
        return EX_CONFIG;
    }
    try {
        serve();
        return 0;
    } catch (const std::exception& error) {
        return report_failure(line.program, error);
    }
}

int report_failure(const char* program, const std::exception& error) {
    std::fprintf(stderr, "%s: %s\n", program, config::printable(error.what()).c_str());
    return 1;
}

}  // namespace hearsay::os
