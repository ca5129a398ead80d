#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip::ground {
namespace {

TEST_CASE("a checkpoint fits a frame and hides no topic, however many there are", "[gaps]") {
    const std::uint64_t topic_count = GENERATE(1U, 3U, 16U, 40U, 1000U);
    const std::size_t padding = GENERATE(0U, 50U, 200U);
    CAPTURE(topic_count, padding);
    Ground ground;
    crypto::Random& random = ground.core.random;
    StreamTopics witness;
    StreamTopics asker;
    std::map<std::uint64_t, std::string> published;
    for (std::uint64_t number = 1; number <= 500; ++number) {
        const std::uint64_t pick = random.below(topic_count);
        published[number] = std::string(1 + padding, static_cast<char>('a' + pick % 26)) + "/" +
                            std::to_string(pick);
        for (StreamTopics* const host : {&witness, &asker}) {
            if (random.below(host == &asker ? 2 : 100) == 0) continue;
            host->add(published[number], {number, number});
            host->mark_described({number, number});
        }
        if (number % 10 != 0) continue;
        const Bytes frame =
            encode_checkpoint({{}, 1, 0, witness.part({1 + random.below(number), number})});
        REQUIRE(frame.size() <= wire::kFrameSizeMax);
        asker.merge(decode_checkpoint(frame).value().topics);
    }
    for (const auto& message : published) {
        RangeSet lost;
        lost.add(message.first);
        REQUIRE(std::ranges::any_of(asker.patterns_of(lost), [&](const std::string& pattern) {
            return TopicSummary::covers(pattern, message.second);
        }));
    }
}

TEST_CASE("a checkpoint names the head at the join, however late it is asked for", "[gaps]") {
    Stage host;
    const StreamKey key{node_of(5), kEpoch};
    Progress& progress = host.streams.progress();
    progress.note_claim(key, 7, kStart, kStart);
    Link& joiner = host.add_link(2, after(1s));
    host.inventory.handle_link_up(joiner);
    host.inventory.handle_timeout(kStart + 1s);
    progress.note_claim(key, 8, kStart + 2s, kStart + 2s);
    // The greeting has been on its way for two seconds.
    host.inventory.handle_checkpoint_request(
        joiner, {{key, 1, {1, 8}}, 1s, microseconds(kStart + 4s)}, kStart + 4s);
    host.flush_to(2, after(4s));
    CHECK(decode_checkpoint(host.far.at(2).extras().back().second).value().old_to == 7);
}

TEST_CASE("the joining time alone excuses no number", "[gaps]") {
    Stage host;
    const StreamKey key{node_of(5), kEpoch};
    host.add_link(2).set_extras_read(wire::kExtrasRead);
    host.inventory.handle_heads(host.link(2), {}, kStart);
    host.inventory.handle_heads(host.link(2), std::array{Head{key, 7, 0}}, kStart + 2s);
    host.gaps.handle_timeout(kStart + 2s);
    CHECK(host.streams.progress().find(key)->first_owed() == 1);
}

}  // namespace
}  // namespace hearsay::gossip::ground
