#include "cli/handler_facts.h"

#include <sys/stat.h>

#include <filesystem>
#include <fstream>

#include "cli/program_check.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::client {

TEST_CASE("the doctor finds what keeps a handler from running") {
    const host::TemporaryFolder folder;
    const std::string program = folder / "deploy";
    const std::string file = folder / "deploy.toml";
    std::ofstream(program) << "#!/bin/sh\n";
    const auto write = [&](const std::string& user, const std::string& path, mode_t mode) {
        std::ofstream(file) << "[[on]]\ntopic = \"t\"\nfrom = [\"*\"]\nrun = [\"" << path
                            << "\"]\nuser = \"" << user << "\"\n";
        chmod(program.c_str(), mode);
        std::string all;
        for (const Finding& finding : handler_findings(folder.path())) all += finding.text + "\n";
        return all;
    };
    CHECK(write("root", program, 0755) == "");
    CHECK(write("root", program, 0644) == "deploy.toml: root may not run " + program + "\n");
    CHECK(write("nobody", program, 0700) == "deploy.toml: nobody may not run " + program + "\n");
    CHECK(write("nobody", program, 0757) == "deploy.toml: any user can write to " + program + "\n");
    CHECK_THAT(write("root", program, 0757), Catch::Contains("chmod go-w " + program));
    CHECK(write("nobody", program + "y", 0755) ==
          "deploy.toml: there is no program " + program + "y\n");
    CHECK_THAT(write("no such user", program, 0755), Catch::Contains("no user no such user"));
    chmod(file.c_str(), 0666);
    CHECK_THAT(write("root", program, 0755), Catch::Contains("everybody can write " + file));
    chmod(file.c_str(), 0644);
    CHECK(write("root", program, 0755) == "");
}

TEST_CASE("what a handler's file lacks is not looked for on the host") {
    const config::HandlerFile file =
        config::read_handlers("[[on]]\ntopic = \"t\"\nrun = [\"deploy\"]\n", "deploy.toml");
    REQUIRE(file.handlers.size() == 1);
    CHECK(problems_of_host(file.handlers[0]).empty());
}

TEST_CASE("the doctor finds handlers that nobody may publish for") {
    const host::TemporaryFolder folder;
    const auto found = [&](const std::string& topic, const std::vector<std::string>& roles) {
        std::ofstream(folder / "a.toml")
            << "[[on]]\ntopic = \"" << topic
            << "\"\nfrom = [\"*\"]\nrun = [\"/bin/sh\"]\nuser = \"root\"\n";
        Json rules = Json::parse(R"({
            "hosts": [{"standing": "in"}, {"standing": "out", "roles": ["ops", "web"]}],
            "topics": [{"topic": "deploy*", "roles": ["ops", "ci"]},
                       {"topic": "*/web", "roles": ["web"]}]})");
        rules["hosts"][0]["roles"] = roles;
        std::string all;
        for (const Finding& finding :
             unheard_handlers(folder.path(), api::read_leniently<api::Rules>(rules.dump())))
            all += finding.text + " " + finding.commands.at(0);
        return all;
    };
    CHECK(found("deploy/*", {}) ==
          "a.toml: no host may publish on deploy/*, which requires the role ops or ci "
          "sudo hearsay network role ops HOST");
    CHECK(found("deploy/*", {"ci"}) == "");
    CHECK_THAT(found("deploy/web", {"ci"}), Catch::Contains("the role ops or ci and the role web"));
    CHECK(found("deploy/web", {"ci", "web"}) == "");
    CHECK((found("*", {}) == "" && found("other", {}) == ""));
}

}  // namespace hearsay::client
