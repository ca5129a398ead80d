#include "addons/handlers/run/script_file.h"

#include <fcntl.h>
#include <pwd.h>
#include <sys/stat.h>

#include <climits>
#include <filesystem>
#include <system_error>

#include "os/atomic_file.h"
#include "os/file_descriptor.h"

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

}  // namespace

// Root runs commands as other users, who cannot enter the runtime directory itself.
std::string ScriptFile::prepare_folder(const std::string& run_folder) {
    std::error_code error;
    std::string folder = std::filesystem::weakly_canonical(run_folder, error);
    folder += geteuid() == 0 ? "-scripts" : "/scripts";
    std::filesystem::remove_all(folder, error);
    return folder;
}

ScriptFile::ScriptFile(const std::string& folder, const std::string& name, const std::string& text,
                       const std::string& user)
    : directory_(folder + "/XXXXXX") {
    require_stored(mkdir(folder.c_str(), kSearchOnly) == 0 || errno == EEXIST);
    struct stat status {};
    if (lstat(folder.c_str(), &status) != 0 || !S_ISDIR(status.st_mode) ||
        status.st_uid != geteuid())
        throw std::runtime_error(folder + " is not a directory of this service");
    require_stored(chmod(folder.c_str(), kSearchOnly) == 0 &&
                   mkdtemp(directory_.data()) != nullptr);
    path_ = directory_ + "/" + file_name_for(name);
    try {
        write(text, user);
    } catch (const std::system_error&) {
        remove();
        throw;
    }
}

ScriptFile::~ScriptFile() { remove(); }

void ScriptFile::write(const std::string& text, const std::string& user) const {
    const os::FileDescriptor file(
        open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IXUSR));
    require_stored(file.is_open());
    if (const std::error_code error = os::write_all(file.get(), text))
        throw std::system_error(error, "cannot store the script");
    // An unknown user is reported when the command starts.
    if (const passwd* const owner = geteuid() == 0 ? getpwnam(user.c_str()) : nullptr)
        require_stored(fchown(file.get(), owner->pw_uid, owner->pw_gid) == 0);
    require_stored(chmod(directory_.c_str(), kSearchOnly) == 0);
}

void ScriptFile::remove() const {
    std::error_code ignored;  // the next start deletes it
    std::filesystem::remove_all(directory_, ignored);
}

}  // namespace hearsay::handlers
