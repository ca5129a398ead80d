#include "cli/shared/host_list.h"

#include "tests/catch.h"

namespace hearsay::client {
namespace {

// "NAME at ADDRESS" where it has one.
std::vector<std::string> words_in(const std::string& file, const std::string& group = "all") {
    std::vector<std::string> words;
    for (const HostEntry& entry : parse_host_list(file).entries_of(group))
        words.push_back(entry.word + (entry.address.empty() ? "" : " at " + entry.address));
    return words;
}

// 0: it is read.
std::size_t refused_line(const std::string& file) {
    try {
        words_in(file);
    } catch (const LineMistake& mistake) {
        return mistake.line;
    }
    return 0;
}

TEST_CASE("a file of hosts is read however it was saved") {
    const std::vector<std::string> hosts{"web1", "db[1,3]", "twin#abcd"};
    const std::string plain = "web1\ndb[1,3]\ntwin#abcd";
    for (const std::string& file : std::vector<std::string>{
             plain, "\xef\xbb\xbfweb1\r\n\r\ndb[1,3]\r\ntwin#abcd\r\n",
             "web1\rdb[1,3]\rtwin#abcd\r", "web1, db[1,3];\ttwin#abcd",
             "```text\n" + plain + "\n```\n", R"("web1","db[1,3]","twin#abcd")",
             "# f\u00fcr Bernd\n  web1 # role=web\n#web2\ndb[1,3]\xc2\xa0\ntwin#abcd\n",
             "\"web1\",\n\"db[1,3]\",\n,\n'twin#abcd'"})
        CHECK(words_in(file) == hosts);
    CHECK(words_in("place=Hall 2, left\n") == std::vector<std::string>{"place=Hall 2, left"});
    CHECK(words_in("\n# none\n").empty());
}

TEST_CASE("a file of hosts that is not UTF-8 is refused with its line") {
    using namespace std::string_literals;
    CHECK(refused_line("web1\n# f\xfcr alle\n") == 2);
    CHECK(refused_line("\xff\xfe#\0\n\0"s) == 1);
    CHECK(refused_line("#\0 \0w\0"s) == 1);
}

TEST_CASE("a list selects the hosts that it names, as people keep it") {
    const std::vector<std::string> hosts{"web1", "db[01-03]"};
    const char* const ini =
        "web1 ansible_user=root\n[db]\ndb[01:03] port=5 a=b\n[db:vars]\nx=1\n[all:children]\ndb\n";
    const char* const yaml =
        "---\nall:\n  hosts:\n    web1:\n      ansible_user: web2\n  vars:\n    hosts:\n"
        "      web3:\n  children:\n    db:\n      hosts:\n        \"db[01:03]\":\n    none: {}\n";
    for (const char* const file :
         {"* web1\n* db[01-03]\n", "- web1\n\xe2\x80\xa2 db[01-03]", "1. web1\n2) db[01-03]\n",
          "web1\n; web2\n;web3\n// web4\ndb[01-03]", "root@web1\nssh://ann@db[01-03]:2222\n", ini,
          yaml})
        CHECK(words_in(file) == hosts);
    for (const std::string word :
         {"*", "@ops", "[fd00::1]:4327", "fd00::1", "10.0.0.1:4327", "[1-3]"})
        CHECK(words_in(word) == std::vector{word});
}

TEST_CASE("a line of a file that may be meant as a condition is refused") {
    for (const std::string line :
         {"role=web,env=test", "web1 env=test", "!web1", "&env=test", "web1 *", "* ",
          "* # db2 later", "**web1**", "db-[a:f]", "root@"})
        CHECK(refused_line("db1\n" + line) == 2);
}

TEST_CASE("the address of a host is found wherever an inventory gives it") {
    for (const char* const file :
         {"db1 ansible_host=db1.test", "db1 ansible_ssh_host=db1.test,",
          "[db]\ndb1\tnote=\"a #b\" ansible_host='db1.test' # ansible_host=old\n",
          "[db]\ndb1 old_ansible_host=x\n[db:vars]\nansible_host = db1.test\n",
          "[db]\ndb[1:1]\n[all:vars]\nansible_host=\"{{ inventory_hostname }}.test\"\n",
          "[d]\ndb1\n[a:children]\nd\n[a:vars]\nansible_host=db1.test\n[all:vars]\nansible_host=x",
          "[db]\ndb1 ansible_host=db1.test\n[db:vars]\nansible_host=x\n",
          "all:\n hosts:\n  db1:\n   ansible_host: db1.test\n   peer:\n    ansible_host: x\n",
          "all:\n  hosts:\n    db1: {ansible_port: 22, \"ansible_host\": \"db1.test\"}\n",
          "db:\n  vars:\n    ansible_host: '{{inventory_hostname}}.test'\n  hosts:\n    db1:\n"})
        CHECK(words_in(file) == std::vector<std::string>{"db1 at db1.test"});
    CHECK(words_in("[a]\ndb1 ansible_host=::1\n[b]\ndb[1:2]\n", "b") ==
          std::vector<std::string>{"db1 at ::1", "db2"});
    CHECK(
        words_in("a:\n  hosts:\n    db1: &x\n      ansible_host: ::1\nb:\n  hosts:\n    db2: *x\n",
                 "b") == std::vector<std::string>{"db2 at *x"});
    CHECK(words_in("db1 ansible_host=::1\n[all:vars]\nhearsay_match=name\n") ==
          std::vector<std::string>{"db1"});
}

TEST_CASE("a group has its hosts and those of its children") {
    for (const char* const file :
         {"[web:hosts]\nweb1\n[db]\ndb1\n[other]\nx\n[app:children]\nweb\ndb\napp\n",
          "all:\n  children:\n    app:\n      children:\n        web:\n          hosts:\n          "
          "  web1:\n"
          "        db:\ndb:\n  hosts:\n    db1:\nother:\n  hosts:\n    x:\n"}) {
        CHECK(words_in(file) == std::vector<std::string>{"web1", "db1", "x"});
        CHECK(words_in(file, "app") == std::vector<std::string>{"web1", "db1"});
        CHECK(words_in(file, "db") == std::vector<std::string>{"db1"});
    }
}

TEST_CASE("no line of an inventory that may name a host is skipped") {
    for (const char* const file :
         {"db1\n[web:host]\nweb1\n", "[web:vars]\nweb1\n", "[web:children]\nweb1\n",
          "[web]\nweb1 web2 ansible_user=root\n", "web:\n  web1:\n  hosts:\n    web2:\n",
          "[a]\nx\n[b]\nx\n[a:vars]\nansible_host=::1\n[b:vars]\nansible_host=::2\n"})
        CHECK(refused_line(file) == 2);
}

}  // namespace
}  // namespace hearsay::client
