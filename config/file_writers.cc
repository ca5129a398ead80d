#include "config/file_writers.h"

#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <deque>
#include <filesystem>
#include <string_view>

#include "base/installation.h"
#include "config/text/escape.h"
#include "config/text/hint.h"

namespace hearsay::config {
namespace {

constexpr uid_t kOverflowUid = 65534;
constexpr int kSymlinksMax = 40;  // as the kernel: path_resolution(7)

std::string name_of_uid(uid_t uid) {
    const passwd* const entry = getpwuid(uid);
    return entry == nullptr ? std::to_string(uid) : entry->pw_name;
}

std::string name_of_gid(gid_t gid) {
    const group* const entry = getgrgid(gid);
    return entry == nullptr ? std::to_string(gid) : entry->gr_name;
}

// Debian gives each account a group of its own name, and a umask that lets that group write.
bool is_private_group(gid_t gid, uid_t uid) {
    const passwd* const user = getpwuid(uid);
    const group* const entry = getgrgid(gid);
    if (user == nullptr || entry == nullptr || user->pw_gid != gid) return false;
    const std::string_view name = user->pw_name;
    for (char* const* member = entry->gr_mem; *member != nullptr; ++member)
        if (*member != name) return false;
    return entry->gr_name == name;
}

// Inside a user namespace, root's files seem to belong to the kernel's overflow uid.
bool is_unmapped_uid(uid_t uid) {
    struct stat root {};
    return uid == kOverflowUid && stat("/", &root) == 0 && root.st_uid == uid;
}

// Resolves a path step by step as the kernel does, and judges all that it passes.
class WriterSearch {
public:
    explicit WriterSearch(uid_t trusted) : trusted_(trusted) {}

    std::vector<std::string> run(const std::filesystem::path& path) {
        std::deque<std::filesystem::path> steps(path.begin(), path.end());
        std::filesystem::path here;
        for (int links = 0; !steps.empty() && links <= kSymlinksMax;) {
            const std::filesystem::path step = std::move(steps.front());
            steps.pop_front();
            if (step == "..") here = here.parent_path();
            if (step.empty() || step == "." || step == "..") continue;
            const std::filesystem::path next = here / step;
            struct stat about {};
            if (lstat(next.c_str(), &about) != 0) break;
            if (S_ISLNK(about.st_mode)) {
                judge_link(next, about);
                std::error_code vanished;
                const std::filesystem::path target = std::filesystem::read_symlink(next, vanished);
                steps.insert(steps.begin(), target.begin(), target.end());
                ++links;
            } else {
                judge(next, about, true);
                here = next;
            }
        }
        // Anybody can add a file to a sticky directory, also the one that is missing.
        if (struct stat about{}; lstat(here.c_str(), &about) == 0) judge(here, about, false);
        return std::move(found_);
    }

private:
    bool is_trusted(uid_t uid) const { return uid == 0 || uid == trusted_ || is_unmapped_uid(uid); }

    // Its owner can replace it only in a sticky directory. Elsewhere the directory decides.
    void judge_link(const std::filesystem::path& link, const struct stat& about) {
        struct stat directory {};
        if (!is_trusted(about.st_uid) && stat(link.parent_path().c_str(), &directory) == 0 &&
            (directory.st_mode & S_ISVTX) != 0)
            add("user " + name_of_uid(about.st_uid), link, "chown -h " + name_of_uid(trusted_));
    }

    void judge(const std::string& path, const struct stat& about, bool is_on_the_way) {
        if (S_ISCHR(about.st_mode)) return;  // a link to /dev/null masks a file
        if (!is_trusted(about.st_uid))
            add("user " + name_of_uid(about.st_uid), path, "chown " + name_of_uid(trusted_));
        const bool is_sticky = S_ISDIR(about.st_mode) && (about.st_mode & S_ISVTX) != 0;
        if (is_sticky && is_on_the_way) return;
        // Such a directory is meant to be shared: closing /tmp would break the host.
        if (is_sticky && (about.st_mode & S_IWOTH) != 0)
            return add_text("everybody", path, "use a directory that is not shared");
        if ((about.st_mode & S_IWOTH) != 0) return add("everybody", path, "chmod go-w");
        if ((about.st_mode & S_IWGRP) == 0) return;
        // With an ACL the group's bits are its mask.
        if (getxattr(path.c_str(), "system.posix_acl_access", nullptr, 0) > 0)
            add("the accounts in its ACL", path, "chmod g-w");
        else if (!is_private_group(about.st_gid, 0) && !is_private_group(about.st_gid, trusted_))
            add("group " + name_of_gid(about.st_gid), path, "chmod g-w");
    }

    void add(const std::string& who, const std::string& path, const std::string& fix) {
        const std::string sudo = fix.starts_with("chown") ? "sudo " : hint::sudo();
        add_text(who, path, "`" + sudo + fix + " " + shell_word(path) + "`");
    }

    void add_text(const std::string& who, const std::string& path, const std::string& advice) {
        const std::string text =
            printable(who + " can write " + path + ", and so run commands as " +
                      name_of_uid(trusted_) + ": " + advice);
        if (std::ranges::count(found_, text) == 0) found_.push_back(text);
    }

    uid_t trusted_;
    std::vector<std::string> found_;
};

}  // namespace

std::vector<std::string> other_writers_of(const std::string& path) {
    std::error_code no_directory;
    const std::filesystem::path whole = std::filesystem::absolute(path, no_directory);
    const Installation& own = Installation::current();
    const bool is_read_by_root = !own.is_of_user && whole.native().starts_with(own.config + "/");
    return WriterSearch(is_read_by_root ? 0 : geteuid()).run(whole);
}

void judge_writers(const std::string& file, FileUse use, std::vector<Problem>& problems,
                   std::vector<Problem>& doubts) {
    for (std::string& text : other_writers_of(file))
        (use == FileUse::installed ? problems : doubts)
            .push_back({file, 0, 0, "", std::move(text)});
}

std::string script_of(const std::vector<std::string>& words) {
    constexpr std::array<std::string_view, 9> kInterpreters{"sh",   "bash", "dash", "zsh", "python",
                                                            "perl", "ruby", "node", "php"};
    bool has_interpreter = false;
    bool is_command_line = false;  // after -c; its first word runs
    for (const std::string& word : words) {
        if (has_interpreter && word.starts_with('-')) {
            is_command_line = word.ends_with('c') && !word.starts_with("--");
            continue;
        }
        if (has_interpreter && !word.starts_with('/')) break;
        if (has_interpreter) return is_command_line ? word.substr(0, word.find(' ')) : word;
        std::string name = std::filesystem::path(word).filename();
        name.erase(name.find_last_not_of("0123456789.") + 1);  // python3.11
        has_interpreter = std::ranges::count(kInterpreters, name) > 0;
        if (!has_interpreter && name != "env") break;
    }
    return "";
}

bool is_privileged_user(const std::string& user) {
    if (Installation::current().is_of_user && geteuid() != 0) return true;
    const passwd* const entry = getpwnam(user.c_str());
    return entry != nullptr && entry->pw_uid == 0;
}

}  // namespace hearsay::config
