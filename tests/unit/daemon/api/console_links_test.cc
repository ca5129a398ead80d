#include "daemon/api/access/console_links.h"

#include "tests/catch.h"

namespace hearsay::host {
namespace {

TEST_CASE("a link to the console ends after twelve hours", "[rights]") {
    constexpr std::uint64_t kEndMs = 5 + 12 * 3'600'000;
    ConsoleLinks links;
    const std::string key = links.add({1000, 50, {7}}, 5);
    CHECK(links.user_of(key, kEndMs - 1).value_or(Peer{}).groups == std::vector<gid_t>{7});
    CHECK_FALSE(links.user_of(key, kEndMs));
    CHECK_FALSE(links.user_of("", 5));
    CHECK_FALSE(links.user_of(key.substr(1), 5));
}

TEST_CASE("many links of one user end only that user's oldest", "[rights]") {
    ConsoleLinks links;
    const std::string of_other = links.add({1001, 50, {}}, 0);
    const std::string oldest = links.add({1000, 50, {}}, 0);
    const std::string second = links.add({1000, 50, {}}, 0);
    for (std::size_t count = 2; count <= ConsoleLinks::kPerUserMax; ++count)
        links.add({1000, 50, {}}, 0);
    CHECK_FALSE(links.user_of(oldest, 0));
    CHECK(links.user_of(second, 0));
    CHECK(links.user_of(of_other, 0));
}

}  // namespace
}  // namespace hearsay::host
