#include <malloc.h>
#include <sys/stat.h>

#include <filesystem>
#include <thread>

#include "addons/files/service.h"
#include "base/installation.h"
#include "os/service_log.h"
#include "os/service_main.h"
#include "os/signals.h"
#include "platform/connection.h"

namespace hearsay::files {
namespace {

constexpr const char* kUsage =
    "Usage: hearsay-files [--user] [--socket PATH]\n"
    "Receives and relays the files of `hearsay share`. See hearsay-files(8).\n";

config::Config wait_for_config(const std::string& socket) {
    config::Config config;
    platform::wait_for_daemon([&] {
        try {
            client::Client daemon;
            daemon.connect(socket);
            config = platform::config_in_force(daemon);
        } catch (const client::Error& error) {
            // Only a new process gets the group that its user lacks.
            if (error.code() == HEARSAY_NO_PERMISSION) throw Trouble(error.what());
            throw;
        }
    });
    return config;
}

[[noreturn]] void run_service(const std::string& socket, char** words) {
    os::Signals signals({SIGTERM, SIGINT});
    umask(022);
    mallopt(M_ARENA_MAX, 1);  // else each thread keeps what it has freed
    Health health(socket);
    std::thread([&] {
        signals.wait();
        health.stop();
        _exit(0);
    }).detach();
    std::optional<Service> service;
    try {
        std::error_code told_by_store;
        if (const Installation& own = Installation::current(); own.is_of_user)
            std::filesystem::create_directories(own.data, told_by_store);
        service.emplace(socket, wait_for_config(socket), health).run();
        os::log_info("its directory, port or addresses have changed: restarting");
        execvp(words[0], words);
        fail("cannot restart");
    } catch (const std::exception& error) {
        health.fail(error.what());
        _exit(os::report_failure("hearsay-files", error));  // detached threads still use `service`
    }
}

int start(int count, char** words) {
    std::optional<std::string> socket;
    return os::service_main({"hearsay-files", kUsage, {os::text_option("socket", socket)}}, count,
                            words, [&] { run_service(socket.value_or(""), words); });
}

}  // namespace
}  // namespace hearsay::files

int main(int count, char** words) { return hearsay::files::start(count, words); }
