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

TEST_CASE("a removal on one host outranks the version that it removes, and no later one") {
    Offer removal;
    removal.name = "a";
    removal.version = 5;
    removal.is_local = true;
    removal = Offer::read({"m", "", "", ""}, removal.payload());
    Offer share;
    share.envelope.id = "z";
    share.version = 5;
    CHECK(removal.is_newer_than(share));
    ++share.version;
    CHECK(share.is_newer_than(removal));
}

TEST_CASE("an offer ends with its own lifetime or with its message, whichever is first") {
    Offer offer;
    offer.envelope = {"m", "", "", "1970-01-01T00:00:10.000Z", 3601};
    CHECK(offer.until_ms() == 3'611'000);
    offer.lifetime_ms = 5000;
    CHECK(offer.until_ms() == 15'000);
    offer.lifetime_ms = 7'200'000;
    CHECK(offer.until_ms() == 3'611'000);
}

TEST_CASE("a selection covers another only if its words prove it") {
    CHECK(covers({}, {"app=web"}));
    CHECK(covers({}, {}));
    CHECK(covers({"@db", "app=web"}, {"app=web"}));
    CHECK_FALSE(covers({"app=web"}, {}));
    CHECK_FALSE(covers({"app=web"}, {"@db", "app=web"}));
}

}  // namespace
}  // namespace hearsay::files
