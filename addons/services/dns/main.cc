#include "addons/services/dns/server.h"
#include "addons/services/names/table.h"
#include "base/installation.h"
#include "config/text/endpoint.h"
#include "os/service_main.h"

namespace hearsay::services {
namespace {

constexpr std::uint16_t kPort = 4353;

constexpr const char* kUsage =
    "Usage: hearsay-dns [--user] [--listen ADDRESS[:PORT]]... [--names FILE]\n"
    "Answers DNS queries for NAME.service.hearsay.internal, on 127.0.0.1:4353 by default.\nSee "
    "hearsay-dns(8).\n";

std::string add_address(const std::string& text, std::vector<Endpoint>& addresses) {
    const auto at = config::parse_endpoint(text, kPort);
    if (!at || at->port == 0) return text + ": write it as 192.0.2.5:53 or [::1]:4353";
    addresses.push_back(*at);
    return "";
}

int start(int count, char** words) {
    std::vector<Endpoint> addresses;
    std::optional<std::string> names;
    const std::vector<os::Option> options{
        {"listen", [&](const std::string& text) { return add_address(text, addresses); }},
        os::text_option("names", names)};
    return os::service_main({"hearsay-dns", kUsage, options}, count, words, [&] {
        if (addresses.empty()) addresses.push_back(Endpoint::ipv4(127, 0, 0, 1, kPort));
        serve_dns(addresses, names.value_or(Installation::current().names_file()));
    });
}

}  // namespace
}  // namespace hearsay::services

int main(int count, char** words) { return hearsay::services::start(count, words); }
