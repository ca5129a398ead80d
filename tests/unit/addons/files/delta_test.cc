#include "addons/files/transfer/delta.h"

#include "tests/catch.h"
#include "tests/unit/addons/files/transfer_rig.h"

namespace hearsay::files {
namespace {

using rig::Files;
using rig::noise;

constexpr std::size_t kTreeSize = 4'000'000;

Files small_files(const std::string& directory, std::size_t count, std::size_t size) {
    const std::string all = noise(count * size, 1);
    Files files;
    for (std::size_t at = 0; at < count; ++at)
        files[directory + "/" + std::to_string(at)] = all.substr(at * size, size);
    return files;
}

struct Update {
    explicit Update(const Files& before) : older(publisher.share(before)) {}

    // The bytes that travel.
    std::uint64_t to(const Files& after) {
        Cable server;
        Cable client;
        rig::Receiver receiver(publisher.share(after)->shape(), older);
        const std::uint64_t sent = receiver.fetch(publisher, server, client);
        CHECK(receiver.has(after));
        return sent;
    }

    rig::Publisher publisher;
    std::shared_ptr<Pieces> older;
};

TEST_CASE("an update sends little more than what has changed in a file") {
    const std::string image = noise(kTreeSize, 1);
    Update update(Files{{"", image}});
    CHECK(update.to({{"", std::string(image).insert(1000, "x")}}) < 20'000);
    CHECK(update.to({{"", std::string(image).erase(kTreeSize / 2, 70'000)}}) < 40'000);
    CHECK(update.to({{"/moved/here", image.substr(1'500'000) + image.substr(0, 1'500'000)}}) <
          40'000);
    // After this much new data pieces are requested whole, and the old data is noticed again.
    CHECK(update.to({{"", noise(3'000'000, 2) + image}}) < 4'200'000);
}

TEST_CASE("an update of a directory sends its listing and the files that have changed") {
    Files files = small_files("/a", 800, 5000);
    Update update(files);
    CHECK(update.to(small_files("/renamed", 800, 5000)) < 50'000);
    std::size_t at = 0;
    for (auto& [path, content] : files)
        if (++at % 20 == 0) content = noise(5001, 100 + at);
    CHECK(update.to(files) < kTreeSize / 20 + 70'000);
}

TEST_CASE("a long listing is not sent again for one new file") {
    Files files = small_files("/a-directory-with-a-long-name", 2000, 0);
    Update update(files);
    files["/a-directory-with-a-long-name/1000a"] = "new";
    CHECK(update.to(files) < update.older->shape().listing_size / 5);
}

TEST_CASE("files too small to list as chunks are sent whole") {
    Update update(small_files("/a", kChunksMax + 1, 8));
    CHECK(update.to(small_files("/b", kChunksMax + 1, 8)) > 8 * kChunksMax);
}

TEST_CASE("a previous version that is changed, cut short or gone still gives the right bytes") {
    const std::string image = noise(600'000, 1);
    Update update(Files{{"", image}});
    fuzz::write_file(update.older->top(), std::string(image).replace(200'000, 3, "rot"));
    CHECK(update.to({{"", "a" + image}}) < 50'000);
    fuzz::write_file(update.older->top(), image.substr(0, 300'000));
    CHECK(update.to({{"", "b" + image}}) < 400'000);
    REQUIRE(unlink(update.older->top().c_str()) == 0);
    CHECK(update.to({{"", "c" + image}}) > image.size());
    CHECK_FALSE(update.older->is_damaged());
}

TEST_CASE("nothing is taken from a file that the previous version does not list") {
    const std::string secret = noise(100'000, 2);
    Update update(Files{{"/a/listed", noise(100'000, 1)}});
    fuzz::write_file(update.older->top() + "/a/added", secret);
    CHECK(update.to({{"/a/guess", secret}}) > secret.size());
}

TEST_CASE("a previous version is used only while the store allows it") {
    const Update update(Files{{"", "old"}});
    rig::Receiver receiver(update.older->shape(), update.older);
    CHECK(receiver.pieces.older() == update.older);
    receiver.pieces.allow_reuse(false);
    CHECK(receiver.pieces.older() == nullptr);
    Bytes bytes(3);
    CHECK(update.older->peek(Section::content, 0, bytes));
    update.older->abandon();
    CHECK_FALSE(update.older->peek(Section::content, 0, bytes));
}

TEST_CASE("with only a sample of its chunks indexed, a basis finds their neighbours") {
    const std::string image = noise(8 * kPieceSize, 1);
    const Update update(Files{{"", image}});
    Basis basis(
        update.older, Section::content, [] {}, 64);
    std::vector<Chunk> chunks;
    cut_into_chunks(bytes_of(image).subspan(100'001, kPieceSize), Section::content, chunks);
    const auto matches = basis.find(chunks);
    REQUIRE(matches.size() == 1);
    CHECK(matches[0].size == kPieceSize);
    CHECK(matches[0].from == 100'001);
}

TEST_CASE("the block map has every byte that no match covers") {
    const std::vector<Basis::Match> matches{{10, 190, 0}, {200, 100, 7000}, {640, 60, 0}};
    std::vector<std::pair<std::size_t, std::size_t>> runs;
    BlockMap::outside(matches, 710).for_runs(710, [&](std::size_t offset, std::size_t size) {
        runs.emplace_back(offset, size);
    });
    CHECK(runs == decltype(runs){{0, 64}, {256, 454}});
}

}  // namespace
}  // namespace hearsay::files
