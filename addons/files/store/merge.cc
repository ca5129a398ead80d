#include "addons/files/store/merge.h"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <thread>

namespace hearsay::files {
namespace {

// A script that another host is fetching, or that runs only briefly, is open for a moment. The
// store is locked meanwhile.
constexpr auto kScriptPatience = 1s;

bool has_same_bytes(const std::string& one, const std::string& other, std::uint64_t size) try {
    const FileDescriptor first = open_file(one, O_RDONLY);
    const FileDescriptor second = open_file(other, O_RDONLY);
    Bytes left;
    Bytes right;
    for (std::uint64_t offset = 0; offset < size && left == right; offset += left.size()) {
        left.resize(static_cast<std::size_t>(std::min<std::uint64_t>(kPieceSize, size - offset)));
        right.resize(left.size());
        read_at(first, offset, left);
        read_at(second, offset, right);
    }
    return left == right;
} catch (const Trouble&) {
    return false;  // what cannot be read is replaced
}

bool is_same_entry(const std::string& one, const std::string& other) {
    struct stat first {};
    struct stat second {};
    if (lstat(one.c_str(), &first) != 0 || lstat(other.c_str(), &second) != 0 ||
        first.st_mode != second.st_mode || first.st_size != second.st_size)
        return false;
    if (S_ISREG(first.st_mode))
        return has_same_bytes(one, other, static_cast<std::uint64_t>(first.st_size));
    std::error_code error;
    const std::string target = std::filesystem::read_symlink(one, error);
    return !error && target == std::filesystem::read_symlink(other, error).native();
}

bool is_script(const std::string& path) {
    const FileDescriptor file(open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
    struct stat status {};
    std::array<char, 2> start{};
    return path.ends_with(".sh") || path.ends_with(".bash") ||
           (fstat(file.get(), &status) == 0 && (status.st_mode & S_IXUSR) != 0) ||
           (read(file.get(), start.data(), start.size()) == 2 && start == std::array{'#', '!'});
}

// The kernel grants a write lease only while nobody else has the file open, in any container. Until
// it is closed, whoever opens it then waits. True also on a file system without leases.
bool lease(const FileDescriptor& file) {
    fcntl(file.get(), F_SETSIG, SIGURG);  // ignored by default, whereas SIGIO would end the service
    const auto until = Clock::now() + kScriptPatience;
    while (fcntl(file.get(), F_SETLEASE, F_WRLCK) != 0 && errno == EAGAIN) {
        if (Clock::now() >= until) return false;
        std::this_thread::sleep_for(10ms);
    }
    return true;
}

}  // namespace

bool Merge::take(const std::string& content, bool saves_old) {
    using Type = std::filesystem::file_type;
    const Type type = type_of(content);
    if (type != type_of(ownership_.top())) return false;
    if (type == Type::regular) return keeps("") || overwrite(content, saves_old);
    merge_directory(content, "");
    if (syncfs(open_file(content, O_RDONLY).get()) != 0) fail("cannot write " + ownership_.top());
    return true;
}

void Merge::merge_directory(const std::string& content, const std::string& path) {
    std::vector<std::string> names;
    std::ranges::set_union(sorted_names_in(content + path),
                           sorted_names_in(ownership_.top() + path), std::back_inserter(names));
    for (const std::string& name : names) merge_entry(content, path + "/" += name);
}

void Merge::merge_entry(const std::string& content, const std::string& path) {
    using Type = std::filesystem::file_type;
    const std::string fresh = content + path;
    const std::string present = ownership_.top() + path;
    const Type wanted = type_of(fresh);
    const Type there = type_of(present);
    if (there == Type::not_found) return wanted == there ? void() : move_path(fresh, present);
    if (wanted == Type::directory && there == Type::directory)
        return merge_directory(content, path);
    if (!ownership_.is_ours(path)) {
        if (wanted == Type::not_found) return;
        throw Trouble(present + " was not put there by hearsay: move it away");  // since the check
    }
    if (wanted != Type::not_found) {
        if (keeps(path) || (!rewrites_all_ && is_same_entry(fresh, present))) return;
        exchange_paths(fresh, present, content + ".aside");
    } else if (there != Type::directory) {
        move_path(present, fresh);
    } else {
        if (mkdir(fresh.c_str(), 0700) != 0) fail("cannot create " + fresh);
        merge_directory(content, path);
        // Else it stays for its foreign entries, or for what is mounted on it.
        if (rmdir(present.c_str()) != 0 && errno != ENOTEMPTY && errno != EEXIST && errno != EBUSY)
            fail("cannot remove " + present);
    }
}

bool Merge::overwrite(const std::string& content, bool saves_old) const {
    const std::string& top = ownership_.top();
    const FileDescriptor from = open_file(content, O_RDONLY);
    struct stat status {};
    if (fstat(from.get(), &status) != 0) fail("cannot read " + content);
    const bool may_be_running = is_script(top);
    // These fail for a file that was given to another user, and for a program that runs.
    if (fchmodat(AT_FDCWD, top.c_str(), status.st_mode & 0777, AT_SYMLINK_NOFOLLOW) != 0)
        return false;
    FileDescriptor to(open(top.c_str(), O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK));
    if (!to.is_open()) return false;
    const std::string old = content + ".aside";
    std::error_code error;
    if (saves_old)
        std::filesystem::copy_file(top, old, std::filesystem::copy_options::overwrite_existing,
                                   error);
    if (error) fail("cannot copy " + top, error.value());
    // A shell reads its script as it goes, and would run a mixture of both versions.
    if (may_be_running && !lease(to)) return false;
    // A full disk must show before the first byte is changed.
    if (status.st_size > 0 && fallocate(to.get(), FALLOC_FL_KEEP_SIZE, 0, status.st_size) != 0 &&
        errno != EOPNOTSUPP)
        fail("cannot write " + top);
    const auto size = static_cast<std::uint64_t>(status.st_size);
    Bytes block;
    for (std::uint64_t offset = 0; offset < size; offset += block.size()) {
        block.resize(static_cast<std::size_t>(std::min<std::uint64_t>(kPieceSize, size - offset)));
        read_at(from, offset, block);
        write_at(to, offset, block);
    }
    if (ftruncate(to.get(), status.st_size) != 0) fail("cannot write " + top);
    close_written(std::move(to));
    make_durable(top);
    if (saves_old) move_path(old, content);
    return true;
}

bool Merge::keeps(const std::string& path) {
    struct stat status {};
    if (!keep_after_ms_ || lstat((ownership_.top() + path).c_str(), &status) != 0 ||
        !S_ISREG(status.st_mode) || status.st_size == 0 ||
        unix_ms_of(status.st_ctim) <= *keep_after_ms_)
        return false;
    kept_ms_ = std::max(kept_ms_, unix_ms_of(status.st_ctim));
    return true;
}

}  // namespace hearsay::files
