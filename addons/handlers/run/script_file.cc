#include "addons/handlers/run/script_file.h"

#include <fcntl.h>
#include <pwd.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <climits>
#include <filesystem>
#include <system_error>

#include "os/atomic_file.h"
#include "os/process/child_options.h"

namespace hearsay::handlers {
namespace {

constexpr mode_t kSearchOnly = 0711;

void require_stored(bool is_done) {
    if (!is_done)
        throw std::system_error(errno, std::generic_category(), "cannot store the script");
}

std::string file_name_for(const std::string& name) {
    const std::string last = name.substr(name.rfind('/') + 1);
    return last.empty() || last == "." || last == ".." || last.size() > NAME_MAX ? "script" : last;
}

// Root runs commands as other users, who cannot enter the service's own directories.
std::string scripts_folder_for(const std::string& own_folder) {
    std::error_code ignored;
    return std::filesystem::weakly_canonical(own_folder, ignored).string() +
           (geteuid() == 0 ? "-scripts" : "/scripts");
}

std::string new_directory_in(const std::string& folder) {
    require_stored(mkdir(folder.c_str(), kSearchOnly) == 0 || errno == EEXIST);
    struct stat status {};
    if (lstat(folder.c_str(), &status) != 0 || !S_ISDIR(status.st_mode) ||
        status.st_uid != geteuid())
        throw std::runtime_error(folder + " is not a directory of this service");
    std::string directory = folder + "/XXXXXX";
    require_stored(chmod(folder.c_str(), kSearchOnly) == 0 && mkdtemp(directory.data()) != nullptr);
    return directory;
}

void remove_script_directory(const std::string& directory) {
    umount2(directory.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW);  // fails unless we have mounted it
    std::error_code ignored;                                   // the next start deletes it
    std::filesystem::remove_all(directory, ignored);
}

bool is_mounted_noexec(const std::string& path) {
    struct statvfs disk {};
    return statvfs(path.c_str(), &disk) == 0 && (disk.f_flag & ST_NOEXEC) != 0;
}

// Whether a directory on the way to `folder` certainly keeps that user out, as /root does.
bool is_closed_to(uid_t user, std::filesystem::path folder) {
    for (struct stat status{}; folder.has_relative_path(); folder = folder.parent_path())
        if (stat(folder.c_str(), &status) == 0 && status.st_uid != user &&
            (status.st_mode & (S_IXGRP | S_IXOTH)) == 0)
            return user != 0;
    return false;
}

// Whether it names a program or function that changes the user and keeps descriptors open.
bool may_change_user(std::string_view text) {
    constexpr std::array<std::string_view, 16> kChangers{
        "runuser",  "su",        "setpriv",          "chroot",           "gosu",   "su-exec",
        "chpst",    "capsh",     "setuidgid",        "s6-setuidgid",     "setuid", "seteuid",
        "setreuid", "setresuid", "change_privilege", "start-stop-daemon"};
    const auto is_in_word = [](unsigned char letter) {
        return std::isalnum(letter) != 0 || letter == '-' || letter == '_';
    };
    for (std::size_t begin = 0, end = 0; begin < text.size(); begin = ++end) {
        while (end < text.size() && is_in_word(static_cast<unsigned char>(text[end]))) ++end;
        if (std::ranges::count(kChangers, text.substr(begin, end - begin)) > 0) return true;
    }
    return false;
}

void write_script(const std::string& path, const std::string& text, mode_t mode) {
    const os::FileDescriptor file(open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0));
    require_stored(file.is_open() && fchmod(file.get(), mode) == 0);
    if (const std::error_code error = os::write_all(file.get(), text))
        throw std::system_error(error, "cannot store the script");
}

}  // namespace

ScriptFile::Folders ScriptFile::prepare_folders(const std::string& run_folder,
                                                const std::string& state_folder) {
    Folders folders{scripts_folder_for(run_folder), scripts_folder_for(state_folder)};
    for (const std::string& folder : {folders.in_memory, folders.on_disk}) {
        std::error_code error;
        if (!std::filesystem::is_symlink(folder, error))
            for (const auto& left : std::filesystem::directory_iterator(folder, error))
                remove_script_directory(left.path());
        std::filesystem::remove(folder, error);
    }
    return folders;
}

ScriptFile::ScriptFile(const Folders& folders, const std::string& name, const std::string& text,
                       const std::string& user) {
    make_directory(folders);
    try {
        write(file_name_for(name), text, user);
    } catch (const std::system_error&) {
        remove_script_directory(directory_);
        throw;
    }
}

ScriptFile::~ScriptFile() { remove_script_directory(directory_); }

// Debian mounts /run noexec. /dev/shm will not do: Node.js looks for modules in all parents.
void ScriptFile::make_directory(const Folders& folders) {
    directory_ = new_directory_in(folders.in_memory);
    if (!is_mounted_noexec(directory_) || mount("hearsay-script", directory_.c_str(), "tmpfs",
                                                MS_NOSUID | MS_NODEV, "mode=0700") == 0)
        return;
    try {
        remove_script_directory(std::exchange(directory_, new_directory_in(folders.on_disk)));
    } catch (const std::runtime_error&) {
        return;  // the disk may be full, and most scripts never execute themselves
    }
}

void ScriptFile::write(const std::string& name, const std::string& text, const std::string& user) {
    path_ = directory_ + "/" + name;
    // An unknown user is reported when the command starts.
    const passwd* const owner = geteuid() == 0 ? getpwnam(user.c_str()) : nullptr;
    if (owner != nullptr && owner->pw_uid == 0 && may_change_user(text)) {
        // Opening /dev/fd/N checks the mode of the file, and not that of its directory.
        const std::string closed = directory_ + (name == "private" ? "/closed" : "/private");
        require_stored(mkdir(closed.c_str(), S_IRWXU) == 0);
        const std::string file = closed + "/" + name;
        write_script(file, text, 0555);
        require_stored(symlink(pass(file).c_str(), path_.c_str()) == 0);
    } else {
        write_script(path_, text, S_IRUSR | S_IXUSR);
        require_stored(owner == nullptr || chown(path_.c_str(), owner->pw_uid, owner->pw_gid) == 0);
    }
    require_stored(chmod(directory_.c_str(), kSearchOnly) == 0);
    if (owner != nullptr && is_closed_to(owner->pw_uid, directory_)) path_ = pass(path_);
}

std::string ScriptFile::pass(const std::string& file) {
    passed_ = os::FileDescriptor(open(file.c_str(), O_RDONLY | O_CLOEXEC));
    require_stored(passed_.is_open());
    return "/proc/self/fd/" + std::to_string(os::kPassedDescriptor);
}

}  // namespace hearsay::handlers
