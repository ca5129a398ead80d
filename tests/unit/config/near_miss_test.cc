#include "config/text/near_miss.h"

#include "tests/catch.h"

namespace hearsay::config {

TEST_CASE("a dropped, doubled or swapped letter in a tag is a near miss") {
    const std::string tag = "site=paris";
    std::vector<std::string> slips{"site=Paris", " site=paris ", "site=paris.", "site=pa-ris"};
    for (std::size_t at = 0; at < tag.size(); ++at) {
        if (tag[at] == '=') continue;
        slips.push_back(std::string(tag).erase(at, 1));
        slips.push_back(std::string(tag).insert(at, 1, tag[at]));
        CHECK_FALSE(near_miss_of(std::string(tag).insert(at, "x"), {tag}));
        CHECK_FALSE(near_miss_of(std::string(tag).replace(at, 1, "x"), {tag}));
        if (at + 1 < tag.size() && tag[at + 1] != '=')
            slips.push_back(std::string(tag).replace(at, 2, {tag[at + 1], tag[at]}));
    }
    for (const std::string& slip : slips) CHECK(near_miss_of(slip, {"app=db", tag}) == tag);
}

TEST_CASE("other numbers, letters and words are meant as typed") {
    const std::set<std::string> tags{"rack=11",      "zone=eu-1a", "maintenance=no",
                                     "state=active", "site=eu",    "env=prod",
                                     "pool=cpu",     "app=web",    "job=webmail"};
    for (const char* const typed :
         {"rack=12", "rack=1", "zone=eu-1b", "maintenance=yes", "maintenance=on", "state=inactive",
          "site=es", "env=preprod", "env=prod2", "pool=gpu", "app=webmail", "job=web"})
        CHECK_FALSE(near_miss_of(typed, tags));
}

TEST_CASE("a pattern is a near miss if one correction makes it match") {
    const std::set<std::string> names{"db1", "db10", "Web-01"};
    CHECK(near_miss_of_pattern("bd1*", names) == "db1*");
    CHECK(near_miss_of_pattern("wbe-[01-20]", names) == "web-[01-20]");
    for (const char* const typed : {"db-1*", "db01*"})
        CHECK(near_miss_of_pattern(typed, names) == "db1");
    CHECK(near_miss_of("env=pr0d", {"env=prod"}) == "env=prod");
    for (const char* const typed : {"db2*", "bd2*", "mail*", "webmail*", "dc1*"})
        CHECK_FALSE(near_miss_of_pattern(typed, names));
}

}  // namespace hearsay::config
