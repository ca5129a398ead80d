#include "addons/files/store/read_access.h"

#include <grp.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <vector>

#include "addons/files/local/io.h"
#include "base/installation.h"
#include "config/text/escape.h"

namespace hearsay::files {
namespace {

constexpr std::size_t kGroupEntryMax = std::size_t{16} << 20;  // it lists all members

std::optional<gid_t> find_group(const std::string& name) {
    group entry{};
    group* found = nullptr;
    for (std::vector<char> buffer(4096);; buffer.resize(4 * buffer.size())) {
        const int error = getgrnam_r(name.c_str(), &entry, buffer.data(), buffer.size(), &found);
        if (error == ERANGE && buffer.size() < kGroupEntryMax) continue;
        if (error != 0 && error != ENOENT) fail("cannot look up files.group " + name, error);
        return found == nullptr ? std::nullopt : std::optional(entry.gr_gid);
    }
}

// The rule of chown(2).
bool may_give_to(gid_t id) {
    if (geteuid() == 0 || getegid() == id) return true;
    std::vector<gid_t> own(static_cast<std::size_t>(std::max(0, getgroups(0, nullptr))));
    return getgroups(static_cast<int>(own.size()), own.data()) > 0 &&
           std::ranges::count(own, id) > 0;
}

std::string how_to_join(const std::string& group_name) {
    const std::string add = "sudo usermod -aG " + config::shell_word(group_name);
    return Installation::current().is_of_user
               ? add + " $USER, log in again and restart hearsay-files"
               : add + " _hearsay-files && sudo systemctl restart hearsay-files";
}

struct stat status_of(const std::string& path) {
    struct stat status {};
    if (lstat(path.c_str(), &status) != 0) fail("cannot read " + path);
    return status;
}

mode_t private_mode(const struct stat& status, std::optional<gid_t> group) {
    const mode_t own = status.st_mode & S_IRWXU;
    return group ? own | ((own & (S_IRUSR | S_IXUSR)) >> 3) : own;
}

bool has_access(const struct stat& status, std::optional<gid_t> group) {
    return S_ISLNK(status.st_mode) || ((status.st_mode & 0777) == private_mode(status, group) &&
                                       (!group || status.st_gid == *group));
}

void set_entry_access(const std::string& path, std::optional<gid_t> group) {
    const struct stat status = status_of(path);
    if (has_access(status, group)) return;
    // With an ACL inherited from the folder, the group's bits would let in all whom it names.
    if (group && lremovexattr(path.c_str(), "system.posix_acl_access") != 0 && errno != ENODATA &&
        errno != ENOTSUP)
        fail("cannot remove the ACL of " + path);
    if (group && lchown(path.c_str(), static_cast<uid_t>(-1), *group) != 0)
        fail("cannot give " + path + " to files.group");
    if (chmod(path.c_str(), private_mode(status, group)) != 0)
        fail("cannot set the mode of " + path);
}

}  // namespace

ReaderGroup ReaderGroup::named(const std::string& name) try {
    if (name.empty()) return {};
    const std::optional<gid_t> id = find_group(name);
    if (!id)
        throw Trouble("files.group: there is no group " + name + ": sudo groupadd " +
                      config::shell_word(name) + " && " + how_to_join(name));
    if (!may_give_to(*id))
        throw Trouble("files.group: hearsay-files is not in the group " + name + ": " +
                      how_to_join(name));
    return {id, ""};
} catch (const Trouble& trouble) {
    return {std::nullopt, trouble.what()};
}

void set_read_access(const std::string& top, std::optional<gid_t> group) try {
    const struct stat status = status_of(top);
    if (has_access(status, group)) return;
    // The top is closed first and opened last, so an interrupted call exposes nothing.
    set_entry_access(top, std::nullopt);
    // What another user has put there is hidden by the top.
    if (S_ISDIR(status.st_mode))
        for (const auto& entry : std::filesystem::recursive_directory_iterator(
                 top, std::filesystem::directory_options::skip_permission_denied))
            if (status_of(entry.path()).st_uid == status.st_uid)
                set_entry_access(entry.path(), group);
    set_entry_access(top, group);
} catch (const std::filesystem::filesystem_error& error) {
    fail("cannot read " + top, error.code().value());
}

void require_private(const std::string& folder) {
    if ((status_of(folder).st_mode & (S_IRWXG | S_IRWXO)) != 0)
        throw Trouble(
            "the file system of files.folder ignores modes, so every local user could "
            "read a sealed file: choose another directory");
}

}  // namespace hearsay::files
