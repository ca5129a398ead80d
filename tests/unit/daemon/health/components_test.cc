#include "daemon/health/components.h"

#include <filesystem>
#include <fstream>

#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::host {
namespace {

using namespace std::chrono_literals;

struct ComponentsOfHost {
    // "files down, dns running"
    std::string shown() const {
        std::string text;
        for (const Components::State& state : states())
            text.append(text.empty() ? "" : ", ")
                .append(state.name)
                .append(" ")
                .append(state.state);
        return text;
    }
    std::vector<Components::State> states() const {
        return components.states(
            [&](std::string_view name) {
                const auto found = setups.find(name);
                return found == setups.end() ? ComponentSetup{} : found->second;
            },
            now);
    }
    void report(const Components::Report& report) {
        REQUIRE(components.take("files", report, now));
    }

    Instant now = Instant(1h);
    Components components{now};
    std::map<std::string_view, ComponentSetup> setups;
};

TEST_CASE("a configured component that never reports is down after ten seconds") {
    ComponentsOfHost host;
    CHECK(host.shown().empty());
    host.setups["files"].is_configured = true;
    CHECK(host.shown() == "files unknown");
    CHECK(component_findings(host.states()).empty());
    host.now += 10s;
    CHECK(host.shown() == "files down");
    const auto findings = component_findings(host.states());
    REQUIRE(findings.size() == 1);
    CHECK(findings[0].code == "component_down");
    CHECK(findings[0].severity == Severity::error);
    host.report({"one", {}});
    CHECK(host.shown() == "files running");
}

TEST_CASE("a component that stops on purpose is missed only if it is configured") {
    ComponentsOfHost host;
    const bool is_configured = GENERATE(false, true);
    host.setups["files"].is_configured = is_configured;
    host.report({"one", {"no_room: the disk is full"}});
    host.report({"one", {}, true});
    CHECK(component_findings(host.states()).empty());
    host.now += 10s;
    CHECK(host.shown() == (is_configured ? "files down" : ""));
}

TEST_CASE("a component that dies is shown for ten minutes even if it is not configured") {
    ComponentsOfHost host;
    host.report({"one", {}});
    host.now += 9s;
    CHECK(host.shown() == "files running");
    host.now += 1s;
    CHECK(host.shown() == "files down");
    host.now += 10min;
    CHECK(host.shown().empty());
}

TEST_CASE("a failure is shown at once, with its cause") {
    ComponentsOfHost host;
    host.report({"one", {"cannot write /srv: Permission denied"}, false, true});
    CHECK_THAT(component_findings(host.states()).at(0).text,
               Catch::Contains("(cannot write /srv: Permission denied)"));
    host.report({"two", {}});
    CHECK(host.shown() == "files running");
}

TEST_CASE("a crash loop is noticed though each instance reports, and clean restarts are none") {
    ComponentsOfHost host;
    const bool is_clean = GENERATE(false, true);
    for (const char* const run : {"1", "2", "3", "4", "5"}) {
        host.now += 2s;
        host.report({run, {}});
        if (is_clean && *run != '5') host.report({run, {}, true});
    }
    CHECK(host.shown() == (is_clean ? "files running" : "files restarting"));
    host.now += 10s;
    host.report({"5", {}});
    CHECK(host.shown() == "files running");
}

TEST_CASE("problems become notices, whatever their form") {
    ComponentsOfHost host;
    host.report({"one", {"no_room: the disk is full", "No code", "", "word"}});
    const auto states = host.states();
    REQUIRE(states.at(0).problems.size() == 4);
    CHECK(states[0].problems[0].code == "no_room");
    CHECK(states[0].problems[3].code == "problem");
    CHECK(component_findings(states).at(0).text == "hearsay-files: the disk is full");
    CHECK_FALSE(host.components.take("dns", {}, host.now));
    CHECK_FALSE(host.components.take("other", {}, host.now));
}

TEST_CASE("units are judged by their links and control groups") {
    const TemporaryFolder root;
    const auto write = [&](const std::string& path, const char* text) {
        std::filesystem::create_directories(std::filesystem::path(root / path).parent_path());
        std::ofstream(root / path) << text;
    };
    const SetupPlaces places{root / "etc/hearsay/hearsay.toml", root / "."};
    config::Config config;
    const auto look = [&](const char* name) { return look_at_component(name, places, config); };

    write("etc/systemd/system/multi-user.target.wants/hearsay-dns.service", "");
    CHECK(look("dns").is_configured);
    CHECK_FALSE(look("dns").has_process.has_value());
    write("sys/fs/cgroup/system.slice/hearsay.service/cgroup.procs", "1\n");
    CHECK(look("dns").has_process == false);
    write("sys/fs/cgroup/system.slice/hearsay-dns.service/cgroup.procs", "");
    CHECK(look("dns").has_process == false);
    write("sys/fs/cgroup/system.slice/hearsay-dns.service/cgroup.procs", "2\n");
    CHECK(look("dns").has_process == true);

    write("etc/systemd/system/multi-user.target.wants/hearsay-handlers.service", "");
    write("etc/hearsay/handlers.d/notes.txt", "");
    CHECK_FALSE(look("handlers").is_configured);
    write("etc/hearsay/handlers.d/run.toml", "");
    CHECK(look("handlers").is_configured);

    CHECK_FALSE(look("files").is_configured);
    config.files.senders = {"@ops"};
    CHECK(look("files").is_configured);
}

}  // namespace
}  // namespace hearsay::host
