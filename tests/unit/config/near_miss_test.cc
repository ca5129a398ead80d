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

TEST_CASE("three or more letters abbreviate a value, and digits never do") {
    const std::string value = "production";
    for (std::size_t size = 0; size <= value.size(); ++size) {
        const std::string part = value.substr(0, size);
        const bool is_short_for_it = size >= 3 && size < value.size();
        CHECK(abbreviates_tag("env=" + part, "env=production") == is_short_for_it);
        CHECK(abbreviates_tag("env=eu-" + part + "2", "env=eu-production2") == is_short_for_it);
        CHECK_FALSE(abbreviates_tag("env=production", "env=" + part));
        CHECK_FALSE(abbreviates_tag("app=" + part, "env=production"));
        CHECK_FALSE(abbreviates_tag(part + "=yes", "production=yes"));
        CHECK_FALSE(abbreviates_tag("rack=" + std::string(size, '1'), "rack=1111111111"));
    }
    for (const char* const tag : {"env=prod2", "env=prod-eu", "env=preprod"})
        CHECK_FALSE(abbreviates_tag("env=prod", tag));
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
