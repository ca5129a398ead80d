#include <getopt.h>

#include <cstdio>
#include <exception>

#include "addons/services/dns/server.h"
#include "addons/services/names/table.h"
#include "config/for_user.h"
#include "config/text/endpoint.h"
#include "config/version.h"

namespace hearsay::services {
namespace {

constexpr int kExitUsage = 64;  // sysexits.h
constexpr std::uint16_t kPort = 4353;

constexpr const char* kUsage =
    "Usage: hearsay-dns [--user] [--listen ADDRESS[:PORT]]... [--names FILE]\n"
    "Answers for NAME.service.hearsay.internal, on 127.0.0.1:4353 unless told otherwise.\n"
    "See hearsay-dns(8).\n";

bool add_address(const char* text, std::vector<Endpoint>& addresses) {
    const auto at = config::parse_endpoint(text, kPort);
    if (at && at->port != 0) {
        addresses.push_back(*at);
        return true;
    }
    std::fprintf(stderr, "hearsay-dns: --listen %s: write it as 192.0.2.5:53 or [::1]:4353\n",
                 text);
    return false;
}

int start(int count, char** words) {
    config::take_user_option(count, words);
    const option options[] = {{"listen", required_argument, nullptr, 'l'},
                              {"names", required_argument, nullptr, 'n'},
                              {"version", no_argument, nullptr, 'v'},
                              {"help", no_argument, nullptr, 'h'},
                              {}};
    std::vector<Endpoint> addresses;
    std::string names = Installation::current().names_file();
    int letter = 0;
    while ((letter = getopt_long(count, words, "h", options, nullptr)) != -1 && letter != '?') {
        if (letter == 'l' && !add_address(optarg, addresses)) return kExitUsage;
        if (letter == 'n') names = optarg;
        if (letter == 'v') std::printf("hearsay-dns %s\n", config::kVersion);
        if (letter == 'h') std::fputs(kUsage, stdout);
        if (letter == 'v' || letter == 'h') return 0;
    }
    if (letter == '?' || optind < count) {
        std::fputs(kUsage, stderr);
        return kExitUsage;
    }
    if (addresses.empty()) addresses.push_back(Endpoint::ipv4(127, 0, 0, 1, kPort));
    try {
        serve_dns(addresses, names);
    } catch (const std::exception& error) {
        std::fprintf(stderr, "hearsay-dns: %s\n", error.what());
        return 1;
    }
}

}  // namespace
}  // namespace hearsay::services

int main(int count, char** words) { return hearsay::services::start(count, words); }
