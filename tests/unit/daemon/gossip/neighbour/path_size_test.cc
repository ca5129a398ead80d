#include "daemon/gossip/neighbour/path_size.h"

#include "tests/catch.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

constexpr Instant kStart{1h};
constexpr std::size_t kLeast = wire::kDatagramSizeDefault;
constexpr std::size_t kEthernet = PathSize::kSteps[0];
constexpr std::size_t kJumbo = PathSize::kSteps[1];

// A path that carries so much, and one that searches it.
struct Path {
    explicit Path(std::size_t carried, std::size_t agreed = wire::kDatagramSizeMax)
        : carries(carried), size(agreed) {}

    std::size_t carries;
    PathSize size;
    Instant now = kStart;
    std::vector<std::size_t> probes;

    void acknowledge(std::uint64_t number, wire::SessionId session = 5) {
        const std::vector<wire::NumberRange> ranges{{number, number}};
        wire::Ack ack;
        ack.ranges = ranges;
        size.handle_ack(session, ack);
    }
    // Every timer that comes within `duration`.
    void live(Duration duration) {
        const Instant end = now + duration;
        while (true) {
            if (const std::size_t probe = size.probe_due(); probe > 0) {
                probes.push_back(probe);
                size.note_probe(5, probes.size(), now);
                if (probe <= carries) acknowledge(probes.size());
                continue;
            }
            const auto next = size.next_deadline();
            if (!next || *next > end) break;
            now = std::max(now, *next);
            size.handle_timeout(now);
        }
        now = end;
    }
    void fill(Duration duration = 1h) {
        size.want_larger(now);
        live(duration);
    }
    // Packets of that size vanish: so often in a row.
    bool lose(std::size_t lost, unsigned times) {
        bool has_fallen = false;
        for (; times > 0; --times) has_fallen |= size.handle_fates(lost, 0, now);
        return has_fallen;
    }
};

using Sizes = std::vector<std::size_t>;

TEST_CASE("a link whose datagrams are never full tries nothing and has no timer", "[path]") {
    Path path(kJumbo);
    path.live(24h);
    CHECK(path.probes.empty());
    CHECK(path.size.size() == kLeast);
    CHECK(path.size.next_deadline() == std::nullopt);
}

TEST_CASE("larger sizes are tried one after the other, up to what arrives", "[path]") {
    for (const auto& [carries, found, tried] :
         {std::tuple{kJumbo, kJumbo, Sizes{kEthernet, kJumbo}},
          {std::size_t{4000}, kEthernet, Sizes{kEthernet, kJumbo, kJumbo, kJumbo}},
          {std::size_t{1300}, kLeast, Sizes{kEthernet, kEthernet, kEthernet}}}) {
        Path path(carries);
        path.fill(1min);
        CHECK(path.size.size() == found);
        CHECK(path.probes == tried);
        CHECK(path.size.next_deadline() == std::nullopt);
    }
}

TEST_CASE("nothing beyond what both sides take is tried", "[path]") {
    Path least(kJumbo, kLeast);
    least.fill();
    CHECK(least.probes.empty());
    Path between(kJumbo, 3000);
    between.fill();
    CHECK(between.probes == Sizes{kEthernet, 3000});
    CHECK(between.size.size() == 3000);
    between.fill();
    CHECK(between.probes.size() == 2);
}

TEST_CASE("after a search in vain the next comes ten minutes later, if it is wanted", "[path]") {
    Path path(kEthernet);
    path.fill(1min);
    const std::size_t tried = path.probes.size();
    path.fill(8min);
    CHECK(path.probes.size() == tried);
    path.live(10min);
    CHECK(path.probes.size() == tried);
    path.carries = kJumbo;
    path.fill(1s);
    CHECK(path.size.size() == kJumbo);
}

TEST_CASE("only an ack of the probe itself raises the size", "[path]") {
    Path path(0);
    path.size.want_larger(kStart);
    path.size.note_probe(5, 17, kStart);
    path.acknowledge(16);
    path.acknowledge(17, 6);  // another session's
    CHECK(path.size.size() == kLeast);
    path.acknowledge(17);
    CHECK(path.size.size() == kEthernet);
}

TEST_CASE("when only larger packets vanish, several times in a row, it falls back", "[path]") {
    Path path(kJumbo);
    path.fill(1s);
    CHECK_FALSE(path.lose(5000, PathSize::kLossesMax - 1));
    CHECK(path.size.size() == kJumbo);
    CHECK(path.lose(7000, 1));
    CHECK(path.size.size() == kLeast);
    // What was under way before tells nothing more.
    CHECK_FALSE(path.lose(7000, 10));
    path.carries = kEthernet;
    path.fill(500ms);
    CHECK(path.size.size() == kLeast);  // not at once
    path.live(1s);
    path.fill(1min);
    CHECK(path.size.size() == kEthernet);
}

TEST_CASE("losses that take small packets too, or between which large ones arrive, are no sign",
          "[path]") {
    Path path(kJumbo);
    path.fill(1s);
    CHECK_FALSE(path.lose(kLeast, 100));
    for (int i = 0; i < 100; ++i) {
        CHECK_FALSE(path.lose(5000, PathSize::kLossesMax - 1));
        CHECK_FALSE(path.size.handle_fates(6000, 5000, path.now));
    }
    CHECK(path.size.size() == kJumbo);
    // One that is larger than usual but smaller than the lost ones proves nothing.
    CHECK_FALSE(path.size.handle_fates(5000, 1400, path.now));
    CHECK_FALSE(path.size.handle_fates(5000, 1400, path.now));
    CHECK(path.size.handle_fates(5000, 1400, path.now));
}

TEST_CASE("a path that keeps falling is left alone ever longer, and forgiven later", "[path]") {
    Path path(kJumbo);
    path.fill(1s);
    const auto pause = [&] {
        REQUIRE(path.lose(5000, PathSize::kLossesMax));
        const Instant fallen = path.now;
        while (path.size.size() < kJumbo) path.fill(500ms);
        return path.now - fallen;
    };
    for (int seconds = 1; seconds <= 512; seconds *= 2) {
        const Duration waited = pause();
        CHECK(waited >= seconds * 1s);
        CHECK(waited <= seconds * 1s + 1s);
    }
    CHECK(pause() >= PathSize::kSearchInterval);
    path.live(1h);
    CHECK(pause() <= 2s);
}

TEST_CASE("what the kernel refuses for its size ends the search at once", "[path]") {
    Path path(kEthernet);
    path.size.want_larger(kStart);
    path.size.note_probe(5, 1, kStart);
    path.acknowledge(1);
    REQUIRE(path.size.probe_due() == kJumbo);
    path.size.note_probe(5, 2, kStart);
    CHECK_FALSE(path.size.handle_refused(kJumbo, kStart));
    CHECK(path.size.next_deadline() == std::nullopt);
    CHECK(path.size.size() == kEthernet);
    path.fill(9min);
    CHECK(path.probes.empty());
}

TEST_CASE("an interface that comes to carry less is noticed at once and searched anew", "[path]") {
    Path path(kJumbo);
    path.fill(1s);
    path.carries = kEthernet;
    CHECK(path.size.handle_refused(8000, path.now));
    CHECK(path.size.size() == kLeast);
    CHECK_FALSE(path.size.handle_refused(8000, path.now));  // the next of the same turn
    path.fill(1min);
    CHECK(path.size.size() == kEthernet);
    // What every path carries cannot become less.
    CHECK_FALSE(path.size.handle_refused(kLeast, path.now));
}

}  // namespace
}  // namespace hearsay::gossip
