#include "cli/drop_in.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "config/read_files.h"
#include "config/text/hint.h"
#include "os/atomic_file.h"

namespace hearsay::client {

DropIn::DropIn(std::string path) : path_(std::move(path)) {
    struct stat about {};
    if (lstat(path_.c_str(), &about) != 0 && errno == ENOENT) return;
    config::FileText file = config::read_file(path_);
    if (!file.error.empty()) throw Stop{kExitRefused, printable(path_) + ": " + file.error};
    old_text_ = std::move(file.text);
}

void DropIn::write(const std::string& text) const {
    umask(022);  // the daemon is not root, and has to read it
    std::error_code error;
    std::filesystem::path folder;
    for (const std::filesystem::path& part : std::filesystem::path(path_).parent_path())
        if (!error) error = os::make_folder(folder /= part, 0777);
    if (!error) error = os::replace_file(path_, text, 0644, os::Durability::synced);
    if (error)
        throw Stop{kExitRefused, "cannot write " + printable(path_) + ": " + error.message() +
                                     (geteuid() == 0 ? "" : "; use sudo")};
}

std::string DropIn::take_back() const {
    std::error_code error;
    if (old_text_)
        error = os::replace_file(path_, *old_text_, 0644, os::Durability::synced);
    else
        error = os::remove_file(path_);
    return error ? "Cannot undo the change of " + printable(path_) + ": " + error.message() : "";
}

config::Loaded load_before_change(const std::string& main_file, config::MainFile need) {
    config::Loaded loaded = config::load_files(main_file, need);
    for (const config::Problem& problem : loaded.problems) advise(config::to_text(problem) + "\n");
    if (!loaded.is_good())
        throw Stop{kExitRefused, "nothing was changed: fix the configuration first"};
    return loaded;
}

bool is_daemon_running(const Globals& globals) {
    try {
        Client().connect(globals.socket);
        return true;
    } catch (const Error& error) {
        if (error.code() == HEARSAY_NOT_RUNNING) return false;
        throw stop_for(error, globals.socket);
    }
}

config::Config running_config(const Globals& globals) {
    const Json reply = Visit(globals).ask("config.show");
    return config::load_from_daemon(reply.value("text", "")).config;
}

Json reload_daemon(const Globals& globals) {
    try {
        return Visit(globals).ask("reload");
    } catch (const Stop& stop) {
        throw Stop{stop.exit_code,
                   "hearsayd has not reloaded: " + stop.text +
                       "\nIf it is older than this command: " + config::hint::restart_daemon()};
    }
}

}  // namespace hearsay::client
