#pragma once

#include <string>

// Commands that messages recommend, built for Installation::current(). A user's installation has
// no units and no journal, and `sudo hearsay` would talk to another daemon.
namespace hearsay::config::hint {

// "sudo " for the system's installation, else empty.
std::string sudo();

// `unit` is "hearsay" for the daemon, else the name of the program.
std::string start(const std::string& unit = "hearsay");
std::string enable(const std::string& unit);
std::string status(const std::string& unit = "hearsay");
// To follow "see" in a sentence.
std::string log_of(const std::string& unit = "hearsay");

std::string show_daemon_log();
std::string stop_daemon();
std::string restart_daemon();
std::string reload_daemon();
std::string follow_daemon();
std::string edit_config();
std::string make_folder(const std::string& folder, const std::string& system_user);

}  // namespace hearsay::config::hint
