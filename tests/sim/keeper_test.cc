#include <algorithm>
#include <iostream>
#include <set>

#include "config/text/glob.h"
#include "crypto/keeping.h"
#include "tests/catch.h"
#include "tests/sim/world/network.h"

// A network that two of its hosts keep, under every fault there is. What must hold:
//   1. No host delivers a message of somebody who it knows is out, or against a rule it knows.
//   2. When the faults are over, all who belong hold the same decisions.
//   3. Nothing that is allowed is lost.
//   4. No ban undoes itself.
namespace hearsay::sim {
namespace {

using gossip::KeepingSnapshot;
using gossip::Standing;

constexpr Duration kAgreeLimit = 60s;
constexpr std::size_t kKeepers = 2;
const std::string kLimitedTopic = "deploy";

Options options_of(std::uint64_t seed, std::size_t nodes) {
    Options options;
    options.nodes = nodes;
    options.seed = seed;
    options.topology = Topology::beacons;
    options.keepers = {0, 1};
    return options;
}

const KeepingSnapshot::Host* host_in(const KeepingSnapshot& keeping, const crypto::NodeId& id) {
    const auto found = std::find_if(keeping.hosts.begin(), keeping.hosts.end(),
                                    [&](const auto& host) { return host.id == id; });
    return found == keeping.hosts.end() ? nullptr : &*found;
}

// Judged anew from what people are told, not by what the engine judges with.
bool may_say(const KeepingSnapshot& keeping, const crypto::NodeId& publisher,
             std::string_view topic) {
    const KeepingSnapshot::Host* host = host_in(keeping, publisher);
    if (host != nullptr && host->standing != Standing::in) return false;
    // Of somebody who is not known yet there is nothing to hold against it but the rules.
    const std::vector<std::string> roles =
        host == nullptr ? std::vector<std::string>() : host->roles;
    return std::all_of(keeping.rules.begin(), keeping.rules.end(), [&](const auto& rule) {
        return !config::glob_matches(rule.pattern, topic) ||
               std::any_of(rule.roles.begin(), rule.roles.end(), [&](const std::string& role) {
                   return std::count(roles.begin(), roles.end(), role) > 0;
               });
    });
}

class KeptWorld {
public:
    explicit KeptWorld(std::uint64_t seed, std::size_t nodes = 7)
        : network(options_of(seed, nodes)) {
        network.object = [this](std::size_t node, const gossip::Delivery& delivery) {
            const bool is_own = delivery.publisher == network.node(node).id;  // checked before
            const bool is_allowed = is_own || may_say(network.engine(node).keeping(),
                                                      delivery.publisher, delivery.topic);
            return is_allowed ? std::nullopt
                              : std::optional<std::string>("delivered what the keeper forbids: " +
                                                           std::string(delivery.topic) + " of " +
                                                           name_of(delivery.publisher));
        };
    }

    void rage(std::size_t steps) {
        for (std::size_t i = 0; i < steps; ++i) {
            network.run_for(network.random().between(0ns, 3s));
            switch (network.random().below(4)) {
                case 0:
                    decide();
                    break;
                case 1:
                    strike(network.random().below(network.size()));
                    break;
                case 2:
                    strike_wires();
                    break;
                default:
                    break;
            }
            publish();
        }
    }
    void calm() {
        network.heal();
        network.faults() = Faults{};
        for (std::size_t node = 0; node < network.size(); ++node) {
            network.set_clock_offset(node, 0);
            network.resume(node);
        }
        network.run_for(3s);
        for (std::size_t node = 0; node < network.size(); ++node) network.restart(node);
    }
    void order(std::size_t keeper, const gossip::Order& order) {
        if (network.is_running(keeper) && !network.node(keeper).is_paused)
            CHECK_FALSE(
                network.engine(keeper).decide(order, {network.time(), {network.wall_ms(keeper)}}));
    }
    KeepingSnapshot told(std::size_t node) const {
        return const_cast<Network&>(network).engine(node).keeping();
    }
    Standing standing(std::size_t node) const {
        const KeepingSnapshot keeping = told(0);
        const auto* host = host_in(keeping, network.node(node).id);
        return host == nullptr ? Standing::waiting : host->standing;
    }
    std::vector<std::size_t> members() const {
        std::vector<std::size_t> in;
        for (std::size_t node = 0; node < network.size(); ++node)
            if (standing(node) == Standing::in) in.push_back(node);
        return in;
    }
    bool agree() const {
        const std::string first = text_of_all(told(0));
        const auto in = members();
        return std::all_of(in.begin(), in.end(),
                           [&](std::size_t node) { return text_of_all(told(node)) == first; });
    }
    bool is_complete(Published message) const {
        const auto in = members();
        return std::all_of(in.begin(), in.end(), [&](std::size_t node) {
            return network.ledger().deliveries(message, node) > 0;
        });
    }
    // What its publisher still holds and may say, and what lives long enough to be asked for.
    std::vector<Published> allowed_and_held() const {
        std::vector<Published> held;
        const KeepingSnapshot keeping = told(0);
        for (const auto& [message, said] : said_)
            if (network.ledger().expires(message) > network.time() + 15s &&
                may_say(keeping, network.node(said.first).id, said.second) &&
                network.ledger().is_delivered_by_process(message, said.first))
                held.push_back(message);
        return held;
    }
    void publish() {
        const std::size_t node = network.random().below(network.size());
        if (!network.is_running(node)) return;
        const std::string topic = network.random().below(2) == 0 ? "news" : kLimitedTopic;
        const std::string payload = std::to_string(++count_);
        const auto message = network.try_publish(node, topic, bytes_of(payload), {});
        if (message) said_[*message] = {node, topic};
    }

