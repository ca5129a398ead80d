#include "config/load.h"
#include "config/show.h"
#include "tests/catch.h"
#include "tests/unit/config/files.h"

namespace hearsay::config {
namespace {

std::string lines_of(const std::vector<Problem>& problems) {
    std::string text;
    for (const Problem& problem : problems) text += to_text(problem) + "\n";
    return text;
}

TEST_CASE("the topic tables of all files add up and are shown as tables", "[config][topic]") {
    const ScratchDirectory folder;
    const std::string main = folder.write(
        "hearsay.toml", "[api]\nrunners = ['@sudo']\n[[api.topic]]\nmatch = 'a/*'\nread = ['ann']");
    folder.write("conf.d/b.toml",
                 "[[api.topic]]\nMatch = 'b'\nwrite = ['@ops', 'bob']\n"
                 "[[api.topic]]\nmatch = 'a/*'\nwrite = ['cy']\n");
    folder.write("conf.d/c.toml", "[api]\ntopic = []\n");
    const Loaded loaded = load_files(main);
    INFO(lines_of(loaded.problems) + lines_of(loaded.doubts));
    CHECK(loaded.is_good());
    CHECK(loaded.doubts.empty());
    const std::vector<Api::Topic> expected{
        {"a/*", {"ann"}, {}}, {"b", {}, {"@ops", "bob"}}, {"a/*", {}, {"cy"}}};
    CHECK(loaded.config.api.topics == expected);
    CHECK(show(loaded.config).ends_with("\n[[api.topic]]\nmatch = \"a/*\"\nwrite = [\"cy\"]\n"));
    CHECK(load_text(show(loaded.config), "shown").config.api == loaded.config.api);

    const std::string last =
        folder.write("conf.d/d.toml", "[[api.topic]]\nmatch = 'd'\nread = ['ann',\n 'a b']\n");
    CHECK(lines_of(load_files(main).problems).starts_with(last + ":4:2: api.topic: \"a b\" is"));
}

TEST_CASE("a mistake in a topic table is reported with its line", "[config][topic]") {
    const std::pair<const char*, const char*> mistakes[] = {
        {"\n[[api.topic]]\nread = ['a']", "f:2:1: api.topic: this table has no match"},
        {"[api.topic]\nmatch = 'a'", "f:1:1: api.topic: each table begins with [[api.topic]]"},
        {"[[api.topics]]\nmatch = 'a'", "did you mean \"topic\"?"},
        {"[[topic]]\nmatch = 'a'", "did you mean \"api.topic\"?"},
        {"[[api.topic]]\nmatch = 'a'\nreed = ['a']", "f:3:8: api.topic: unknown key \"reed\""},
        {"[[api.topic]]\nmatch = 'a'\nrunners = ['a']", "above the first [[api.topic]]"},
        {"[[api.topic]]\nmatch = 'a'\nread = 'a'", "f:3:8: api.topic.read: expected a list"},
        {"[[api.topic]]\nmatch = 'a'\nwrite = [-1]", "f:3:10: api.topic.write: expected a string"},
        {"[[api.topic]]\nmatch = ['a']", "f:2:9: api.topic.match: expected one pattern"},
        {"[[api.topic]]\nmatch = ''", "f:2:9: api.topic: \"\" is not a topic pattern"},
        {"[[api.topic]]\nmatch = 'a'\nMATCH = 'b'", "api.topic.match: given twice"},
        {"[api]\ntopic = 'db/*'", "f:2:9: api.topic: expected a table"},
        {"[api]\ntopic = ['db/*']", "f:2:10: api.topic: expected a table"},
        {"[api]\nkeepers = 'root'", "did you mean keepers = [\"root\"]?"},
        {"[api]\nrunners = ['a b']", "f:2:12: api.runners: \"a b\" is neither a user such as"},
        {"[api]\nrunners = ['a@']", "f:2:12: api.runners: \"a@\" is neither a user such as"},
        {"[files]\ngroup = '@adm'", "f:2:9: files.group: \"@adm\" is not the name of a group"}};
    for (const auto& [text, message] : mistakes) {
        const std::string said = lines_of(load_text(text, "f").problems);
        INFO(text << "\n" << said);
        CHECK(said.find(message) != said.npos);
    }
}

TEST_CASE("a list may name a user or a group with its domain") {
    CHECK(load_text("[api]\nrunners = ['ann.lee@corp.example', '@ops@corp.example']", "f")
              .problems.empty());
}

TEST_CASE("an empty list of users means root alone, also once it is shown", "[config][topic]") {
    const Api api =
        load_text("[api]\npublishers = []\n[[api.topic]]\nmatch = 'a'\nread = []", "f").config.api;
    CHECK(api.publishers == std::vector<std::string>{"root"});
    CHECK(api.topics == std::vector<Api::Topic>{{"a", {"root"}, {}}});
    CHECK(load_from_daemon("[api]\npublishers = []\n").config.api.publishers.empty());
    Config config;
    config.api = api;
    CHECK(load_text(show(config), "shown").config.api == api);
}

TEST_CASE("a topic table that may be meant otherwise is a warning", "[config][topic]") {
    const std::pair<const char*, const char*> doubts[] = {
        {"[[api.topic]]\nmatch = 'a'", "f:1:1: api.topic: has no effect"},
        {"[[api.topic]]\nmatch = 'a'\nread = []\nwrite = ['a']", "f:3:8: api.topic: an empty list"},
        {"[[api.topic]]\nmatch = 'a,b'\nread = ['a']", "each pattern needs its own table"},
        {"[[api.topic]]\nmatch = 'a/#'\nread = ['a']", "f:2:9: api.topic: \"a/#\" is matched lit"}};
    for (const auto& [text, message] : doubts) {
        const Loaded loaded = load_text(text, "f");
        const std::string said = lines_of(loaded.doubts);
        INFO(text << "\n" << said);
        CHECK(loaded.is_good());
        CHECK(said.find(message) != said.npos);
    }
}

}  // namespace
}  // namespace hearsay::config
