#include <getopt.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "addons/services/checker/names_file.h"
#include "addons/services/checker/offering.h"
#include "addons/services/view/offers.h"
#include "config/for_user.h"
#include "config/version.h"

namespace hearsay::services {
namespace {

constexpr int kExitUsage = 64;  // sysexits.h
// A turn that hangs for so long ends the program, and with it verdicts that nobody renews.
constexpr unsigned kTurnSecondsMax = 60;

constexpr const char* kUsage =
    "Usage: hearsay-services [--user] [--services FOLDER] [--names FILE] [--socket PATH]\n"
    "Checks and offers what /etc/hearsay/services.d names, and keeps the names of all services of\n"
    "the network for this host. See hearsay-services(8).\n";

struct Places {
    std::string services = Installation::current().services_folder();
    std::string names = Installation::current().names_file();
    std::string socket;
};

void tell_trouble(const Lookout& lookout, std::string& told) {
    if (lookout.is_answering()) told.clear();
    if (lookout.fd() >= 0 || told == lookout.trouble().what()) return;
    told = lookout.trouble().what();
    std::fprintf(stderr, "waiting for hearsayd: %s\n", told.c_str());
}

// Any signal may end it: the daemon takes back what it held, and probes end with it.
[[noreturn]] void serve(const Places& places) {
    Lookout lookout(places.socket, {kServiceKeys});
    NamesFile names(places.names, lookout);
    Offering offering(places.services, lookout);
    for (std::string told;;) {
        alarm(kTurnSecondsMax);
        lookout.advance();
        tell_trouble(lookout, told);
        names.advance();
        offering.advance();
        std::vector<pollfd> descriptors{{lookout.fd(), POLLIN, 0}};
        offering.add_descriptors(descriptors);
        const Span wait =
            std::clamp(offering.next_deadline() - moment_now(), Span{}, Lookout::kTick);
        poll(descriptors.data(), descriptors.size(), static_cast<int>(wait.count()));
    }
}

int start(int count, char** words) {
    config::take_user_option(count, words);
    const option options[] = {
        {"services", required_argument, nullptr, 'f'}, {"names", required_argument, nullptr, 'n'},
        {"socket", required_argument, nullptr, 's'},   {"version", no_argument, nullptr, 'v'},
        {"help", no_argument, nullptr, 'h'},           {}};
    Places places;
    int letter = 0;
    while ((letter = getopt_long(count, words, "h", options, nullptr)) != -1 && letter != '?') {
        if (letter == 'f') places.services = optarg;
        if (letter == 'n') places.names = optarg;
        if (letter == 's') places.socket = optarg;
        if (letter == 'v') std::printf("hearsay-services %s\n", config::kVersion);
        if (letter == 'h') std::fputs(kUsage, stdout);
        if (letter == 'v' || letter == 'h') return 0;
    }
    if (letter == '?' || optind < count) {
        std::fputs(kUsage, stderr);
        return kExitUsage;
    }
    signal(SIGPIPE, SIG_IGN);  // whoever read the log has gone
    try {
        serve(places);
    } catch (const std::exception& error) {
        std::fprintf(stderr, "hearsay-services: %s\n", error.what());
        return 1;
    }
}

}  // namespace
}  // namespace hearsay::services

int main(int count, char** words) { return hearsay::services::start(count, words); }
