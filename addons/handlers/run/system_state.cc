#include "addons/handlers/run/system_state.h"

#include <unistd.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "os/atomic_file.h"
#include "os/process/job_pool.h"
#include "os/process/program.h"
#include "os/service_log.h"

namespace hearsay::handlers {
namespace {

constexpr std::chrono::seconds kSystemAnswerAge{1};
constexpr std::chrono::seconds kSystemToolTimeout{2};
constexpr std::size_t kSystemAnswerMax = 256;

std::string read_boot(const std::string& root) {
    std::string id;
    std::ifstream(root + "/proc/sys/kernel/random/boot_id") >> id;
    std::string status;
    std::getline(std::ifstream(root + "/proc/1/stat"), status);
    // proc(5): starttime is field 22, and field 2 is a name in parentheses.
    std::istringstream fields(status.substr(status.rfind(')') + 1));
    std::string started;
    for (int field = 3; field <= 22; ++field) fields >> started;
    return fields ? id + "+" + started : id;
}

// Empty if the tool is missing or fails: a host whose systemd is broken needs commands most.
std::string ask_system(const std::string& root, std::vector<std::string> words) {
    const std::string folders = root.empty() ? os::kSystemPath : root + "/usr/bin";
    words.at(0) = os::find_program(words[0], folders.c_str());
    if (words[0].empty()) return "";
    return os::output_of(std::move(words), kSystemToolTimeout, kSystemAnswerMax).value_or("");
}

}  // namespace

SystemState::SystemState(std::string root, const std::string& state)
    : root_(std::move(root)), file_(state + "/reboot"), boot_(read_boot(root_)) {
    // The steady clock counts from the kernel's start, so it is the same for all processes.
    std::ifstream file(file_);
    std::string boot;
    Clock::rep asked_at = 0;
    std::uint64_t scheduled = 0;
    if (!(file >> boot >> asked_at >> scheduled) || boot != boot_) return;
    if (asked_at != 0) reboot_asked_at_ = Clock::time_point(Clock::duration(asked_at));
    own_schedule_ = scheduled;
}

std::uint64_t SystemState::schedule() const {
    std::ifstream file(root_ + "/run/systemd/shutdown/scheduled");
    std::uint64_t at_us = 0;
    for (std::string line; std::getline(file, line);) {
        if (line.starts_with("MODE=dry-")) return 0;  // `shutdown -k` only warns
        if (line.starts_with("USEC=")) at_us = std::strtoull(line.c_str() + 5, nullptr, 10);
    }
    return at_us;
}

// While a program delays the shutdown, only logind knows of it.
bool SystemState::is_stopping_now() {
    if (access((root_ + "/run/systemd/system").c_str(), F_OK) != 0) return false;
    return ask_system(root_, {"systemctl", "show", "--property=SystemState"}) ==
               "SystemState=stopping\n" ||
           ask_system(root_, {"busctl", "--auto-start=no", "call", "org.freedesktop.login1",
                              "/org/freedesktop/login1", "org.freedesktop.DBus.Properties", "Get",
                              "ss", "org.freedesktop.login1.Manager", "PreparingForShutdown"}) ==
               "v b true\n";
}

bool SystemState::is_powering_off() const {
    std::ifstream file(root_ + "/run/systemd/shutdown/scheduled");
    for (std::string line; std::getline(file, line);)
        if (line == "MODE=poweroff" || line == "MODE=halt") return true;
    return is_stopping_ && ask_system(root_, {"systemctl", "list-jobs", "--no-legend",
                                              "poweroff.target", "halt.target"})
                                   .find(".target") != std::string::npos;
}

bool SystemState::is_stopping(Clock::time_point now) {
    if (now < known_until_) return is_stopping_;
    is_stopping_ = is_stopping_now();
    known_until_ = std::max(now, Clock::now()) + kSystemAnswerAge;
    return is_stopping_;
}

bool SystemState::is_within(Clock::duration patience, Clock::duration margin,
                            Clock::time_point now) const {
    if (reboot_asked_at_ && now < *reboot_asked_at_ + patience) return true;
    const std::uint64_t at_ms = schedule() / 1000;
    const auto margin_ms = static_cast<std::uint64_t>(margin / std::chrono::milliseconds(1));
    return at_ms != 0 && at_ms <= unix_ms() + margin_ms;
}

bool SystemState::is_going_down(Clock::time_point now) {
    return is_within(kRebootPatience, kScheduleMargin, now) || is_stopping(now);
}

bool SystemState::holds_queue(Clock::time_point now) {
    return is_within(kQueuedRebootPatience, kQueuedScheduleMargin, now) || has_own_schedule() ||
           is_stopping(now);
}

void SystemState::note_end(bool asked_for_reboot, std::uint64_t schedule_before,
                           Clock::time_point now) {
    known_until_ = {};
    const std::uint64_t scheduled = schedule();
    const bool has_scheduled = scheduled != 0 && scheduled != schedule_before;
    if (!has_scheduled && !asked_for_reboot) return;
    // A schedule says better when the reboot comes, and whether it has been cancelled.
    if (has_scheduled)
        own_schedule_ = scheduled;
    else
        reboot_asked_at_ = now;
    const Clock::rep asked_at =
        reboot_asked_at_.value_or(Clock::time_point()).time_since_epoch().count();
    const std::string text =
        boot_ + " " + std::to_string(asked_at) + " " + std::to_string(own_schedule_) + "\n";
    if (const auto error = os::replace_file(file_, text, 0600, os::Durability::lazy))
        os::log_warning("cannot write " + file_ + ": " + error.message());
}

}  // namespace hearsay::handlers
