#include "addons/handlers/journal.h"

#include <sys/stat.h>

#include <fstream>

#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::handlers {

using State = Journal::State;

TEST_CASE(
    "a run that has begun and not ended is known after a restart, until its message expires") {
    const host::TemporaryFolder folder;
    const std::string file = folder / "runs";
    {
        Journal journal(file, 1000);
        journal.begin("a/0", "deploy.toml", 1000, 60'000);
        journal.begin("a/0", "other name", 1000, 60'000);
        journal.end("a/0", "deploy.toml");
        CHECK(journal.problem().empty());
    }
    std::ofstream(file, std::ios::app) << "end 61000 b";  // cut off by a crash of the host
    Journal journal(file, 2000);
    CHECK(journal.find("a/0", "deploy.toml") == State::ended);
    CHECK(journal.find("a/0", "other name") == State::begun);
    CHECK(journal.find("a/1", "deploy.toml") == State::unknown);
    const std::uint64_t later = 62'000 + Journal::kClocksApartMs;
    journal.begin("b/0", "deploy.toml", later - 2000, 60'000);  // expired here, and not everywhere
    CHECK(journal.find("a/0", "deploy.toml") == State::ended);
    journal.begin("c/0", "deploy.toml", later, 60'000);
    CHECK(journal.find("a/0", "deploy.toml") == State::unknown);
    CHECK(Journal(file, later).size() == 2);
}

TEST_CASE("all runs are remembered, not only the last, and never more than the bound") {
    const host::TemporaryFolder folder;
    const std::string file = folder / "runs";
    const auto is_known = [](const Journal& journal, std::size_t number) {
        return journal.find(std::to_string(number), "h") == State::ended;
    };
    std::size_t number = 0;
    Journal journal(file, 0);
    for (; number < Journal::kCountMax + 10; ++number) {
        journal.begin(std::to_string(number), "h", number, 60'000);
        journal.end(std::to_string(number), "h");
    }
    const Journal after_a_restart(file, number);
    for (const Journal* one : {static_cast<const Journal*>(&journal), &after_a_restart}) {
        CHECK(one->size() == Journal::kCountMax);
        CHECK((is_known(*one, 10) && is_known(*one, number / 2) && is_known(*one, number - 1)));
        CHECK_FALSE(is_known(*one, 9));
    }
}

TEST_CASE("a run that was cut off is told once, when its message will not come again") {
    const host::TemporaryFolder folder;
    const std::string file = folder / "runs";
    {
        Journal journal(file, 0);
        journal.begin("long/0", "h", 0, 60'000);
        journal.begin("done/0", "h", 0, 60'000);
        journal.end("done/0", "h");
        journal.begin("new/0", "h", 50'000, 60'000);
    }
    CHECK(Journal(file, 70'000).take_lost(70'000) == std::vector<std::string>{"long/0 h"});
    CHECK(Journal(file, 70'000).take_lost(70'000).empty());
}

TEST_CASE("the file of runs stays small, however many there are") {
    const host::TemporaryFolder folder;
    Journal journal(folder / "runs", 0);
    for (std::uint64_t i = 0; i < 20'000; ++i) {
        const std::string id = std::to_string(i);
        journal.begin(id, "h", i * (Journal::kClocksApartMs / 100), 100);
        journal.end(id, "h");
    }
    CHECK(journal.size() <= 102);
    struct stat about {};
    REQUIRE(stat((folder / "runs").c_str(), &about) == 0);
    CHECK(about.st_size < 200'000);
}

TEST_CASE("refusals survive a restart, follow a line that ends the run, and push out no run") {
    const host::TemporaryFolder folder;
    const std::string file = folder / "runs";
    {
        Journal journal(file, 1000);
        journal.refuse("a/0", "run", 1000, 90'000);
        journal.end("a/0", "run");
    }
    std::string first;
    std::getline(std::ifstream(file), first);
    CHECK(first == "end 91000 a/0 run");
    Journal journal(file, 2000);
    CHECK(journal.find("a/0", "run") == State::refused);
    journal.begin("b/0", "run", 2000, 1);
    for (std::size_t i = 0; i < Journal::kRefusedMax; ++i)
        journal.refuse(std::to_string(i), "run", 2000, 60'000);
    CHECK(journal.size() == Journal::kRefusedMax + 1);
    CHECK(journal.find("b/0", "run") == State::begun);
    CHECK(journal.find("a/0", "run") == State::refused);
}

TEST_CASE("the runs of one handler are marked as inherited for good") {
    const host::TemporaryFolder folder;
    {
        Journal journal(folder / "runs", 1000);
        journal.begin("a/0", "run", 1000, 60'000);
        journal.begin("a/0", "dry run", 1000, 60'000);
        journal.inherit("run");
        journal.end("a/0", "run");
    }
    const Journal journal(folder / "runs", 2000);
    CHECK(journal.find("a/0", "run") == State::inherited);
    CHECK(journal.find("a/0", "dry run") == State::begun);
}

}  // namespace hearsay::handlers
