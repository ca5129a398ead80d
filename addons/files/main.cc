#include <malloc.h>
#include <sys/stat.h>

#include <csignal>
#include <cstdio>
#include <filesystem>

#include "addons/files/service.h"
#include "cli/shared/files_desk.h"
#include "config/for_user.h"
#include "config/version.h"

namespace hearsay::files {
namespace {

constexpr int kExitUsage = 64;  // sysexits.h

constexpr const char* kUsage =
    "Usage: hearsay-files [--user] [--socket PATH]\n"
    "Takes, and passes on, the files of `hearsay share`. See hearsay-files(8).\n";

config::Config wait_for_config(const std::string& socket) {
    for (bool is_first = true;; is_first = false) {
        try {
            client::Client daemon;
            daemon.connect(socket);
            return client::config_in_force(daemon);
        } catch (const client::Error& error) {
            if (error.code() == HEARSAY_NO_PERMISSION) throw;
            if (is_first) log_line(std::string("waiting for hearsayd: ") + error.what());
        }
        std::this_thread::sleep_for(500ms);
    }
}

[[noreturn]] void run_service(const std::string& socket, char** words) {
    std::signal(SIGPIPE, SIG_IGN);
    std::signal(SIGXFSZ, SIG_IGN);
    for (const int number : {SIGTERM, SIGINT}) std::signal(number, [](int) { _exit(0); });
    umask(022);
    mallopt(M_ARENA_MAX, 1);  // else each thread keeps what it has freed
    std::optional<Service> service;
    try {
        std::error_code told_by_store;
        if (const Installation& own = Installation::current(); own.is_of_user)
            std::filesystem::create_directories(own.data, told_by_store);
        service.emplace(socket, wait_for_config(socket)).run();
        log_line("its folder, port or addresses have changed: starting anew");
        execvp(words[0], words);
        fail("cannot start anew");
    } catch (const std::exception& error) {
        log_line(std::string("hearsay-files: ") + error.what());
    }
    _exit(1);
}

int start(int count, char** words) {
    std::vector<char*> as_typed(words, words + count + 1);
    config::take_user_option(count, words);
    const std::string_view first = count > 1 ? words[1] : "";
    if (count == 1) run_service("", as_typed.data());
    if (count == 3 && first == "--socket") run_service(words[2], as_typed.data());
    if (first == "--version") {
        std::printf("hearsay-files %s\n", config::kVersion);
        return 0;
    }
    std::fputs(kUsage, first == "--help" ? stdout : stderr);
    return first == "--help" ? 0 : kExitUsage;
}

}  // namespace
}  // namespace hearsay::files

int main(int count, char** words) { return hearsay::files::start(count, words); }
