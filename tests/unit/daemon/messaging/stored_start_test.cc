// The start of a durable subscription in the file `readers`.
#include "base/byte_io.h"
#include "daemon/messaging/durable/readers.h"
#include "tests/catch.h"

namespace hearsay::host {
namespace {

constexpr WallTime kStartDate{1'800'000'000'000};
constexpr std::uint64_t kStartRun = kStartDate.ms - 1000;
constexpr std::uint64_t kCutBit = gossip::Cut::kDurableEpoch;

struct StoredStart {
    NamedReader::Saved& saved() { return readers.find(0, "a")->saved(); }
    void add_name() {
        ApiError why;
        REQUIRE(readers.enter(0, "a", kStartDate, why) != nullptr);
        readers.find(0, "a")->saved().keep = NamedReaders::kKeep;
    }
    void reload(WallTime now = kStartDate) {
        saved().used = now;
        REQUIRE(readers.decode(readers.encode(now), now));
    }

    NamedReaders readers;
    const crypto::NodeId publisher{{7}};
    const gossip::Cut::Stream flooded{publisher, kStartRun};
    const gossip::Cut::Stream durable{{}, kStartRun | kCutBit};
};

TEST_CASE_METHOD(StoredStart, "a name of 0.6.0 loads as a closed start", "[start]") {
    add_name();
    saved().start.date = kStartDate;
    // As 0.6.0 has stored its process, a mark for routes, two heads, and a finished batch.
    const std::map<NamedReader::StreamName, std::uint64_t> numbers{
        {{{}, kCutBit}, kStartRun},
        {{{}, kCutBit | 1}, 1},
        {{{}, kCutBit | kStartRun}, 3},
        {{publisher, kCutBit | kStartRun}, 5},
        {{publisher, kStartRun}, 6}};
    for (const auto& [name, number] : numbers) {
        saved().streams[name].ends_ms = kStartDate.ms;
        saved().streams[name].finished.add({number, number, kStartDate.ms});
    }
    reload();
    CHECK(saved().start.date == kStartDate);
    CHECK(saved().start.lower == gossip::Cut{{{flooded, 5}, {durable, 3}}});
    CHECK(saved().start.upper == gossip::Cut{});
    CHECK(saved().streams.size() == 1);
}

TEST_CASE_METHOD(StoredStart, "a name's cuts are stored until their messages have expired",
                 "[start]") {
    add_name();
    saved().start = {gossip::Cut{{{flooded, 5}, {durable, 3}}}, gossip::Cut{{{flooded, 9}}},
                     kStartDate};
    const gossip::Start before = saved().start;
    reload();
    CHECK((saved().start.lower == before.lower && saved().start.upper == before.upper));
    reload({kStartDate.ms + 7'200'000});
    CHECK(saved().start.lower == gossip::Cut{{{durable, 3}}});
    CHECK(saved().start.upper == gossip::Cut{});
}

}  // namespace
}  // namespace hearsay::host
