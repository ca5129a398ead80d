#include "config/handlers/handlers.h"

#include "tests/catch.h"

namespace hearsay::config {
namespace {

constexpr const char* kGood = R"([[on]]
topic = "deploy"
from = ["ci"]
run = ["/usr/local/bin/deploy", "--now"]
user = "deploy"
)";

// What is wrong with a text, one problem a line.
std::string wrong_with(const std::string& text) {
    std::string all;
    for (const Problem& problem : read_handlers(text, "/x/deploy.toml").problems)
        all += to_text(problem) + "\n";
    return all;
}

}  // namespace

TEST_CASE("a handler is read with its defaults, and the second of a file has a name of its own") {
    const HandlerFile file =
        read_handlers(std::string(kGood) + std::string(kGood) +
                          "timeout = \"10 min\"\nanswer = true\nagain = true\n",
                      "/x/deploy.toml");
    REQUIRE(file.problems.empty());
    REQUIRE(file.handlers.size() == 2);
    const Handler& first = file.handlers[0];
    CHECK(first == Handler{"deploy.toml",
                           1,
                           "deploy",
                           {"ci"},
                           {"/usr/local/bin/deploy", "--now"},
                           "deploy",
                           std::chrono::minutes(5),
                           false,
                           false});
    CHECK(file.handlers[1].name == "deploy.toml#2");
    CHECK(file.handlers[1].timeout == std::chrono::minutes(10));
    CHECK((file.handlers[1].answer && file.handlers[1].again));
}

TEST_CASE("a mistake in a handler is told with its line, its word and what is right") {
    const auto with = [](std::string_view line, const std::string& other) {
        std::string text = kGood;
        text.replace(text.find(line), line.size(), other);
        return wrong_with(text);
    };
    CHECK_THAT(with("topic", "topci"), Catch::Contains("deploy.toml:2") &&
                                           Catch::Contains("topci") &&
                                           Catch::Contains("did you mean \"topic\""));
    CHECK_THAT(with("[\"ci\"]", "\"ci db\""), Catch::Contains("from = [\"ci\", \"db\"]"));
    CHECK_THAT(with("/usr/local/bin/deploy", "deploy"),
               Catch::Contains("deploy.toml:4") && Catch::Contains("absolute path"));
    CHECK_THAT(with("user = \"deploy\"", ""), Catch::Contains("user is missing"));
    CHECK_THAT(with("user = \"deploy\"", "user = 7"), Catch::Contains("found the integer 7"));
    CHECK_THAT(with("user", "timeout = \"5\"\nuser"), Catch::Contains("deploy.toml:5"));
    CHECK_THAT(with("user", "again = \"yes\"\nuser"), Catch::Contains("true or false"));
    CHECK_THAT(with("user", "topic = \"x\"\nuser"), Catch::Contains("on.topic: given twice"));
    CHECK_THAT(with("[[on]]", "[on]"), Catch::Contains("[[on]]"));
    CHECK_THAT(wrong_with("# nothing yet\n"), Catch::Contains("is empty"));
    CHECK_THAT(wrong_with(std::string(10'000, '.')), Catch::Contains("dots"));
}

}  // namespace hearsay::config
