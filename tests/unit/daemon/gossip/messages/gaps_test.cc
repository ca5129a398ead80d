#include "daemon/gossip/engine/saved_progress.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/stage.h"

namespace hearsay::gossip::ground {
namespace {

using State = Listing::State;

// Node 1 has had neighbours 2 and 3 for a while. Node 5 publishes.
struct Listener : Stage {
    explicit Listener(const config::Gossip& config = {}) : Stage(config) {
        add_link(2);
        add_link(3);
        inventory.handle_heads(link(2), {}, kStart);
    }
    void receive_number(std::uint64_t seq) {
        const BatchFacts facts{.created_ms = after(elapsed).wall.ms};
        receive_and_check(2, Author(5).message(seq, "x", facts).chunk(), after(elapsed));
    }
    void hear_head(std::uint64_t number, std::uint32_t age_ms = 0) {
        inventory.handle_heads(link(2), std::array{Head{stream, number, age_ms}}, kStart + elapsed);
    }
    // Neighbour 2 has nothing. Neighbour 3 says this of every number, or does not answer.
    void run(Duration time, std::optional<State> state = State::absent) {
        for (const Duration end = elapsed + time; elapsed < end; elapsed += 100ms) {
            filters.handle_timeout(kStart + elapsed);
            gaps.handle_timeout(kStart + elapsed);
            answer(2, State::absent);
            answer(3, state);
        }
    }
    void answer(unsigned number, std::optional<State> state) {
        flush_to(number, after(elapsed));
        const FarEnd::Extras& extras = far.at(number).extras();
        for (std::size_t& next = answered[number]; next < extras.size(); ++next) {
            if (extras[next].first != wire::Extra::inquiry || !state) continue;
            const Inquiry asked = decode_inquiry(extras[next].second).value();
            gaps.handle_listing(link(number), {stream, asked.id, 1, false, {{*state, asked.range}}},
                                kStart + elapsed);
        }
    }
    std::uint64_t missed() const { return counted(Counter::batches_missed); }
    ReplayStep read_store() {
        Cursor place = deliverer.history().begin({{}, 1h}, kStart + elapsed);
        std::size_t looks = 100;
        return deliverer.replay(place, {[](std::string_view) { return false; }}, looks);
    }

