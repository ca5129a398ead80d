#include "os/process/descendants.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/syscall.h>

#include <array>
#include <cctype>
#include <cerrno>
#include <cinttypes>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <map>
#include <optional>
#include <string>

#include "os/file_descriptor.h"

namespace hearsay::os {
namespace {

FileDescriptor open_process(const std::string& name) {
    return FileDescriptor(open(("/proc/" + name).c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

// Fields 1, 3 to 6, 20 and 22 of /proc/PID/stat, see proc(5). The name, field 2, may hold anything.
std::optional<Descendant> read_process(const FileDescriptor& folder) {
    const FileDescriptor file(openat(folder.get(), "stat", O_RDONLY | O_CLOEXEC));
    std::array<char, 1024> text{};
    if (!file.is_open() || read(file.get(), text.data(), text.size() - 1) <= 0) return std::nullopt;
    const char* const fields = std::strrchr(text.data(), ')');
    constexpr const char* kFormat =
        ") %c %d %d %d %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %*s %d %*s %" SCNu64;
    Descendant process{static_cast<pid_t>(std::strtol(text.data(), nullptr, 10))};
    char state = 0;
    int threads = 0;
    if (fields == nullptr || std::sscanf(fields, kFormat, &state, &process.parent, &process.group,
                                         &process.session, &threads, &process.start_time) != 6)
        return std::nullopt;
    process.is_zombie = state == 'Z' && threads <= 1;  // others may outlive the main thread
    const std::string_view name(std::strchr(std::as_const(text).data(), '(') + 1, fields);
    process.is_user_switch = name == "su" || name == "runuser" || name == "sudo";
    return process;
}

std::multimap<pid_t, Descendant> processes_by_parent() {
    std::multimap<pid_t, Descendant> all;
    DIR* const folder = opendir("/proc");
    if (folder == nullptr) return all;
    while (const dirent* const entry = readdir(folder)) {
        if (std::isdigit(entry->d_name[0]) == 0) continue;
        if (const auto process = read_process(open_process(entry->d_name)))
            all.emplace(process->parent, *process);
    }
    closedir(folder);
    return all;
}

}  // namespace

std::vector<std::string> Descendant::words() const {
    std::ifstream file("/proc/" + std::to_string(pid) + "/cmdline");
    std::vector<std::string> all;
    for (std::string word; std::getline(file, word, '\0');) all.push_back(word);
    return all;
}

void Descendant::send(int signal) const {
    const FileDescriptor folder = open_process(std::to_string(pid));
    const auto now = read_process(folder);
    if (!now || now->start_time != start_time) return;
    // By the system call: glibc 2.36 declares its wrapper for C only. Linux has it from 5.1 on.
    if (syscall(SYS_pidfd_send_signal, folder.get(), signal, nullptr, 0) != 0 && errno == ENOSYS)
        kill(pid, signal);
}

std::optional<std::vector<Descendant>> find_descendants(std::set<pid_t>* sessions) {
    // Not getpid(): /proc may belong to an outer PID namespace.
    const auto self = read_process(open_process("self"));
    std::multimap<pid_t, Descendant> rest = processes_by_parent();
    if (!self || rest.empty()) return std::nullopt;
    const auto is_in_scope = [&](const Descendant& each) {
        return sessions == nullptr || each.session == self->session ||
               sessions->contains(each.session);
    };
    std::vector<Descendant> found{*self};
    for (std::size_t i = 0; i < found.size(); ++i)
        while (const auto child = rest.extract(found[i].pid)) {
            if (sessions != nullptr && found[i].is_user_switch && is_in_scope(found[i]))
                sessions->insert(child.mapped().session);
            found.push_back(child.mapped());
        }
    std::erase_if(found, [&](const Descendant& each) {
        return each.pid == self->pid || each.is_zombie || !is_in_scope(each);
    });
    return found;
}

bool kill_session(pid_t session) {
    const auto self = read_process(open_process("self"));
    if (!self || self->pid != getpid()) return false;  // its numbers are another namespace's
    bool has_any = false;
    for (const auto& [parent, process] : processes_by_parent()) {
        if (process.session != session || process.is_zombie) continue;
        process.send(SIGKILL);
        has_any = true;
    }
    return has_any;
}

}  // namespace hearsay::os
