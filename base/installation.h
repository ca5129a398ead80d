#pragma once

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <stdexcept>
#include <string>
#include <vector>

// hearsay is the system's, in /etc, /var/lib and /run, or one user's (`--user`), in the folders
// that the XDG Base Directory Specification gives for these. The libraries of other languages look
// for the socket in the same way. docs/decisions/building.md#without-root has the reasons.
namespace hearsay {

struct Installation {
    std::string config = "/etc";
    std::string state = "/var/lib";
    std::string data = "/var/lib";
    std::string run = "/run";
    bool is_of_user = false;
    std::string dev_folder = {};  // of a daemon that runs with --dev, which has all its files there

    bool is_dev() const { return !dev_folder.empty(); }
    bool is_of_system() const { return !is_of_user && !is_dev(); }

    std::string config_file() const { return config + "/hearsay/hearsay.toml"; }
    std::string handlers_folder() const { return config + "/hearsay/handlers.d"; }
    std::string services_folder() const { return config + "/hearsay/services.d"; }
    std::string state_folder() const { return state + "/hearsay"; }
    std::string handlers_state() const { return state + "/hearsay-handlers"; }
    std::string services_state() const { return state + "/hearsay-services"; }
    std::string files_folder() const { return data + "/hearsay-files"; }
    std::string socket_folder() const { return run + "/hearsay"; }
    std::string socket() const { return socket_folder() + "/hearsay.sock"; }
    std::string handlers_run() const { return run + "/hearsay-handlers"; }
    std::string names_file() const { return run + "/hearsay-services/names"; }

    // For the commands that messages recommend; config/text/hint.h has more.
    std::string sudo() const { return is_of_system() ? "sudo " : ""; }
    std::string start_command(const std::string& unit) const {
        return is_of_user ? program_of(unit) + " --user" : "sudo systemctl start " + unit;
    }
    static std::string program_of(const std::string& unit) {
        return unit == "hearsay" ? "hearsayd" : unit;
    }

    // The places where this user's may be, the best first: cron and `su` give another environment
    // than a login. None without a home. Never in /tmp, where anybody could be there first.
    static std::vector<Installation> all_of_user() {
        Installation own{xdg("XDG_CONFIG_HOME", "/.config"), xdg("XDG_STATE_HOME", "/.local/state"),
                         xdg("XDG_DATA_HOME", "/.local/share"), "", true};
        if (own.config.empty() || own.state.empty() || own.data.empty()) return {};
        std::vector<Installation> all;
        for (const std::string& folder :
             {path_in("XDG_RUNTIME_DIR"), "/run/user/" + std::to_string(geteuid())})
            if (is_private(folder)) all.emplace_back(own).run = folder;
        all.emplace_back(own).run = own.state + "/hearsay-run";
        return all;
    }

    // Where its socket is, or else will be. Throws std::runtime_error.
    static Installation of_user() {
        const std::vector<Installation> all = all_of_user();
        if (all.empty())
            throw std::runtime_error("--user needs a home: set HOME to a folder of this user");
        for (const Installation& each : all)
            if (each.has_own_socket()) return each;
        return all.front();
    }

    // For who is not told. The system's also while its service is restarted: nothing that is meant
    // for one network may go to another. Who has never used `--user` always gets the system's.
    static Installation found() {
        const Installation system;
        if (may_exist(system.socket()) || is_service_enabled() || all_of_user().empty())
            return system;
        const Installation own = of_user();
        return own.has_own_socket() || is_private(own.state_folder()) ? own : system;
    }

    // The one that this process belongs to. Set before it has threads.
    static Installation& current() {
        static Installation chosen;
        return chosen;
    }

    // A folder of this user in which nobody else can write.
    static bool is_private(const std::string& folder) {
        struct stat about {};
        return stat(folder.c_str(), &about) == 0 && S_ISDIR(about.st_mode) &&
               about.st_uid == geteuid() && (about.st_mode & (S_IWGRP | S_IWOTH)) == 0;
    }

    static bool has_systemd() { return access("/run/systemd/system", F_OK) == 0; }

private:
    bool has_own_socket() const { return is_private(socket_folder()) && may_exist(socket()); }

    static bool may_exist(const std::string& path) {
        struct stat about {};
        return lstat(path.c_str(), &about) == 0 || errno != ENOENT;
    }

    static bool is_service_enabled() {
        return has_systemd() &&
               access("/etc/systemd/system/multi-user.target.wants/hearsay.service", F_OK) == 0;
    }

    // One that is not absolute counts as not set, says the specification.
    static std::string path_in(const char* variable) {
        const char* const value = secure_getenv(variable);
        return value != nullptr && *value == '/' ? value : "";
    }

    static std::string xdg(const char* variable, const char* in_home) {
        const std::string named = path_in(variable);
        const std::string home = path_in("HOME");
        return !named.empty() || home.empty() ? named : home + in_home;
    }
};

// Of the daemon, for who names none.
inline std::string usual_socket() {
    const char* const named = std::getenv("HEARSAY_SOCKET");
    return named != nullptr && *named != '\0' ? named : Installation::found().socket();
}

}  // namespace hearsay
