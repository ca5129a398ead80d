#include "config/show.h"

#include <algorithm>
#include <random>

#include "config/keys.h"
#include "config/load.h"
#include "tests/catch.h"

namespace hearsay::config {
namespace {

Config reloaded(const Config& config) {
    const Loaded loaded = load_text(show(config), "shown.toml");
    INFO(show(config));
    for (const Problem& problem : loaded.problems) FAIL_CHECK(to_text(problem));
    return loaded.config;
}

TEST_CASE("the defaults are shown without a comment", "[config][show]") {
    CHECK(show(Config{}).find("# default") == std::string::npos);
    CHECK(reloaded(Config{}) == Config{});
}

TEST_CASE("a key of a later daemon changes nothing, wherever it stands", "[config][show]") {
    const Loaded known = load_text(
        "[files]\nfolder = '/srv'\n[[api.topic]]\nmatch = 'a'\nread = ['b']\n"
        "[[api.account]]\nusers = ['c']\nget = ['d']\n",
        "file");
    REQUIRE(known.is_good());
    const std::string text = show(known.config);
    std::vector<std::string> later{text + "[later]\nkey = 1\n", text + "[[api.later]]\nkey = 1\n"};
    for (std::size_t at = 0; at < text.size(); ++at)
        if (text[at] == '\n') later.push_back(std::string(text).insert(at + 1, "later = [1]\n"));
    for (const std::string& one : later) {
        const Loaded loaded = load_from_daemon(one);
        CHECK((loaded.is_good() && loaded.config == known.config && loaded.unknown.size() == 1));
        CHECK_FALSE(load_text(one, "file").is_good());
    }
    CHECK_FALSE(load_from_daemon("[files]\nfolder = 1\n").is_good());
}

TEST_CASE("a redundancy that is set does not adapt", "[config][show]") {
    const Config fixed = load_text("[flood]\nredundancy = 2\n", "file").config;
    CHECK_FALSE(fixed.flood.adaptive);
    CHECK(reloaded(fixed) == fixed);
    const Config both = load_text("[flood]\nadaptive = true\nredundancy = 3\n", "file").config;
    CHECK(both.flood.adaptive);
    CHECK(reloaded(both) == both);
}

TEST_CASE("a host that is told not to be a leaf does not become one", "[config][show]") {
    const Config fixed = load_text("[flood]\nleaf = false\n", "file").config;
    CHECK_FALSE(fixed.flood.auto_leaf);
    CHECK(reloaded(fixed) == fixed);
    CHECK(reloaded(Config{}).flood.auto_leaf);
}

TEST_CASE("every section and key is shown", "[config][show]") {
    const std::string text = "\n" + show(Config{});
    for (const Key& key : keys()) {
        CHECK(text.find("\n[" + std::string(key.section) + "]\n") != text.npos);
        const std::string line = key.path() == "api.publishers" ? "# publishers is not set\n"
                                                                : std::string(key.name) + " = ";
        CHECK(text.find("\n" + line) != text.npos);
    }
}

TEST_CASE("what differs from its default is shown beside it", "[config][show]") {
    Config config;
    config.link.dead_after = 3s;
    config.node.name = "web-1";
    const std::string text = show(config);
    CHECK(text.find("dead_after = \"3s\"  # default \"1500ms\"\n") != text.npos);
    CHECK(text.find("name = \"web-1\"  # default \"\"\n") != text.npos);
    CHECK(text.find("probe_after = \"1s\"\n") != text.npos);
}

TEST_CASE("a configuration far from the defaults is shown and loaded back", "[config][show]") {
    Config config;
    config.node = {"web-1", "/srv/a \"b\"\\c", {{"a.b", "tab \xc3\xa9 #\"'"}, {"role", ""}}};
    config.network.file = "/etc/hearsay/token";
    config.network.keeper = std::string(52, 'a');  // a key of zeros
    config.listen = {{"127.0.0.1", "fe80::1%3"}, 0, 65'537, 100'000, false};
    config.discovery = {{{"::1", 1}, {"fe80::1%eth0", 2}, {"a.b", 3}},
                        false,
                        90s,
                        {"eth0"},
                        false,
                        {{Endpoint::ipv4(10, 1, 2, 0, 0), 24}}};
    config.link = {51ms, 61'001us, 10min / 2, false};
    config.flood = {3600s,      1001ms, 0s,  4, false, 0, true, false, {"alarm/*", "a\"b"},
                    {"logs/*"}, "site", true};
    config.limits = {1, 16, 1 << 20, 1024, 16, 100, 1, 64};
    config.wire = {{"other", "flatbuffers"}, {"/usr/lib/other.so"}, 1452};
    config.api = {"/tmp/a", "", {"alice", "@wheel"}, {"bob"}, {}, {}, {}, {}, 1, 64 << 10};
    config.api.memory = 64 << 20;
    config.api.backlog = 1 << 20;
    config.api.runners = {"@sudo"};
    config.api.keepers = {"root"};
    config.api.topics = {{"db/*", {"postgres"}, {"@deploy", "ann"}}, {"a\"b", {}, {"bob"}}};
    config.api.accounts = {
        {{"10001", "*"}, {"a"}, {"b"}, {"c"}, {"d"}, {"e"}, {"f"}, {"g"}, {"h"}}};
    config.flood.rate = 1'000'000;
    config.files = {{"ops"}, "/srv/files", std::uint64_t{2} << 40, 20'000'000, 0, "backup"};
    config.log.level = LogLevel::error;

    CHECK(changed_keys(config, Config{}).size() == keys().size());
    CHECK(reloaded(config) == config);
}

// A value of every key, random within its bound.
struct Randomize {
    const Key& key;
    std::mt19937_64& random;

    std::uint64_t amount() const {
        return key.bound.least + random() % (key.bound.most - key.bound.least + 1);
    }
    void operator()(std::string* value) const {
        if (value->starts_with('/')) *value = "/" + std::to_string(random());
    }
    void operator()(bool* value) const { *value = random() % 2 == 0; }
    void operator()(Duration* value) const {
        *value = Duration(static_cast<Duration::rep>(amount()));
    }
    void operator()(LogLevel* value) const { *value = static_cast<LogLevel>(random() % 4); }
    void operator()(std::vector<std::string>*) const {}
    void operator()(std::vector<AddressRange>* value) const {
        *value = {{Endpoint::ipv4(10, 1, 2, 0, 0), 24}, {Endpoint::ipv4(10, 2, 0, 0, 0), 16}};
    }
    void operator()(std::vector<HostPort>* value) const {
        while (random() % 4 != 0) value->push_back({"h" + std::to_string(random()), 1});
    }
    void operator()(std::vector<Api::Topic>* value) const {
        while (random() % 2 != 0) value->push_back({std::to_string(random()), {"ann"}, {}});
    }
    void operator()(std::vector<Api::Account>* value) const {
        while (random() % 2 != 0) value->push_back({{"ann"}, {std::to_string(random())}});
    }
    void operator()(std::vector<Tag>* value) const {
        std::string text;
        while (random() % 8 != 0) text += static_cast<char>(' ' + random() % 95);
        *value = {{"t" + std::to_string(random()), text}};
    }
    template <typename Number>
    void operator()(Number* value) const {
        *value = static_cast<Number>(amount());
    }
};

TEST_CASE("any valid configuration is shown and loaded back", "[config][show]") {
    INFO("seed " << Catch::rngSeed());
    std::mt19937_64 random(Catch::rngSeed());
    for (int i = 0; i < 300; ++i) {
        Config config;
        for (const Key& key : keys()) std::visit(Randomize{key, random}, key.field(config));
        config.link = Link{};  // its three keys hang together
        REQUIRE(reloaded(config) == config);
    }
}

}  // namespace
}  // namespace hearsay::config
