#include "cli/image/stopping.h"

#include <fcntl.h>
#include <sys/file.h>

#include <cerrno>
#include <chrono>
#include <cstdio>
#include <filesystem>
#include <string>

#include "addons/files/local/line.h"
#include "cli/shared/visit.h"
#include "os/process/job_pool.h"

namespace hearsay::client {
namespace {

// Above systemd's default time limit for stopping a unit, 90 seconds.
constexpr std::chrono::seconds kSystemctlTimeout{120};

std::string systemctl(const std::vector<std::string>& arguments) {
    std::vector<std::string> words{"systemctl"};
    words.insert(words.end(), arguments.begin(), arguments.end());
    if (auto output = os::output_of(words, kSystemctlTimeout, 4096)) return std::move(*output);
    throw Stop{kExitRefused, "nothing was deleted: `systemctl " + arguments.front() + " " +
                                 arguments.back() + "` has failed; run it to see why"};
}

[[noreturn]] void refuse_running(const std::string& program) {
    throw Stop{kExitRefused, "nothing was deleted: " + program +
                                 " is still running; stop it, then run this again"};
}

bool is_services_running(const Installation& installation) {
    const std::string path = installation.names_file() + ".lock";
    const os::FileDescriptor lock(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    return lock.is_open() && flock(lock.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

}  // namespace

void stop_units() {
    if (!Installation::has_systemd()) return;
    // The path unit first, which would start the handlers again; the daemon last.
    for (const char* const unit :
         {"hearsay-handlers.path", "hearsay-handlers.service", "hearsay-services.service",
          "hearsay-files.service", "hearsay.service"}) {
        // Empty in a chroot, where systemctl does nothing.
        const std::string state = systemctl({"show", "--value", "-p", "ActiveState", unit});
        if (state.empty() || state == "inactive\n" || state == "failed\n") continue;
        systemctl({"stop", unit});
        std::printf("Stopped %s.\n", unit);
    }
}

std::vector<Directory> lock_out_programs(const Installation& installation,
                                         const config::Config& config) {
    std::vector<Directory> locks;
    const auto lock = [&](const std::string& path, const char* program) {
        for (const Directory& held : locks)
            if (std::error_code ignored; std::filesystem::equivalent(held.path(), path, ignored))
                return;
        auto directory = Directory::open(path + "/.");
        if (!directory) return;
        if (!directory->try_lock()) refuse_running(program);
        locks.push_back(std::move(*directory));
    };
    for (const std::string& path : {config.node.state_dir, installation.state_folder()})
        lock(path, "hearsayd");
    for (const std::string& path : {config.files.folder, installation.files_folder()})
        lock(path + "/" + files::kWorkFolder, "hearsay-files");
    lock(installation.handlers_state(), "hearsay-handlers");
    for (const Installation& each :
         installation.is_of_user ? Installation::all_of_user() : std::vector{installation})
        if (is_services_running(each)) refuse_running("hearsay-services");
    return locks;
}

}  // namespace hearsay::client