    StreamKey stream{node_of(5), kEpoch};
    Duration elapsed = 10s;
    std::map<unsigned, std::size_t> answered;
};

TEST_CASE("what nobody holds is reported once, and still delivered if it comes", "[gaps]") {
    Listener host;
    host.receive_number(1);
    host.receive_number(4);
    host.run(Gaps::kReportAfter);
    CHECK(host.missed() == 0);
    host.run(10s);
    REQUIRE(host.put.count(EventKind::messages_missed) == 1);
    CHECK(host.put.find(EventKind::messages_missed)->missed.within == wire::NumberRange{2, 3});
    CHECK(host.gaps.losses(kStart + 1min).at(0).batches == 2);
    CHECK(host.gaps.losses(kStart + 11min).empty());
    CHECK_FALSE(host.gaps.next_deadline());

    Listener restarted;
    restarted.deliverer.history().restore(host.deliverer.history().save(after(30s)), false,
                                          after(100s));
    restarted.elapsed = 101s;
    for (Listener* each : {&host, &restarted}) {
        CHECK(each->read_store().gap.reason == ReplayGap::never_came);
        CHECK(each->read_store().gap.missed == 2);
    }
    host.receive_number(2);
    host.receive_number(2);
    CHECK(host.put.deliveries.size() == 3);
}

TEST_CASE("a neighbour that is mute or lies delays a report by a minute", "[gaps]") {
    const auto state = GENERATE(as<std::optional<State>>(), std::nullopt, State::held,
                                State::expected, State::filtered);
    Listener host;
    host.hear_head(1);
    host.run(Gaps::kGiveUpAfter, state);
    CHECK(host.missed() == 0);
    host.run(5s, state);
    CHECK(host.missed() == 1);
}

TEST_CASE("a false head hides neither later messages nor later losses", "[gaps]") {
    Listener host;
    host.receive_number(1);
    host.hear_head(1'000'001);
    host.run(10s);
    host.receive_number(2);
    host.hear_head(1'000'001, 10'000);  // from a neighbour that has believed it too
    host.receive_number(4);
    host.run(10s);
    CHECK(host.put.deliveries.size() == 3);
    CHECK(host.missed() == 1'000'001);
}

TEST_CASE("what is older than the start is missed only after a clean stop", "[gaps]") {
    Listener before;
    before.receive_number(1);
    Bytes saved = encode_progress(before.streams.progress(), bytes_of("state"), after(10s));
    const bool is_damaged = GENERATE(false, true);
    if (is_damaged) saved[60] ^= 1;
    Listener host;
    restore_progress(host.streams.progress(), saved, bytes_of("state"), after(0s));
    host.hear_head(5, 20'000);
    host.run(10s);
    CHECK(host.missed() == (is_damaged ? 0 : 4));
    CHECK(host.gaps.losses(kStart + 20s).empty());
}

TEST_CASE("after a restart new holes are asked about before old ones", "[gaps]") {
    config::Gossip config;
    config.flood.leaf = true;
    Listener leaf(config);
    leaf.elapsed = 1s;
    leaf.streams.progress().note_clean_restart();
    leaf.streams.progress().restore(leaf.stream, 30'000, 30'000, kStart, kStart);
    leaf.hear_head(30'000, 60'000);  // of a neighbour that was stopped too
    leaf.hear_head(30'002);
    leaf.run(100ms);
    CHECK(decode_inquiry(leaf.far.at(2).extras().back().second).value().range ==
          wire::NumberRange{30'001, 30'002});
    leaf.run(10s);
    CHECK(leaf.missed() == 2);
    CHECK(leaf.gaps.losses(kStart + 11s).empty());
    CHECK(leaf.streams.progress().with_holes().empty());
}

TEST_CASE("a reader does not wait for what a new leaf no longer wants", "[gaps]") {
    Listener full;
    full.receive_number(1);
    config::Gossip config;
    config.flood.leaf = true;
    Listener leaf(config);
    leaf.deliverer.history().restore(full.deliverer.history().save(after(10s)), true, after(10s));
    leaf.hear_head(1, 20'000);
    leaf.run(1s, State::filtered);
    leaf.deliverer.history().handle_timeout(kStart + 20s);
    CHECK(leaf.read_store().gap.reason == ReplayGap::none);
}

TEST_CASE("a leaf believes that a number was filtered only by its present filter", "[gaps]") {
    config::Gossip config;
    config.flood.leaf = true;
    Listener leaf(config);
    leaf.hear_head(3);
    leaf.run(2s, State::filtered);
    CHECK(leaf.streams.progress().with_holes().empty());
    leaf.core.config.flood.topics = {"*"};
    leaf.run(10s, State::filtered);
    CHECK_FALSE(leaf.streams.progress().with_holes().empty());
    // One hub lists nothing; what the other lists is asked for.
    leaf.run(2s, State::held);
    CHECK(leaf.repair.offers(leaf.stream, leaf.link(3).mask()).contains(1));
    CHECK(leaf.missed() == 0);
}

TEST_CASE("a hub pushes by the newest filter, and nothing before the first", "[leaf]") {
    Stage hub;
    Link& leaf = hub.add_link(2, after(0s), true);
    const auto is_pushed = [&](std::string_view topic, std::size_t size = 1) {
        const std::size_t before = leaf.chunks_queued();
        hub.publish(std::string(size, 'x'), after(0s), topic);
        return leaf.chunks_queued() > before;
    };
    CHECK_FALSE(is_pushed("alarm/disk"));
    hub.filters.handle_filter(leaf, {2, false, {"alarm/*"}}, {});
    hub.filters.handle_filter(leaf, {1, true, {"logs"}}, {});
    for (const char* topic : {"alarm/disk", "hearsay/files", "duty/backup"})
        CHECK(is_pushed(topic));
    CHECK_FALSE(is_pushed("logs"));
    CHECK_FALSE(is_pushed("alarm/disk", 2000));
    hub.filters.handle_filter(leaf, {3, true, {"alarm/*"}}, {});
    CHECK(is_pushed("alarm/disk", 2000));
}

TEST_CASE("the frames of delivery have the documented bytes", "[gaps]") {
    const std::string zeros(64, '0');
    const std::string stream = zeros + "0700000000000000";
    const StreamKey key{{}, 7};
    CHECK(crypto::to_hex(encode_heads(std::array{Head{key, 2, 3}})) ==
          "01" + stream + "020000000000000003000000");
    CHECK(crypto::to_hex(encode_inquiry({key, 1, {2, 3}})) ==
          stream + "0100000002000000000000000300000000000000");
    const Listing listing{key, 1, 2, true, {{State::held, {4, 5}}, {State::filtered, {6, 9}}}};
    CHECK(crypto::to_hex(encode_listing(listing)) ==
          stream + "0100000002000000010400000000000000010500000000000000030900000000000000");
    CHECK(crypto::to_hex(encode_filter({2, true, {"a*", "b"}})) == "020000000102612a0162");
    CHECK(crypto::to_hex(encode_notice({{}, {}, {}, 1, 2, 3, 4})) ==
          std::string(160, '0') + "01000000020000000300000004");
}

}  // namespace
}  // namespace hearsay::gossip::ground
