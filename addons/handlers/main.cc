#include <signal.h>

#include <cstdio>
#include <string_view>

#include "addons/handlers/service.h"
#include "cli/shared/visit.h"
#include "config/for_user.h"
#include "config/version.h"

namespace hearsay::handlers {
namespace {

constexpr int kExitUsage = 64;  // sysexits.h

constexpr const char* kUsage =
    "Usage: hearsay-handlers [--user] [--handlers FOLDER] [--state FOLDER] [--run FOLDER]\n"
    "                        [--socket PATH]\n"
    "Runs the commands of /etc/hearsay/handlers.d for messages. See hearsay-handlers(8).\n";

// The exit code when there is nothing more to do, else -1.
int parse(int count, char** words, Places& places) {
    const std::pair<std::string_view, std::string*> options[] = {{"--handlers", &places.handlers},
                                                                 {"--state", &places.state},
                                                                 {"--run", &places.run},
                                                                 {"--socket", &places.socket}};
    for (int i = 1; i < count; ++i) {
        const std::string_view word = words[i];
        std::string* value = nullptr;
        for (const auto& [name, place] : options)
            if (word == name && i + 1 < count) value = place;
        if (value != nullptr) {
            *value = words[++i];
        } else if (word == "--version") {
            std::printf("hearsay-handlers %s\n", config::kVersion);
            return 0;
        } else if (word == "--help") {
            std::fputs(kUsage, stdout);
            return 0;
        } else {
            std::fprintf(stderr, "hearsay-handlers: %s is not understood\n%s", words[i], kUsage);
            return kExitUsage;
        }
    }
    return -1;
}

int start(int count, char** words) {
    config::take_user_option(count, words);
    Places places;
    if (const int code = parse(count, words, places); code >= 0) return code;
    signal(SIGPIPE, SIG_IGN);  // whoever read the log has gone
    signal(SIGXFSZ, SIG_IGN);  // a limit on files is as a full disk
    try {
        if (Installation::current().is_of_user)
            for (const std::string& folder : {places.state, places.run})
                config::make_private_folder(folder);
        Service(places).run();
        return 0;
    } catch (const client::Stop& stop) {
        // By a signal that asked for it.
        if (stop.exit_code > 128) return 0;
        std::fprintf(stderr, "hearsay-handlers: %s\n", stop.text.c_str());
    } catch (const std::exception& error) {
        std::fprintf(stderr, "hearsay-handlers: %s\n", error.what());
    }
    return 1;
}

}  // namespace
}  // namespace hearsay::handlers

int main(int count, char** words) { return hearsay::handlers::start(count, words); }
