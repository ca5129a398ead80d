#include <filesystem>

#include "config/read_files.h"
#include "os/atomic_file.h"
#include "platform/config_folder.h"
#include "platform/connection.h"
#include "platform/network_state.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::platform {
namespace {

std::vector<ConfigFolder::File> parse_words(const std::string& folder) {
    std::vector<ConfigFolder::File> files;
    for (const config::FileText& file : config::read_folder(folder)) {
        const auto problems_if = [&](const char* word) {
            return std::vector<config::Problem>(file.text == word ? 1 : 0);
        };
        files.push_back({file.name, file.text, problems_if("error"), problems_if("defect"),
                         file.text.empty() && file.error.empty()});
        if (!file.error.empty()) files.back().errors.emplace_back();
    }
    return files;
}

struct Watched {
    Watched() { restart(); }
    void restart(std::chrono::hours grace = std::chrono::hours(1)) {
        folder.emplace(files / ".", state / "state", parse_words, grace);
    }
    void write(const std::string& text) const {
        REQUIRE_FALSE(os::replace_file(files / "a.toml", text, 0600, os::Durability::lazy));
    }
    std::string in_force() {
        folder->refresh();
        folder->save();
        std::string all;
        for (const auto& [name, version] : folder->versions()) all += version.text;
        return all;
    }

    host::TemporaryFolder files;
    host::TemporaryFolder state;
    std::optional<ConfigFolder> folder;
};

TEST_CASE("the last good version stays in force, also over a restart") {
    Watched watched;
    watched.write("good");
    CHECK(watched.in_force() == "good");
    CHECK_FALSE(watched.folder->refresh());
    watched.write(GENERATE(as<std::string>{}, "error", "defect"));
    CHECK(watched.folder->take_hint());
    CHECK(watched.in_force() == "good");
    watched.restart();
    CHECK(watched.in_force() == "good");
    CHECK(watched.folder->problems().size() == 1);
    watched.write("better");
    CHECK(watched.in_force() == "better");
    CHECK(watched.folder->problems().empty());
}

TEST_CASE("a missing file has a grace time, and its copy does not bring it back") {
    Watched watched;
    watched.write("good");
    CHECK(watched.in_force() == "good");
    std::filesystem::rename(watched.files / "a.toml", watched.files / "a.tml");
    CHECK(watched.in_force() == "good");
    CHECK_THAT(watched.folder->warnings().at(0), Catch::Contains("a.tml: not read"));
    watched.restart();
    CHECK(watched.in_force().empty());
    watched.write("error");
    watched.restart();
    CHECK(watched.in_force().empty());
}

TEST_CASE("a renamed file is in force once, and an emptied one ends with the grace time") {
    Watched watched;
    watched.write("good");
    CHECK(watched.in_force() == "good");
    std::filesystem::rename(watched.files / "a.toml", watched.files / "b.toml");
    CHECK(watched.in_force() == "good");
    watched.restart({});
    CHECK(watched.in_force() == "good");
    std::filesystem::resize_file(watched.files / "b.toml", 0);
    CHECK(watched.in_force().empty());
}

TEST_CASE("a folder that cannot be listed has lost no file") {
    Watched watched;
    watched.restart({});
    watched.write("good");
    CHECK(watched.in_force() == "good");
    std::filesystem::remove_all(watched.files.path());
    std::filesystem::create_symlink(watched.files.path(), watched.files.path());
    CHECK(watched.in_force() == "good");
    CHECK(watched.folder->problems().size() == 1);
    CHECK_FALSE(watched.folder->refresh());
}

TEST_CASE("unknown roles are not the same as none, and an outsider's do not count") {
    NetworkState state;
    state.take_rules(
        api::read_leniently<api::Rules>(R"({"hosts":[{"id":"a","standing":"in","roles":["ops"]},
        {"id":"b","standing":"out","roles":["ops","db"]}],
        "topics":[{"topic":"duty/*","roles":["ops"]}]})"));
    state.take_members(
        api::read_leniently<api::Members>(R"({"members":[{"id":"a","name":"db","state":"alive"},
        {"id":"c","name":"Ops","state":"of a later version"}]})"));
    CHECK(state.facts_of("a").roles.size() == 1);
    CHECK((state.roles_of("b")->empty() && state.is_outsider("b")));
    CHECK((state.roles_of("c") == nullptr && !state.is_outsider("c")));
    CHECK((state.allows("a", "duty/x") && !state.allows("b", "duty/x")));
    CHECK((state.is_ambiguous("ops") && !state.is_ambiguous("db")));
    CHECK(state.host("c").state == HostState::suspect);
}

TEST_CASE("only keys select a host in an untrusted network") {
    const std::string key(52, 'a');
    const std::string hosts =
        R"("hosts":[{"id":")" + key + R"(","standing":"in","roles":["ops"]}])";
    NetworkState state;
    const auto selects = [&](std::string_view word) {
        config::HostFacts host = state.facts_of(key);
        host.name = "db1";
        return state.selects(config::selectors::kHandlerFrom, word, host);
    };
    state.take_rules(
        api::read_leniently<api::Rules>(R"({"untrusted":"changed by ann",)" + hosts + "}"));
    CHECK(state.distrust() == "changed by ann");
    for (const char* word : {"*", "@ops", "ops", "db1", "aaaa"}) CHECK_FALSE(selects(word));
    CHECK((selects(key) && selects(key.substr(0, 16))));
    state.take_rules(api::read_leniently<api::Rules>("{" + hosts + "}"));
    for (const char* word : {"*", "@ops", "ops", "db1"}) CHECK(selects(word));
}

TEST_CASE("a name does not match a word that begins the key of another host") {
    const std::string key(52, 'a');
    const std::string other(52, 'b');
    const std::string word = key.substr(0, 16);
    NetworkState state;
    state.take_rules(
        api::read_leniently<api::Rules>(R"({"hosts":[{"id":")" + key + R"(","standing":"in"}]})"));
    const auto& policy = config::selectors::kHandlerFrom;
    CHECK(state.selects(policy, word, {key, "db1", "db1", {}}));
    CHECK_FALSE(state.selects(policy, word, {other, word, word, {}}));
    CHECK(state.selects(policy, "productionserver", {other, "productionserver", "", {}}));
}

TEST_CASE("waiting for the daemon retries its errors, and no others") {
    int attempts = 0;
    wait_for_daemon([&] {
        if (++attempts < 2) throw client::Error(HEARSAY_NOT_RUNNING, "not yet", "");
    });
    CHECK(attempts == 2);
    CHECK_THROWS_WITH(wait_for_daemon([] { throw std::runtime_error("fatal"); }), "fatal");
}

}  // namespace
}  // namespace hearsay::platform
