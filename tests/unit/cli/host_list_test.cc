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

TEST_CASE("a list selects the hosts that it names, as people keep it") {
    const std::vector<std::string> hosts{"web1", "db[01-03]"};
    const char* const ini =
        "web1 ansible_user=root\n[db]\ndb[01:03] port=5 a=b\n[db:vars]\nx=1\n[all:children]\ndb\n";
    const char* const yaml =
        "---\nall:\n  hosts:\n    web1:\n      ansible_host: web2\n  vars:\n    hosts:\n"
        "      web3:\n  children:\n    db:\n      hosts:\n        \"db[01:03]\":\n    none: {}\n";
    for (const char* const file :
         {"* web1\n* db[01-03]\n", "- web1\n\xe2\x80\xa2 db[01-03]", "1. web1\n2) db[01-03]\n",
          "web1\n; web2\n;web3\n// web4\ndb[01-03]", "root@web1\nssh://ann@db[01-03]:2222\n", ini,
          yaml})
        CHECK(parse_host_list(file, "hosts") == hosts);
    for (const std::string word :
         {"*", "@ops", "[fd00::1]:4327", "fd00::1", "10.0.0.1:4327", "[1-3]"})
        CHECK(parse_host_list(word, "hosts") == std::vector{word});
}

TEST_CASE("a line of a file that may be meant as a condition is refused") {
    for (const std::string line :
         {"role=web,env=test", "web1 env=test", "!web1", "&env=test", "web1 *", "* ",
          "* # db2 later", "**web1**", "db-[a:f]", "root@"}) {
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
