// The files that an operator reads say what the table of keys says.
#include <sstream>

#include "config/keys.h"
#include "config/load.h"
#include "tests/catch.h"
#include "tests/unit/config/files.h"

namespace hearsay::config {
namespace {

bool is_key_line(const std::string& line) {
    const std::size_t equals = line.find(" = ");
    return line.starts_with('#') && equals != line.npos && equals > 1 &&
           line.find_first_not_of("abcdefghijklmnopqrstuvwxyz_", 1) == equals;
}

std::string uncommented(const std::string& text) {
    std::istringstream lines(text);
    std::string result;
    for (std::string line; std::getline(lines, line);)
        result += (is_key_line(line) ? line.substr(1) : line) + "\n";
    return result;
}

TEST_CASE("the shipped file changes nothing", "[config][docs]") {
    const Loaded loaded = load_text(read_source_file("packaging/hearsay.toml"), "hearsay.toml");
    for (const Problem& problem : loaded.problems) FAIL_CHECK(to_text(problem));
    CHECK(loaded.config == Config{});
}

TEST_CASE("every key uncommented in the shipped file gives the defaults", "[config][docs]") {
    const Loaded loaded =
        load_text(uncommented(read_source_file("packaging/hearsay.toml")), "hearsay.toml");
    for (const Problem& problem : loaded.problems) FAIL_CHECK(to_text(problem));
    CHECK(loaded.config == Config{});
}

// What a roff line shows: "\-" is '-', "\(dq" is '"', "\e" is '\'; fonts and "\&" are nothing.
std::string unroffed(std::string line) {
    const std::pair<std::string_view, std::string_view> escapes[] = {
        {"\\fB", ""}, {"\\fI", ""},    {"\\fR", ""},   {"\\&", ""},
        {"\\-", "-"}, {"\\(dq", "\""}, {"\\(aq", "'"}, {"\\e", "\\"}};
    for (const auto& [from, to] : escapes)
        for (std::size_t at = 0; (at = line.find(from, at)) != line.npos; at += to.size())
            line.replace(at, from.size(), to);
    return line;
}

TEST_CASE("the man page has every key with its effect, bound and default", "[config][docs]") {
    std::istringstream lines(read_source_file("packaging/man/hearsay.toml.5"));
    std::string page;
    for (std::string line; std::getline(lines, line);) page += unroffed(line) + "\n";
    std::string flowing = page;
    std::replace(flowing.begin(), flowing.end(), '\n', ' ');

    std::size_t at = 0;
    for (const Key& key : keys()) {
        INFO(key.path());
        std::string head = ".B " + std::string(key.name);
        if (key.path() != "api.publishers") head += " = " + value_text(key, Config{});
        at = page.find("\n" + head + "\n", at);
        REQUIRE(at != page.npos);
        const std::string expected = head + " " + std::string(key.help) + " (" + bound_text(key) +
                                     (key.is_reloadable ? "; reloadable)" : ")");
        CHECK(flowing.substr(at + 1, expected.size()) == expected);
    }
}

// "" when the unit does not set it.
std::string unit_setting(const std::string& name) {
    std::istringstream lines(read_source_file("packaging/debian/hearsay.service"));
    for (std::string line; std::getline(lines, line);)
        if (line.starts_with(name + "=")) return line.substr(name.size() + 1);
    return "";
}

TEST_CASE("the service may have all that the configuration allows", "[config][docs]") {
    const std::uint64_t sockets = 512;  // two for each of 256 interfaces
    const std::uint64_t descriptors = std::stoull("0" + unit_setting("LimitNOFILE"));
    CHECK(descriptors >= find_key("api.clients")->bound.most + sockets + 64);
    const std::uint64_t lookups = 16;
    const std::uint64_t tasks = std::stoull("0" + unit_setting("TasksMax"));
    CHECK(tasks >= find_key("limits.workers")->bound.most + lookups + 1);
}

TEST_CASE("the service is told a name that the host gets later", "[config][docs]") {
    CHECK(unit_setting("ProtectHostname") == "");  // it keeps the one of the start
}

TEST_CASE("the service waits for names of hosts and of users", "[config][docs]") {
    const std::string after = unit_setting("After") + " ";
    for (const char* const target : {"network.target ", "nss-lookup.target ",
                                     "nss-user-lookup.target "})
        CHECK(after.find(target) != after.npos);
}

}  // namespace
}  // namespace hearsay::config
