#include "os/process/program.h"

#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "config/text/encoding.h"
#include "config/text/escape.h"

namespace hearsay::os {
namespace {

constexpr const char* kNoShebang = "its first line must name an interpreter, such as #!/bin/sh";

bool is_file(const std::string& path) {
    std::error_code error;
    return std::filesystem::is_regular_file(path, error);
}

}  // namespace

std::string find_program(const std::string& name, const char* search_path) {
    if (name.find('/') != std::string::npos) return name;
    if (search_path == nullptr) search_path = std::getenv("PATH");
    // The default and the meaning of an empty entry are those of execvp(3).
    std::istringstream folders(std::string(search_path ? search_path : "/bin:/usr/bin") + ":");
    std::string first;
    for (std::string folder; std::getline(folders, folder, ':');) {
        std::string path = (folder.empty() ? "." : folder) + "/" + name;
        if (!is_file(path)) continue;
        if (access(path.c_str(), X_OK) == 0) return path;
        if (first.empty()) first = path;
    }
    return first;
}

std::string flaw_of_script(const std::string& path) {
    if (!is_file(path)) return {};
    std::ifstream file(path);
    if (!file) return {};
    std::string head(256, '\0');  // what the kernel reads: BINPRM_BUF_SIZE
    head.resize(static_cast<std::size_t>(file.read(head.data(), std::ssize(head)).gcount()));
    const std::string name = config::shell_word(path);
    if (config::begins_as_utf16(head)) return "it is saved as UTF-16; save it as UTF-8";
    if (head.starts_with("\xef\xbb\xbf"))
        return R"(it begins with a byte order mark: sed -i '1s/^\xef\xbb\xbf//;s/\r$//' )" + name;
    if (head.find('\0') != std::string::npos) return {};  // no script
    const std::string line = head.substr(0, head.find('\n'));
    if (line.ends_with('\r')) return R"(it has Windows line ends: sed -i 's/\r$//' )" + name;
    const std::size_t begin = line.find_first_not_of(" \t", 2);
    if (!line.starts_with("#!") || begin == std::string::npos) return kNoShebang;
    const std::string interpreter = line.substr(begin, line.find_first_of(" \t", begin) - begin);
    if (access(interpreter.c_str(), F_OK) == 0 || errno != ENOENT) return {};
    return "its first line names " + config::printable(interpreter) + ", which does not exist";
}

std::string explain_exec_error(const std::string& name, int error) {
    const bool is_vague = error == ENOENT || error == ENOEXEC;
    const std::string flaw = is_vague ? flaw_of_script(find_program(name)) : "";
    return "cannot run " + config::printable(name) + ": " +
           (flaw.empty() ? std::strerror(error) : flaw);
}

std::string why_not_run(const std::string& name) {
    const std::string path = find_program(name);
    if (access(path.c_str(), X_OK) != 0) return explain_exec_error(name, errno);
    if (!is_file(path)) return explain_exec_error(name, EISDIR);
    return flaw_of_script(path).empty() ? "" : explain_exec_error(name, ENOEXEC);
}

int exec_program(std::vector<std::string> words, bool has_shell_fallback) {
    std::vector<char*> arguments(words.size() + 1, nullptr);
    for (std::size_t i = 0; i < words.size(); ++i) arguments[i] = words[i].data();
    const std::string path = find_program(words.at(0));
    execv(path.c_str(), arguments.data());
    if (errno != ENOEXEC || !has_shell_fallback) return errno;
    // The shell may cope with it. If not, its own errors do not name the cause.
    if (const std::string flaw = flaw_of_script(path); !flaw.empty() && flaw != kNoShebang)
        dprintf(STDERR_FILENO, "%s: %s\n", config::printable(words[0]).c_str(), flaw.c_str());
    execvp(path.c_str(), arguments.data());
    return errno;
}

int report_exec_error(const std::string& name, int error) {
    dprintf(STDERR_FILENO, "%s\n", explain_exec_error(name, error).c_str());
    return error == ENOENT ? kExitNotFound : kExitCannotRun;
}

}  // namespace hearsay::os
