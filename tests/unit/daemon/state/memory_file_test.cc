#include "daemon/state/memory_file.h"

#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include <filesystem>

#include "tests/catch.h"

using namespace hearsay;
using namespace hearsay::host;

namespace {

struct SharedMemoryFolder {
    SharedMemoryFolder() {
        struct statfs system {};
        is_usable = statfs("/dev/shm", &system) == 0 && system.f_type == TMPFS_MAGIC &&
                    mkdtemp(path.data()) != nullptr;
        if (!is_usable) WARN("skipped: /dev/shm is no tmpfs that this user can write");
    }
    ~SharedMemoryFolder() {
        std::error_code ignored;
        std::filesystem::remove_all(path, ignored);
    }
    // /proc is a folder that is no tmpfs.
    MemoryFile open() const { return {std::vector<std::string>{"/proc", path}, "record"}; }
    std::string former() const { return std::string(text_of(open().take_former())); }

    std::string path = "/dev/shm/hearsay-test-XXXXXX";
    bool is_usable = false;
};

}  // namespace

TEST_CASE("a memory file gives the next process what was written, once", "[state]") {
    const SharedMemoryFolder folder;
    if (!folder.is_usable) return;
    MemoryFile file = folder.open();
    const Bytes former = file.take_former();
    CHECK(former.empty());
    file.write(0, bytes_of("abcd"));
    file.write(2, bytes_of("XYZ"));
    CHECK(folder.former() == "abXYZ");
    CHECK(folder.former().empty());
}

TEST_CASE("a memory file that others could have written is not read", "[state]") {
    const SharedMemoryFolder folder;
    if (!folder.is_usable) return;
    const std::string path = folder.path + "/record";
    folder.open().write(0, bytes_of("abcd"));
    SECTION("by its mode") { REQUIRE(chmod(path.c_str(), 0666) == 0); }
    SECTION("by its size") { std::filesystem::resize_file(path, 2 << 20); }
    SECTION("by its owner") {
        if (chown(path.c_str(), geteuid() + 1, getegid()) != 0) return;  // only root can
    }
    SECTION("as a link") {
        std::filesystem::rename(path, folder.path + "/other");
        std::filesystem::create_symlink("other", path);
    }
    CHECK(folder.former().empty());
}

TEST_CASE("a memory file that misses a write is removed", "[state]") {
    const SharedMemoryFolder folder;
    if (!folder.is_usable) return;
    MemoryFile file = folder.open();
    file.write(0, bytes_of("abcd"));
    file.write(INT64_MAX, bytes_of("past the largest offset"));
    file.write(0, bytes_of("efgh"));
    CHECK(std::filesystem::is_empty(folder.path));
}
