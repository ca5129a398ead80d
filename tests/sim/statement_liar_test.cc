#include "tests/catch.h"
#include "tests/sim/world/network.h"

// Members that lie about values, decisions and durable messages, and act together.
namespace hearsay::sim {
namespace {

constexpr std::size_t kHonest = 8;
constexpr std::size_t kLiars = 6;

Now now_at(Network& network, std::size_t node) { return {network.time(), {network.wall_ms(node)}}; }

// Everything that the node holds, in a form that does not depend on the node.
std::multiset<std::string> statements_at(Network& network, std::size_t node) {
    const gossip::Engine& engine = network.engine(node);
    std::multiset<std::string> all;
    for (const gossip::Value* value : engine.values(now_at(network, node)))
        all.insert(value->key + "=" + value->text);
    for (const gossip::ListedKept& kept : engine.kept(now_at(network, node)))
        all.emplace(text_of(kept.message->payload));
    const gossip::KeepingSnapshot keeping = engine.keeping();
    for (const auto& rule : keeping.rules) all.insert(rule.pattern + ":" + rule.roles.front());
    for (const auto& host : keeping.hosts)
        if (host.standing != gossip::Standing::in) all.insert("out " + host.name);
    return all;
}

}  // namespace

TEST_CASE("counterfeiters change no value, decision or durable message, and hide none",
          "[sim][liars]") {
    INFO(replay_hint(base_seed()));
    Options options{.nodes = kHonest + kLiars, .seed = base_seed(), .invariants_every = 512};
    options.keepers = {0};
    for (std::size_t i = 0; i < kLiars; ++i) options.liars[kHonest + i] = Lie::counterfeiter;
    Network network(std::move(options));
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 10s));
    std::multiset<std::string> said;
    for (std::size_t node = 0; node < kHonest; ++node) {
        const std::string number = std::to_string(node);
        REQUIRE_FALSE(
            network.engine(node).set_value({"key", number, 0, false}, now_at(network, node)));
        REQUIRE_FALSE(network.decide(0, gossip::LimitTopics{"topic" + number, {"ops"}}));
        network.publish(node, "jobs", bytes_of("job " + number), {std::chrono::hours(2)});
        said.insert({"key=" + number, "topic" + number + ":ops", "job " + number});
        network.run_for(300ms);
    }
    const auto holds_only_truths = [&](std::size_t node) {
        return std::ranges::includes(said, statements_at(network, node));
    };
    for (int second = 0; second < 30; ++second) {
        network.run_for(1s);
        for (std::size_t node = 0; node < kHonest; ++node) REQUIRE(holds_only_truths(node));
    }
    for (std::size_t node = 0; node < kHonest; ++node) CHECK(statements_at(network, node) == said);
    for (const auto refused :
         {gossip::Counter::refused_values, gossip::Counter::refused_bad_decision,
          gossip::Counter::refused_kept})
        CHECK(network.counter_sum(refused) > 0);
}

TEST_CASE("false accusers that wait for admission get nobody suspected", "[sim][liars]") {
    INFO(replay_hint(base_seed()));
    Options options{.nodes = kHonest, .seed = base_seed(), .invariants_every = 512};
    options.keepers = {0};
    for (std::size_t i = 0; i < kLiars; ++i) options.liars[kHonest + i] = Lie::false_accuser;
    Network network(std::move(options));
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 10s));
    REQUIRE_FALSE(network.decide(0, gossip::Invite{network.node(0).id, {}, 0, false, 1}));
    network.run_for(2s);
    for (std::size_t i = 0; i < kLiars; ++i) network.add_node({0});
    network.run_for(20s);
    CHECK(network.liar(kHonest)->lies_told() > 0);
    for (const Noticed& noticed : network.noticed())
        if (network.is_honest(noticed.node))
            for (std::size_t node = 0; node < kHonest; ++node)
                REQUIRE_FALSE((noticed.event.kind == gossip::EventKind::member_suspected &&
                               noticed.event.member == network.node(node).id));
}

}  // namespace hearsay::sim
