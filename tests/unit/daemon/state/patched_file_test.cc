#include "daemon/state/patched_file.h"

#include <filesystem>
#include <fstream>

#include "crypto/random.h"
#include "tests/catch.h"
#include "tests/support/temporary_folder.h"

namespace hearsay::host {
namespace {

struct PatchScene {
    PatchScene() { write(); }
    void write() { REQUIRE_FALSE(file.write(path, content)); }
    PatchedFile::Found read() const {
        auto found = PatchedFile::read(path, "values", 1 << 20);
        REQUIRE(found);
        return *found;
    }
    std::size_t size() const { return std::filesystem::file_size(path); }

    TemporaryFolder folder;
    std::string path = folder / "values";
    PatchedFile file{"values"};
    Bytes content = Bytes(10'000, 1);
};

TEST_CASE("a patched file has the last content, in at most twice its size", "[host][state]") {
    PatchScene scene;
    crypto::Random random(crypto::Secret{});
    const auto below = [&](std::ptrdiff_t bound) {
        return static_cast<std::ptrdiff_t>(random.below(static_cast<std::uint64_t>(bound)));
    };
    Bytes& content = scene.content;
    int rewrites = 0;
    for (int step = 0; step < 300; ++step) {
        // Few different bytes make the common beginning and the common end overlap.
        const auto first = content.begin() + below(std::ssize(content) + 1);
        const auto last = first + std::min(below(200), content.end() - first);
        content.insert(content.erase(first, last), random.below(200),
                       static_cast<std::uint8_t>(random.below(2)));
        scene.write();
        REQUIRE(scene.read().content == content);
        REQUIRE_FALSE(scene.read().has_damaged_patch);
        REQUIRE(scene.size() < 2 * content.size());
        rewrites += read_state(scene.path, "values", 1 << 20) ? 1 : 0;
    }
    CHECK(rewrites > 0);
    CHECK(rewrites < 10);
}

TEST_CASE("a patch that is cut off anywhere takes no earlier one with it", "[host][state]") {
    PatchScene scene;
    scene.content.front() = 2;
    scene.write();
    const Bytes earlier = scene.content;
    const std::size_t earlier_size = scene.size();
    scene.content.back() = 3;
    scene.write();
    for (std::size_t size = scene.size() - 1; size > earlier_size; --size) {
        std::filesystem::resize_file(scene.path, size);
        CHECK(scene.read().content == earlier);
        CHECK(scene.read().has_damaged_patch);
    }
}

TEST_CASE("no patch is appended to a file in an unknown state", "[host][state]") {
    PatchScene scene;
    SECTION("it was removed") { std::filesystem::remove(scene.path); }
    SECTION("it has grown") { std::ofstream(scene.path, std::ios::app) << "hearsay-st"; }
    SECTION("an earlier run wrote it") { scene.file = PatchedFile("values"); }
    SECTION("a write has failed") {
        scene.content.back() = 3;
        REQUIRE(scene.file.write(scene.folder / "missing/values", scene.content));
    }
    scene.content.front() = 2;
    scene.write();
    const auto plain = read_state(scene.path, "values", 1 << 20);
    REQUIRE(plain);
    CHECK(*plain == scene.content);
}

}  // namespace
}  // namespace hearsay::host
