#include <algorithm>

#include "tests/catch.h"
#include "tests/sim/world/network.h"

// Hosts with several addresses, on paths of different speed that come and go.
namespace hearsay::sim {
namespace {

constexpr std::size_t kWifi = 0;
constexpr std::size_t kCable = 1;
constexpr LinkShape kSlow{10 * kMbit, 1ms, 20ms};
constexpr LinkShape kFast{1000 * kMbit};

// The address of a node in the subnet 10.SUBNET.0.0/16 or fd00:SUBNET::/64.
Attachment attachment(std::size_t node, std::size_t subnet, std::optional<std::size_t> segment,
                      bool is_ipv6 = false) {
    Attachment result{interface_of(address_of(node, subnet, is_ipv6)), segment};
    result.interface.index = static_cast<std::uint32_t>(2 + subnet);
    result.interface.name = "eth" + std::to_string(subnet);
    return result;
}

// Every node is on all segments, and joins by the first, which alone is up.
Options on_segments(std::size_t nodes, std::size_t segments, std::uint64_t seed = base_seed()) {
    Options options{.nodes = nodes, .seed = seed};
    options.faults.delay_min = options.faults.delay_mean = 50us;
    options.verify_cost = 150us;  // above the jitter of verdicts, which would reorder a burst
    options.segments.set(kWifi, kSlow);
    for (std::size_t node = 0; node < nodes; ++node)
        for (std::size_t segment = 0; segment < segments; ++segment)
            options.host(node).attachments.push_back(attachment(node, segment, segment));
    return options;
}

// Node 0 is a laptop with the interfaces eth0, which is slow, and eth1, which has no cable yet. The
// others are servers with one interface, in the subnet of eth1.
Options laptop_and_servers(std::size_t nodes, bool is_behind_vpn, bool is_ipv6) {
    constexpr std::size_t kServers = 2;
    Options options = on_segments(nodes, 0);
    options.topology = Topology::none;
    options.segments.set(kWifi, is_behind_vpn ? LinkShape{2 * kMbit, 10ms, 100ms} : kSlow);
    options.segments.set(kServers, kFast);
    for (std::size_t node = 1; node < nodes; ++node) {
        options.host(node).attachments = {attachment(node, 1, kServers, is_ipv6)};
        options.host(node).attachments[0].has_gateway = true;
    }
    Attachment slow = attachment(100, is_behind_vpn ? 0 : 1, kWifi, is_ipv6);
    slow.interface.index = 2;
    slow.interface.name = "eth0";
    slow.has_gateway = true;
    options.host(0).attachments = {slow, attachment(0, 1, kCable, is_ipv6)};
    return options;
}

bool laptop_uses(const Network& network, std::string_view interface) {
    const auto links = network.snapshot(0).links;
    return links.size() + 1 == network.size() && std::ranges::all_of(links, [&](const auto& link) {
               return link.interface == interface;
           });
}

std::size_t segment_of(const gossip::LinkSnapshot& link) { return link.at.address[13]; }

bool all_use(const Network& network, std::size_t segment) {
    const auto fits = [&](const auto& link) { return segment_of(link) == segment; };
    return std::ranges::all_of(network.running(), [&](std::size_t node) {
        const auto links = network.snapshot(node).links;
        return !links.empty() && std::ranges::all_of(links, fits);
    });
}

bool all_have_limit(const Network& network, std::optional<std::size_t> limit) {
    for (const std::size_t node : network.running())
        for (const gossip::LinkSnapshot& link : network.snapshot(node).links)
            if (link.size_limit != limit) return false;
    return true;
}

bool is_full_mesh(const Network& network) {
    return std::ranges::all_of(network.running(), [&](std::size_t node) {
        return network.neighbours(node).size() + 1 == network.running_count();
    });
}

std::size_t events_of(const Network& network, gossip::EventKind kind) {
    return static_cast<std::size_t>(std::ranges::count(
        network.noticed(), kind, [](const Noticed& each) { return each.event.kind; }));
}

std::vector<Endpoint> listed_addresses(const Network& network) {
    std::vector<Endpoint> all;
    for (const std::size_t node : network.running())
        for (const gossip::MemberSnapshot& member : network.snapshot(node).members)
            all.insert(all.end(), member.addresses.begin(), member.addresses.end());
    return all;
}

// Publishes on all nodes in turn.
class Stream {
public:
    explicit Stream(Network& network) : network_(network) {}
    // A message that overtakes another is then a breach. Relays and losses would cause that too.
    void require_order() {
        network_.object = [this](std::size_t node, const gossip::Delivery& delivery) {
            std::uint64_t& last = last_[{node, delivery.publisher}];
            const bool is_late = delivery.seq < std::exchange(last, delivery.seq);
            return is_late ? std::optional<std::string>("out of order") : std::nullopt;
        };
    }
    void run_for(Duration duration, Duration pause = 100ms, std::size_t size = 200) {
        for (Duration spent{}; spent < duration; spent += pause) {
            Bytes payload(size);
            network_.random().fill(payload);
            std::ignore = network_.try_publish(count_++ % network_.size(), "paths", payload, {});
            network_.run_for(pause);
        }
    }

private:
    Network& network_;
    std::size_t count_ = 0;
    std::map<std::pair<std::size_t, crypto::NodeId>, std::uint64_t> last_;
};

void join(Network& network) {
    REQUIRE(
        network.run_until([&] { return network.members_agree() && is_full_mesh(network); }, 10s));
    network.run_for(4s);
    network.forget_noticed();
}

// One address works. The others are on up to twelve interfaces, some the same on every host.
std::vector<Attachment> random_addresses(std::size_t node, bool is_ipv6, crypto::Random& random) {
    std::vector<Attachment> all{attachment(node, 0, 0, is_ipv6)};
    for (std::size_t count = random.below(40); count > 0; --count) {
        const std::size_t owner = random.below(2) == 0 ? 1000 : node * 50;
        all.push_back(attachment(owner + count, 1 + random.below(12), {}, random.below(2) == 0));
    }
    // Interfaces have random indexes, and the working one may have other addresses too.
    const std::size_t shift = random.below(13);
    for (Attachment& each : all) {
        each.interface.index = static_cast<std::uint32_t>(2 + (each.interface.index + shift) % 13);
        if (random.below(10) == 0) each.interface.index = all.front().interface.index;
    }
    std::ranges::sort(all, {}, [](const Attachment& each) {
        return std::pair(each.interface.index, mix_hash(1, each.interface.address.address));
    });
    return all;
}

crypto::Random random_of(std::uint64_t seed) {
    return Network(Options{.nodes = 0, .seed = seed}).random().fork();
}

}  // namespace

TEST_CASE("hosts with up to 40 addresses, of which one works, stay linked without their seed",
          "[paths]") {
    for (std::uint64_t i = 0; i < number_from_environment("HEARSAY_SIM_SEEDS", 10); ++i) {
        const std::uint64_t seed = base_seed() + i;
        INFO(replay_hint(seed));
        crypto::Random random = random_of(seed);
        Options options{.nodes = 3 + random.below(10), .seed = seed};
        options.segments.set(0, kFast);
        const bool is_ipv6 = random.below(2) == 0;
        for (std::size_t node = 0; node < options.nodes; ++node)
            options.host(node).attachments = random_addresses(node, is_ipv6, random);
        Network network(options);
        const auto is_linked = [&] {
            if (options.nodes <= 9) return is_full_mesh(network);
            return std::ranges::all_of(network.running(), [&](std::size_t node) {
                return network.neighbours(node).size() >= 4;
            });
        };
        REQUIRE(network.run_until([&] { return network.members_agree() && is_linked(); }, 10s));
        network.kill(0, random.below(2) == 0 ? Stop::clean : Stop::power_cut);
        const Instant killed = network.time();
        network.run_for(8s);
        CHECK(network.is_connected());
        CHECK(network.members_agree());
        CHECK(network.false_failures(killed) == 0);
    }
}

TEST_CASE("links follow the best of the paths that come and go, and lose nothing", "[paths]") {
    for (std::uint64_t i = 0; i < number_from_environment("HEARSAY_SIM_SEEDS", 10); ++i) {
        const std::uint64_t seed = base_seed() + i;
        INFO(replay_hint(seed));
        crypto::Random random = random_of(seed);
        // Each segment is clearly better than the one before it, and its queue holds a burst.
        const std::array shapes{LinkShape{(2 + random.below(4)) * kMbit, 2ms, 300ms},
                                LinkShape{(30 + random.below(20)) * kMbit, 500us}, kFast};
        Options options = on_segments(2 + random.below(2), shapes.size(), seed);
        options.segments.set(0, shapes[0]);
        options.host(0).receive_buffer = random.below(2) == 0 ? 212'992 : 4 << 20;
        Network network(options);
        join(network);
        const std::vector<Endpoint> listed = listed_addresses(network);
        Stream stream(network);
        if (network.size() == 2) stream.require_order();
        std::uint64_t up = 1;  // a bit for each segment
        for (int change = 0; change < 3; ++change) {
            const std::uint64_t was_up = std::exchange(up, 1 + random.below(7));
            std::size_t best = 0;
            for (std::size_t segment = 0; segment < shapes.size(); ++segment) {
                if ((up >> segment & 1) == 0) {
                    network.segments().cut(segment);
                    continue;
                }
                if ((was_up >> segment & 1) == 0) network.segments().set(segment, shapes[segment]);
                best = segment;
            }
            CAPTURE(change, up);
            stream.run_for(2s, 40ms, 8 + random.below(3000));
            for (int second = 2; second < 30 && !all_use(network, best); ++second)
                stream.run_for(1s, 250ms);
            REQUIRE(all_use(network, best));
        }
        CHECK(network.run_until([&] { return network.all_complete(); }, 5s));
        CHECK(events_of(network, gossip::EventKind::link_lost) == 0);
        CHECK(events_of(network, gossip::EventKind::member_suspected) == 0);
        CHECK(listed_addresses(network) == listed);
    }
}

TEST_CASE("a laptop's links follow its cable, though the servers have one address", "[paths]") {
    const bool is_behind_vpn = GENERATE(false, true);  // or else on Wi-Fi in the cable's subnet
    const bool is_ipv6 = GENERATE(false, true);
    CAPTURE(is_behind_vpn, is_ipv6);
    Network network(laptop_and_servers(3, is_behind_vpn, is_ipv6));
    for (const std::size_t server : {1U, 2U}) network.connect(server, network.node(0).at);
    join(network);
    REQUIRE(laptop_uses(network, "eth0"));
    Stream stream(network);
    for (int round = 0; round < 2; ++round) {
        network.segments().set(kCable, kFast);
        for (int second = 0; second < 30 && !laptop_uses(network, "eth1"); ++second)
            stream.run_for(1s);
        REQUIRE(laptop_uses(network, "eth1"));
        stream.run_for(10s);
        network.segments().cut(kCable);
        stream.run_for(2s);
        REQUIRE(laptop_uses(network, "eth0"));
    }
    CHECK(network.run_until([&] { return network.all_complete(); }, 5s));
    CHECK(events_of(network, gossip::EventKind::link_lost) == 0);
    CHECK(events_of(network, gossip::EventKind::member_suspected) == 0);
    CHECK(events_of(network, gossip::EventKind::link_moved) == std::size_t{2} * 2 * 4);
}

TEST_CASE("a host whose first route is dead dials by its other interface in that subnet",
          "[paths]") {
    Options options = laptop_and_servers(2, false, false);
    std::ranges::reverse(options.host(0).attachments);
    Network network(options);
    network.connect(0, network.node(1).at);
    CHECK(network.run_until([&] { return laptop_uses(network, "eth0"); }, 2s));
}

TEST_CASE("all links of a full mesh return to the cable soon after a long outage", "[paths]") {
    Network network(on_segments(9, 2));
    join(network);
    for (const Duration outage : {1s, 18s}) {
        network.segments().cut(kCable);
        network.run_for(outage);
        REQUIRE(all_use(network, kWifi));
        network.segments().set(kCable, kFast);
        REQUIRE(network.run_until([&] { return all_use(network, kCable); }, 30s));
        network.run_for(2s);
    }
}

TEST_CASE("a busy link stays where it is if the other path is about as good", "[paths]") {
    Network network(on_segments(2, 2));
    join(network);
    network.segments().set(kCable, {15 * kMbit, 700us, 20ms});
    Stream stream(network);
    stream.run_for(15s, 20ms, 45'000);
    network.run_for(2min);
    CHECK(network.counter_sum(gossip::Counter::path_probes_sent) > 400);
    CHECK(events_of(network, gossip::EventKind::link_moved) == 0);
}

TEST_CASE("a link moves only where both hosts allow it", "[paths]") {
    Options options = on_segments(2, 2);
    HostSettings& host = options.host(GENERATE(0U, 1U));
    SECTION("the setting") { host.config.link.migration = false; }
    SECTION("a mobile uplink") { host.attachments[kCable].interface.is_mobile = true; }
    SECTION("discovery.interfaces") { host.config.discovery.interfaces = {"eth0"}; }
    Network network(options);
    join(network);
    network.segments().set(kCable, kFast);
    network.run_for(1min);
    CHECK(all_use(network, kWifi));

    network.connect(1, address_of(0, kCable, false));
    CHECK(network.run_until([&] { return all_use(network, kCable); }, 2s));
}

TEST_CASE("a neighbour that is only paused keeps its path", "[paths]") {
    Network network(on_segments(2, 2));
    join(network);
    network.segments().set(kCable, kFast);
    REQUIRE(network.run_until([&] { return all_use(network, kCable); }, 30s));
    network.forget_noticed();
    for (int pause = 0; pause < 10; ++pause) {
        network.pause(1);
        network.run_for(900ms);
        network.resume(1);
        network.run_for(2170ms);
    }
    CHECK(events_of(network, gossip::EventKind::link_moved) == 0);
}

TEST_CASE("an address that a neighbour names, but does not answer at, gets only small challenges",
          "[paths]") {
    Options options = on_segments(3, 2);
    options.topology = Topology::none;
    options.segments.set(kCable, kFast);
    // Node 1 claims the address of node 2, which takes no part and keeps all that it is sent.
    options.host(1).attachments[kCable] = {options.host(2).attachments[kCable].interface};
    Network network(options);
    network.pause(2);
    network.connect(0, address_of(1, kWifi, false));
    network.run_for(5min);
    const auto& received = network.node(2).backlog;
    CHECK(received.size() > 5);
    CHECK(received.size() < 30);
    for (const Arrival& each : received) CHECK(each.datagram.size() < 64);
    CHECK(segment_of(network.snapshot(0).links.at(0)) == kWifi);
}

TEST_CASE("a host with one address sends and gets nothing for moves", "[paths]") {
    const auto traffic = [](bool migration) {
        Options options = on_segments(4, 2);
        options.host(0).attachments.resize(1);
        options.host(1).attachments.resize(1);
        options.host(2).attachments.resize(1);
        options.segments.set(kCable, kFast);
        for (std::size_t node = 0; node < options.nodes; ++node)
            options.host(node).config.link.migration = migration;
        Network network(options);
        network.run_for(1min);
        network.kill(1, Stop::power_cut);
        network.run_for(10s);
        return std::tuple(network.traffic().datagrams, network.traffic().bytes,
                          network.event_hash());
    };
    CHECK(traffic(true) == traffic(false));
}

TEST_CASE("both ends find the size of a path that carries too little, until it is mended",
          "[paths]") {
    Options options{.nodes = 2, .seed = base_seed()};
    Network network(options);
    join(network);
    const std::size_t size = GENERATE(600U, 1122U);
    network.faults().datagram_max = size;
    network.publish(0, "paths", Bytes(5000, 1));
    const auto have_limit = [&](std::optional<std::size_t> limit) {
        return all_have_limit(network, limit);
    };
    CHECK(network.run_until([&] { return have_limit(size); }, 5s));
    network.run_for(30s);
    CHECK(have_limit(size));
    network.faults().datagram_max = 0;
    CHECK(
        network.run_until([&] { return have_limit(std::nullopt) && network.all_complete(); }, 10s));
}

TEST_CASE("random loss is taken neither for a narrow path nor for a faulty offload", "[paths]") {
    Options options{.nodes = 3, .seed = base_seed()};
    options.config.wire.datagram_size = 1200;
    Network network(options);
    join(network);
    network.faults().loss = 0.3;
    Stream stream(network);
    for (int second = 0; second < 30; ++second) {
        stream.run_for(1s, 100ms, 5000);
        REQUIRE(all_have_limit(network, std::nullopt));
    }
    CHECK(events_of(network, gossip::EventKind::offload_failed) == 0);
}

}  // namespace hearsay::sim
