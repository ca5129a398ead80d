#include "daemon/heap.h"

#include <sys/wait.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string>

#include "tests/catch.h"
#include "tests/support/skip.h"

namespace hearsay::host {
namespace {

// Whether the memory at that address is meant for huge pages; "hg" and "nh" are in proc(5).
bool is_in_huge_pages(std::uintptr_t wanted) {
    std::ifstream maps("/proc/self/smaps");
    bool is_there = false;
    for (std::string line; std::getline(maps, line);) {
        std::uintptr_t begin = 0, end = 0;
        char dash = 0;
        std::istringstream words(line);
        if (words >> std::hex >> begin >> dash >> end && dash == '-')
            is_there = begin <= wanted && wanted < end;
        if (is_there && line.starts_with("VmFlags:")) return line.find(" hg") != std::string::npos;
    }
    return false;
}

// In a process of its own, whose heap may be changed. 0: as it should be.
[[maybe_unused]] int check_heap() {
    const auto place = [] { return reinterpret_cast<std::uintptr_t>(std::malloc(1 << 20)); };
    // What other tests have left free is used up first.
    for (const void* const end = sbrk(0); sbrk(0) == end;) place();
    prepare_heap();
    if (is_in_huge_pages(place())) return 1;  // what a daemon at rest uses
    for (int i = 0; i < 90; ++i)
        if (is_in_huge_pages(place())) return 0;
    return 2;
}

}  // namespace

TEST_CASE("a store grows in huge pages, and a daemon at rest has none") {
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
    SKIP_UNLESS(false, "a sanitizer has a heap of its own");
#else
    SKIP_UNLESS(access("/sys/kernel/mm/transparent_hugepage", F_OK) == 0, "no huge pages");
    const pid_t child = fork();
    if (child == 0) _exit(check_heap());
    int status = 0;
    REQUIRE(waitpid(child, &status, 0) == child);
    CHECK(status == 0);
#endif
}

}  // namespace hearsay::host
