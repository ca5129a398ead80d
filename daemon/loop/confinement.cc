#include "daemon/loop/confinement.h"

#include <unistd.h>

#include <fstream>

namespace hearsay::host {
namespace {

// Without `start`; empty: there is none. SELinux ends its with a zero.
std::string kernel_line(const char* file, const std::string& start = "") {
    std::ifstream lines(file);
    for (std::string line; std::getline(lines, line);)
        if (line.starts_with(start)) return line.c_str() + start.size();
    return "";
}

// These answer EACCES.
std::string security_module() {
    const std::string label = kernel_line("/proc/self/attr/current");
    if (label.ends_with(" (enforce)"))
        return "; AppArmor confines it as " + label.substr(0, label.rfind(' ')) +
               ": allow what `sudo dmesg | grep DENIED` shows in that profile";
    if (kernel_line("/sys/fs/selinux/enforce") == "1" && label.find(":unconfined_") == label.npos)
        return "; SELinux confines it as " + label +
               ": `sudo ausearch -m avc -ts recent | audit2why` says what to allow";
    return "";
}

}  // namespace

std::string with_confinement(std::string failure) {
    // As strerror() and libuv say it, who differ in the first letter.
    const auto says = [&](const char* words) { return failure.find(words) != failure.npos; };
    if (says("unction not implemented"))
        return failure + "; this kernel or container lacks a system call: use a newer one";
    if (says("ddress family not supported"))
        return failure + "; the kernel or a sandbox has to allow such sockets";
    const bool is_denied = says("ermission denied");
    if (!is_denied && !says("not permitted")) return failure;
    if (geteuid() == 0 && kernel_line("/proc/self/status", "CapEff:\t") == "0000000000000000")
        failure += "; root has no capabilities here: run the container as the owner of its files";
    const std::string module = security_module();
    if (module.empty() && !is_denied && kernel_line("/proc/self/status", "Seccomp:\t") == "2")
        return failure +
               "; a system call filter is active: allow it in the container's seccomp profile or "
               "the unit's SystemCallFilter=";
    return failure + module;
}

}  // namespace hearsay::host
