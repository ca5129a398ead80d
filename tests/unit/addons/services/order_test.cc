#include "addons/services/names/order.h"

#include <sys/socket.h>

#include <span>
#include <string>

#include "tests/catch.h"

namespace hearsay::services {
namespace {

// `list`: words such as "a42", of a host, a family (4 or 6), and a rank or "-" for no route.
std::string with_first_host(const std::string& list, unsigned random) {
    NamedPlaces places{};
    for (std::size_t i = 0; i < list.size(); i += 4) {
        NamedPlace& place = places.at[places.count++];
        place.host[0] = list[i];
        place.family = list[i + 1] == '4' ? AF_INET : AF_INET6;
        place.address[0] = static_cast<std::uint8_t>(list[i + 2]);
    }
    choose_first_host(&places, random, [](const NamedPlace* place) -> int {
        return place->address[0] == '-' ? int{kRankUnroutable} : place->address[0] - '0';
    });
    std::string result;
    for (const NamedPlace& place : std::span(places.at, places.count))
        result += {place.host[0], place.family == AF_INET ? '4' : '6',
                   static_cast<char>(place.address[0]), ' '};
    return result.substr(0, result.size() - 1);
}

TEST_CASE("order: the chosen host keeps the fallbacks that are not sorted before it") {
    CHECK(with_first_host("a49 b45 c45 d40", 0) == "a49 b45 c45 d40");
    CHECK(with_first_host("a49 b45 c45 d40", 2) == "c45 b45 d40");
    CHECK(with_first_host("a49 b45 c45 d40", 3) == "d40");
    CHECK(with_first_host("a40 b40 c40", 1) == "b40 a40 c40");
}

TEST_CASE("order: IPv6 does not overtake a host without it, and a host counts once") {
    CHECK(with_first_host("a40 a61 b40", 1) == "b40 a40");
    CHECK(with_first_host("a49 a61 b61", 1) == "b61 a49 a61");
    CHECK(with_first_host("a40 a61 b40", 2) == "a40 a61 b40");
}

TEST_CASE("order: a host without a route is never chosen") {
    CHECK(with_first_host("a6- b41 c42", 0) == "b41 a6-");
    CHECK(with_first_host("a6- b6-", 1) == "a6- b6-");
}

}  // namespace
}  // namespace hearsay::services
