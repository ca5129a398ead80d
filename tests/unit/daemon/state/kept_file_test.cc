#include "daemon/state/kept_file.h"

#include <filesystem>
#include <fstream>

#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

using namespace hearsay;
using namespace hearsay::host;

namespace {

KeptFile::Found open_and_append(const std::string& path, const KeptFile::Records& more) {
    Loop loop;
    KeptFile file(loop, [](std::string_view, std::string_view) {}, path, {"things", ""});
    KeptFile::Found found = file.read();
    REQUIRE(file.try_append(more));
    return found;
}

void flip_bit(const std::string& path, std::streamoff bit) {
    std::fstream file(path, std::ios::binary | std::ios::in | std::ios::out);
    const int byte = file.seekg(bit / 8).get();
    REQUIRE(file.seekp(bit / 8).put(static_cast<char>(byte ^ (1 << bit % 8))).flush().good());
}

}  // namespace

TEST_CASE("any flipped bit is reported and costs no record that is appended later", "[state]") {
    const TemporaryFolder folder;
    const Bytes added{'n', 'e', 'w'};
    open_and_append(folder / "whole", {Bytes{1, 2}, Bytes{3, 4, 5}});
    const auto bits = static_cast<std::streamoff>(8 * std::filesystem::file_size(folder / "whole"));
    for (std::streamoff bit = 0; bit < bits; ++bit) {
        CAPTURE(bit);
        const std::string path = folder / std::to_string(bit);
        std::filesystem::copy_file(folder / "whole", path);
        flip_bit(path, bit);
        KeptFile::Found found = open_and_append(path, {added});
        REQUIRE(found.is_damaged);
        found.records.push_back(added);
        REQUIRE(open_and_append(path, {}).records == found.records);
    }
}
