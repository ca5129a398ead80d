#include "cli/shared/host_list.h"

#include "cli/shared/visit.h"
#include "tests/catch.h"

namespace hearsay::client {
namespace {

TEST_CASE("a file of hosts is read however it was saved") {
    const std::vector<std::string> hosts{"web1", "db[1,3]", "twin#abcd"};
    const std::string plain = "web1\ndb[1,3]\ntwin#abcd";
    std::string utf16 = "\xff\xfe";
    for (const char letter : plain) utf16 += std::string{letter, '\0'};
    for (const std::string& file : std::vector<std::string>{
             plain, utf16, "\xef\xbb\xbfweb1\r\n\r\ndb[1,3]\r\ntwin#abcd\r\n",
             "web1\rdb[1,3]\rtwin#abcd\r", "web1, db[1,3];\ttwin#abcd",
             "# f\xfcr Bernd\n  web1 # role=web\n#web2\ndb[1,3]\xc2\xa0\ntwin#abcd\n",
             "\"web1\",\n\"db[1,3]\",\n,\n'twin#abcd'"})
        CHECK(parse_host_list(file, "hosts") == hosts);
    CHECK(parse_host_list("place=Hall 2, left\n", "hosts") ==
          std::vector<std::string>{"place=Hall 2, left"});
    CHECK(parse_host_list("\n# none\n", "hosts").empty());
}

TEST_CASE("a line of a file that may be meant as a condition is refused") {
    for (const std::string line : {"role=web,env=test", "web1 env=test", "!web1", "&env=test"}) {
        std::string text;
        try {
            parse_host_list("db1\n" + line, "hosts");
        } catch (const Stop& stop) {
            text = stop.text;
        }
        CHECK_THAT(text, Catch::StartsWith("hosts: line 2 "));
    }
}

}  // namespace
}  // namespace hearsay::client
