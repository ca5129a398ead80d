#include "config/text/hint.h"

#include "base/installation.h"
#include "config/text/escape.h"

namespace hearsay::config::hint {
namespace {

std::string either(const std::string& for_system, const std::string& for_user) {
    return Installation::current().is_of_system() ? for_system : for_user;
}

}  // namespace

std::string sudo() { return Installation::current().sudo(); }

std::string start(const std::string& unit) {
    const Installation& own = Installation::current();
    if (!own.is_dev()) return own.start_command(unit);
    return unit == "hearsay" ? "hearsayd --dev --dir " + shell_word(own.dev_folder)
                             : unit + " --socket " + shell_word(own.dev_folder + "/hearsay.sock");
}

std::string enable(const std::string& unit) {
    return either("sudo systemctl enable --now " + unit, start(unit));
}

std::string status(const std::string& unit) {
    return either("systemctl status " + unit, "pgrep -af " + Installation::program_of(unit));
}

std::string log_of(const std::string& unit) {
    return either("sudo journalctl -u " + unit,
                  "what " + Installation::program_of(unit) + " has printed");
}

std::string show_daemon_log() { return either(log_of() + " -n 20", "# see " + log_of()); }

std::string stop_daemon() {
    return either("sudo systemctl stop hearsay", "hearsay leave && sleep 2");
}

std::string restart_daemon() {
    return either("sudo systemctl restart hearsay", stop_daemon() + " && " + start());
}

std::string reload_daemon() { return either("sudo systemctl reload hearsay", "hearsay reload"); }

std::string follow_daemon() { return either("sudo journalctl -fu hearsay", "hearsay events"); }

std::string edit_config() {
    const Installation& own = Installation::current();
    // With --dev, the main file is written anew at each start.
    const std::string drop_ins = shell_word(own.dev_folder + "/conf.d");
    if (own.is_dev())
        return "mkdir -p " + drop_ins + " && ${EDITOR:-vi} " + drop_ins + "/local.toml";
    return either("sudoedit ", "${EDITOR:-vi} ") + shell_word(own.config_file());
}

std::string make_folder(const std::string& folder, const std::string& system_user) {
    return either("sudo install -d -o " + system_user + " ", "mkdir -p ") + shell_word(folder);
}

}  // namespace hearsay::config::hint