    Network network;

private:
    std::string name_of(const crypto::NodeId& id) const {
        for (std::size_t node = 0; node < network.size(); ++node)
            if (network.node(node).id == id) return network.node(node).name();
        return "nobody";
    }
    static std::string text_of_all(const KeepingSnapshot& keeping) {
        std::set<std::string>
            hosts;  // not by their names: who was banned long ago may have none here
        for (const auto& host : keeping.hosts) {
            if (host.by == gossip::DecidedBy::nobody) continue;
            std::string said = crypto::short_text(host.id) +
                               std::to_string(static_cast<int>(host.standing)) +
                               std::to_string(host.since_ms);
            for (const std::string& role : host.roles) said += "," + role;
            hosts.insert(said);
        }
        std::string all;
        for (const std::string& host : hosts) all += host + " ";
        for (const auto& rule : keeping.rules) all += "|" + rule.pattern + rule.roles.front();
        return all;
    }
    void decide() {
        const std::size_t keeper = network.random().below(kKeepers);
        const std::size_t about = kKeepers + network.random().below(network.size() - kKeepers);
        const crypto::NodeId id = network.node(about).id;
        switch (network.random().below(5)) {
            case 0:
                return order(keeper, gossip::BanHost{id});
            case 1:
                return order(keeper, gossip::AcceptHost{id});
            case 2:
                return order(keeper, gossip::SetRole{id, "ops", network.random().below(2) == 0});
            case 3:
                return order(keeper, gossip::LimitTopics{kLimitedTopic, {"ops"}});
            default:
                return order(keeper, gossip::LimitTopics{kLimitedTopic, {}});
        }
    }
    void strike(std::size_t node) {
        constexpr Stop kStops[] = {Stop::clean, Stop::crash_members_kept, Stop::crash_state_lost,
                                   Stop::crash_rolled_back};
        if (!network.is_running(node)) return network.restart(node);
        if (network.random().below(4) == 0)
            return network.set_clock_offset(
                node, static_cast<std::int64_t>(network.random().below(20'000)) - 10'000);
        network.kill(node, kStops[network.random().below(4)]);
    }
    void strike_wires() {
        if (network.random().below(2) == 0) return network.heal();
        network.faults().loss = network.random().unit() * 0.3;
        for (std::size_t node = 0; node < network.size(); ++node)
            network.fabric().set_group(node, static_cast<std::uint32_t>(network.random().below(2)));
    }

    std::uint64_t count_ = 0;
    std::map<Published, std::pair<std::size_t, std::string>> said_;
};

}  // namespace

TEST_CASE("whatever happens, all who belong agree, and no ban undoes itself", "[sim][keeper]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_SEEDS", 200) / 5;
    for (std::uint64_t seed = base_seed(); seed < base_seed() + count; ++seed) {
        INFO(replay_hint(seed));
        KeptWorld world(seed);
        world.network.run_for(2s);
        world.rage(25);
        world.calm();
        for (int i = 0; i < 10; ++i) world.publish();  // while not everybody knows who may
        REQUIRE(world.network.run_until([&] { return world.agree(); }, kAgreeLimit));
        world.network.run_for(10s);  // a host that is out may have more to tell
        REQUIRE(world.network.run_until([&] { return world.agree(); }, kAgreeLimit));
        const std::vector<Published> held = world.allowed_and_held();
        REQUIRE(world.network.run_until(
            [&] {
                return std::all_of(held.begin(), held.end(),
                                   [&](Published message) { return world.is_complete(message); });
            },
            kAgreeLimit));

        // From here on nothing is decided about the last node.
        const std::size_t last = world.network.size() - 1;
        world.order(0, gossip::BanHost{world.network.node(last).id});
        world.network.run_for(2s);
        for (const Stop stop : {Stop::crash_rolled_back, Stop::crash_state_lost, Stop::clean}) {
            for (std::size_t node = 1; node < world.network.size(); ++node) {
                world.network.kill(node, stop);
                world.network.run_for(1s);
                world.network.restart(node);
            }
            REQUIRE(world.network.run_until([&] { return world.agree(); }, kAgreeLimit));
            REQUIRE(world.standing(last) == Standing::out);
        }
    }
}

// HEARSAY_SIM_KEPT=1000 runs it with 1,000 hosts.
TEST_CASE("a change is everywhere within five seconds", "[sim][keeper]") {
    const std::uint64_t count = number_from_environment("HEARSAY_SIM_KEPT", 60);
    INFO(replay_hint(base_seed()));
    Options options = options_of(base_seed(), count);
    options.shares_records = true;
    options.invariants_every = 0;
    options.turn = std::max<Duration>(1ms, count * 1us);
    Network network(std::move(options));
    REQUIRE(network.run_until([&] { return network.members_agree(); }, 120s));
    const auto holds_ban = [&](std::size_t node, std::size_t of) {
        const KeepingSnapshot keeping = network.engine(node).keeping();
        const auto* host = host_in(keeping, network.node(of).id);
        return host != nullptr && host->standing == Standing::out;
    };
    const auto holds_list = [&](std::size_t node) {
        const KeepingSnapshot keeping = network.engine(node).keeping();
        return std::none_of(keeping.hosts.begin(), keeping.hosts.end(),
                            [](const auto& host) { return host.by == gossip::DecidedBy::nobody; });
    };
    network.run_for(30s);
    const std::uint64_t at_rest = network.traffic().bytes;
    network.run_for(5s);
    const std::uint64_t idle = network.traffic().bytes - at_rest;
    const std::size_t members = count - 2;  // who is out is told no more
    // The first ban lists everybody besides.
    for (const std::size_t out : {count - 1, count - 2}) {
        const Instant start = network.time();
        const std::uint64_t before = network.traffic().bytes;
        REQUIRE_FALSE(network.engine(0).decide(gossip::BanHost{network.node(out).id},
                                               {network.time(), {network.wall_ms(0)}}));
        std::size_t reached = 0;  // all before this one hold it
        const bool is_everywhere = network.run_until(
            [&] {
                while (reached < members && holds_ban(reached, out)) ++reached;
                return reached == members;
            },
            5s);
        const auto took = (network.time() - start) / 1ms;
        CHECK(is_everywhere);
        std::size_t listing = 0;
        CHECK(network.run_until(
            [&] {
                while (listing < members && holds_list(listing)) ++listing;
                return listing == members;
            },
            5s));
        const auto listed = (network.time() - start) / 1ms;
        network.run_for(std::max<Duration>(1ms, 5s - (network.time() - start)));
        const std::uint64_t bytes = network.traffic().bytes - before;
        const std::uint64_t each = (bytes - std::min(bytes, idle)) / count;
        std::cout << count << " hosts: a ban is everywhere after " << took
                  << " ms, the whole list after " << listed << " ms; it costs each " << each / 1000
                  << " kB\n";
        // A copy from each neighbour at worst, and the sweep after a departure.
        CHECK(each < 1'200 * count + 3'000);
    }
}

// Planted: its host takes no decision for signed, so it goes on as if there were none.
TEST_CASE("a host that lets go of a ban is caught", "[sim][keeper][canary]") {
    INFO(replay_hint(base_seed()));
    KeptWorld world(base_seed(), 5);
    world.network.judge = [](std::size_t node, const gossip::VerifyJob& job) {
        const ByteView label = crypto::kDecisionLabel.view();
        const bool is_decision = job.message.size() > label.size() &&
                                 std::equal(label.begin(), label.end(), job.message.begin());
        return node == 3 && is_decision ? std::optional<bool>(false) : std::nullopt;
    };
    world.network.run_for(2s);
    world.order(0, gossip::BanHost{world.network.node(4).id});
    world.network.run_for(5s);
    CHECK(world.standing(4) == Standing::out);
    CHECK_FALSE(world.agree());
    CHECK(world.network.counter_sum(gossip::Counter::refused_bad_decision) > 0);
}

}  // namespace hearsay::sim
