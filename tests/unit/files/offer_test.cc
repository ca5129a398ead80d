#include "addons/files/store/offer.h"

#include "tests/catch.h"

namespace hearsay::files {
namespace {

TEST_CASE("offers of one name are ordered by version, then by message id") {
    const auto offer = [](std::uint64_t version, const char* id) {
        Offer made;
        made.version = version;
        made.envelope.id = id;
        return made;
    };
    CHECK(offer(2, "a").is_newer_than(offer(1, "b")));
    CHECK(offer(1, "b").is_newer_than(offer(1, "a")));
    CHECK_FALSE(offer(1, "a").is_newer_than(offer(1, "a")));
}

}  // namespace
}  // namespace hearsay::files
