#include <fstream>

#include "tests/catch.h"
#include "tests/support/paths.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip::ground {
namespace {

using namespace std::chrono_literals;

TEST_CASE("golden: hints about a packet", "[hints]") {
    alignas(8) std::array<std::uint8_t, 64> buffer{};
    wire::PlaintextWriter writer(buffer);
    for (const std::uint8_t hint : {wire::kHintFollowsProbe, wire::kHintAckMayWait})
        writer.add_extra(wire::Extra::hints, {&hint, 1});
    std::ifstream file(vector_path("hints.txt"));
    std::string word;
    while (file >> word && word != "plaintext") continue;
    REQUIRE(file >> word);
    CHECK(std::ranges::equal(writer.written(), crypto::from_hex(word).value()));
}

TEST_CASE("a gap spoils a link for a while, unless a size probe has left it", "[hints]") {
    Stage stage;
    Link& link = stage.add_link(2);
    Channel& channel = *link.channel(link.current().facts().our_session);
    const auto is_clean_after = [&](std::uint64_t number, Duration at, std::uint8_t hints = 0) {
        link.note_received(100, after(at).monotonic);
        channel.note_received(number, false, after(at).monotonic, hints);
        return link.is_clean(after(at).monotonic);
    };
    CHECK_FALSE(is_clean_after(1, 1s));
    CHECK(is_clean_after(2, Link::kCleanAfterOpening));
    CHECK(is_clean_after(4, 4s, wire::kHintFollowsProbe));
    CHECK_FALSE(is_clean_after(6, 5s));
    CHECK_FALSE(is_clean_after(7, 4s + Link::kCleanAfterLoss));
    CHECK(is_clean_after(8, 5s + Link::kCleanAfterLoss));

    // The neighbour has missed one of ours. Later acks still show that gap.
    const std::array<wire::NumberRange, 2> ranges{{{5, 6}, {1, 3}}};
    wire::Ack ack;
    ack.ranges = ranges;
    channel.note_ack(ack, after(40s).monotonic);
    CHECK_FALSE(is_clean_after(9, 40s));
    channel.note_ack(ack, after(69s).monotonic);
    CHECK(is_clean_after(10, 70s));
}

}  // namespace
}  // namespace hearsay::gossip::ground
