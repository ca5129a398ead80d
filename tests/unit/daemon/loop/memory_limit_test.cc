#include "daemon/loop/memory_limit.h"

#include <filesystem>
#include <fstream>

#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

using namespace hearsay;
using namespace hearsay::host;

namespace {

void write_to(const std::string& path, const std::string& text) {
    std::filesystem::create_directories(std::filesystem::path(path).parent_path());
    std::ofstream(path) << text;
}

}  // namespace

TEST_CASE("the lowest limit of the control groups above counts", "[host][memory]") {
    const TemporaryFolder folder;
    const auto limit = [&] { return group_memory_limit(folder / "cgroup", folder / "fs"); };
    CHECK_FALSE(limit());
    write_to(folder / "cgroup", "4:memory:/other\n0::/a.slice/b.service\n");
    CHECK_FALSE(limit());
    write_to(folder / "fs/a.slice/b.service/memory.max", "max\n");
    CHECK_FALSE(limit());
    write_to(folder / "fs/a.slice/memory.max", "64000000\n");
    CHECK(limit() == 64'000'000);
    write_to(folder / "fs/a.slice/b.service/memory.max", "32000000\n");
    CHECK(limit() == 32'000'000);
    write_to(folder / "cgroup", "0::/\n");  // as a container sees it
    write_to(folder / "fs/memory.max", "16000000\n");
    CHECK(limit() == 16'000'000);
}

TEST_CASE("a limit in version 1 of control groups counts too", "[host][memory]") {
    const TemporaryFolder folder;
    const auto limit = [&] { return group_memory_limit(folder / "cgroup", folder / "fs"); };
    write_to(folder / "cgroup", "5:cpu:/other\n4:memory:/docker/1f\n0::/\n");
    write_to(folder / "fs/memory/memory.limit_in_bytes", "9223372036854771712\n");
    CHECK_FALSE(limit());
    write_to(folder / "fs/memory/memory.limit_in_bytes", "64000000\n");  // as a container sees it
    CHECK(limit() == 64'000'000);
    write_to(folder / "fs/memory/docker/1f/memory.limit_in_bytes", "32000000\n");
    CHECK(limit() == 32'000'000);
}

TEST_CASE("bounds are lowered to what fits into little memory, and no others", "[host][memory]") {
    config::Config config;
    CHECK_FALSE(fit_into_memory(config, std::uint64_t{512} << 20));
    CHECK(config == config::Config{});
    CHECK(fit_into_memory(config, std::uint64_t{32} << 20));
    CHECK(config.limits.store == 8 << 20);
    CHECK(config.api.subscriber_queue == 2 << 20);
    CHECK(fit_into_memory(config, 1));
    CHECK(config.limits.store == 1 << 20);  // the least that the key allows
}
