#include "daemon/health/setup.h"

#include <dirent.h>
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <memory>

#include "base/installation.h"
#include "os/file_descriptor.h"

namespace hearsay::host {
namespace {

bool path_exists(const std::string& path) { return access(path.c_str(), F_OK) == 0; }

// Unknown if the folder cannot be read.
std::optional<bool> has_toml_file(const std::string& path) {
    const std::unique_ptr<DIR, int (*)(DIR*)> folder(opendir(path.c_str()), closedir);
    if (!folder) return errno == ENOENT ? std::optional(false) : std::nullopt;
    while (const dirent* const entry = readdir(folder.get())) {
        const std::string_view name = entry->d_name;
        if (!name.starts_with('.') && name.ends_with(".toml")) return true;
    }
    return false;
}

// systemd keeps a control group for a unit while it has processes. The daemon's own shows that the
// tree is the right one: unified, hybrid or legacy (systemd's CGROUP_DELEGATION.md).
std::optional<bool> unit_has_process(const std::string& root, const std::string& unit) {
    for (const char* const tree : {"", "/unified", "/systemd"}) {
        const std::string slice = root + "/sys/fs/cgroup" + tree + "/system.slice/";
        if (!path_exists(slice + "hearsay.service")) continue;
        const os::FileDescriptor list(
            open((slice + unit + "/cgroup.procs").c_str(), O_RDONLY | O_CLOEXEC));
        if (!list.is_open()) return errno == ENOENT ? std::optional(false) : std::nullopt;
        char first = 0;
        const ssize_t count = read(list.get(), &first, 1);
        return count < 0 ? std::nullopt : std::optional(count > 0);
    }
    return std::nullopt;
}

}  // namespace

SetupPlaces SetupPlaces::of(const std::string& config_file) {
    const bool has_units = config_file == Installation().config_file() &&
                           !Installation::current().is_of_user && Installation::has_systemd();
    return {config_file, has_units ? std::optional<std::string>("") : std::nullopt};
}

ComponentSetup look_at_component(std::string_view name, const SetupPlaces& places,
                                 const config::Config& config) {
    const std::string unit = "hearsay-" + std::string(name) + ".service";
    ComponentSetup setup;
    bool is_enabled = false;
    if (places.system_root) {
        // The link of a package that has been removed leads nowhere, and does not count.
        is_enabled = path_exists(*places.system_root +
                                 "/etc/systemd/system/multi-user.target.wants/" + unit);
        setup.has_process = unit_has_process(*places.system_root, unit);
    }
    if (name == "handlers" || name == "services") {
        // These two are enabled by their packages, and have work only with a file.
        const std::string folder = places.config_file.substr(0, places.config_file.rfind('/') + 1);
        setup.is_configured = !places.config_file.empty() &&
                              has_toml_file(folder + std::string(name) + ".d").value_or(is_enabled);
        // Every host with the package needs it to resolve names.
        if (name == "services") setup.is_configured |= is_enabled;
    } else {
        setup.is_configured = is_enabled || (name == "files" && !config.files.senders.empty());
    }
    return setup;
}

}  // namespace hearsay::host
