// What goes wrong on a 32-bit machine when off_t and time_t are as short as its words.
#include <sys/mman.h>

#include "addons/files/local/io.h"
#include "config/text/timestamp.h"
#include "tests/catch.h"

namespace hearsay {

TEST_CASE("a file is written and read beyond 4 GiB", "[wide]") {
    const files::FileDescriptor file(memfd_create("sparse", MFD_CLOEXEC));
    constexpr std::uint64_t kFar = std::uint64_t{1} << 32;
    files::write_at(file, kFar, Bytes{1, 2});
    files::write_at(file, 0, Bytes{3, 4});
    Bytes found(3);
    files::read_at(file, kFar - 1, found);
    CHECK(found == Bytes{0, 1, 2});
}

TEST_CASE("a date beyond 2038 is told as it is", "[wide]") {
    CHECK_THAT(config::time_text(2'208'988'800'000), Catch::StartsWith("2040-01-01T00:00:00"));
}

}  // namespace hearsay
