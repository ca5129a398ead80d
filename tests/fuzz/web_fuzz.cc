#include <arpa/inet.h>

#include <cctype>

#include "addons/web/host_header.h"
#include "base/bytes.h"
#include "base/insist.h"

// The Host header: the part of a request that hearsay-web parses itself, against DNS rebinding.
namespace hearsay::web {
namespace {

// The C library's opinion of a name without a port.
bool is_ours(std::string name) {
    in_addr address{};
    if (inet_pton(AF_INET, name.c_str(), &address) == 1) return true;
    for (char& letter : name) letter = static_cast<char>(std::tolower(letter));
    if (name.ends_with('.')) name.pop_back();
    return name == "localhost" || name == "status.example";
}

bool fits_in_dns_name(unsigned char byte) {
    return std::isalnum(byte) != 0 || byte == '.' || byte == '-' || byte == '_';
}

void check_host(std::string_view header) {
    static const std::vector<std::string> names{"Status.example"};
    INSIST(!is_known_host(header, {}) || is_known_host(header, names));
    // Whatever a browser may send for a domain is accepted exactly if it is one of ours.
    const std::string name(header.begin(), std::ranges::find_if_not(header, fits_in_dns_name));
    INSIST(is_known_host(name, names) == is_ours(name));
    INSIST(is_known_host(name + ":8080", names) == is_ours(name));
}

}  // namespace
}  // namespace hearsay::web

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::web::check_host(hearsay::text_of({data, size}));
    return 0;
}
