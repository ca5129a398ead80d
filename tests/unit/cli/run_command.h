#pragma once

#include <sys/wait.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <string>

#include "api/status.h"
#include "tests/support/paths.h"
#include "tests/unit/client/fake_daemon.h"

// Runs the command itself.
namespace hearsay::client {

struct Outcome {
    int exit_code = -1;
    std::string out;
    std::string err;
};

inline std::string content(const std::string& path) {
    std::FILE* const file = std::fopen(path.c_str(), "r");
    std::string text;
    std::array<char, 4096> buffer;
    for (std::size_t size = 0; (size = std::fread(buffer.data(), 1, buffer.size(), file)) > 0;)
        text.append(buffer.data(), size);
    std::fclose(file);
    return text;
}

// `input` is a shell word list put before the command, as in "printf x |".
inline Outcome run(const std::string& arguments, const std::string& input = "</dev/null") {
    std::string pattern = "/tmp/hearsay-command-XXXXXX";
    const std::string folder = mkdtemp(pattern.data());
    const bool is_pipe = input.ends_with("|");
    const std::string shell = (is_pipe ? input + " " : "") + "HEARSAY_SOCKET= " + command_path() +
                              " " + arguments + " " + (is_pipe ? "" : input) + " >" + folder +
                              "/out 2>" + folder + "/err";
    const int status = std::system(shell.c_str());
    Outcome outcome{WIFEXITED(status) ? WEXITSTATUS(status) : -1, content(folder + "/out"),
                    content(folder + "/err")};
    std::filesystem::remove_all(folder);
    return outcome;
}

// The members of a whole reply to `status` that has these, from a host that has caught up. Each
// sentence of its health is also a finding, and the rest has its default.
inline std::string whole_status(const std::string& members) {
    auto status = api::read_leniently<api::Status>("{" + members + "}");
    status.sync.state = api::SyncStage::current;
    std::vector<api::Finding> findings;
    findings.reserve(status.health.sentences.size());
    for (const std::string& text : status.health.sentences)
        findings.push_back({"some_problem", "error", text, {}});
    status.health.findings = findings;
    const std::string reply = api::to_json(status);
    return R"("ok":true,)" + reply.substr(1, reply.size() - 2);
}

inline Outcome ask(const FakeDaemon& daemon, const std::string& arguments) {
    return run(arguments + " --socket " + daemon.path());
}

}  // namespace hearsay::client
