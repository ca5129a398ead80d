// All starts over two streams with few numbers and dates, and all messages among them.
#include "daemon/gossip/types/start.h"

#include "tests/catch.h"

namespace hearsay::gossip {
namespace {

// The dates lie so close that the accepted skew spans some of them, and not others.
constexpr Duration kSmallSkew = std::chrono::milliseconds(2);
constexpr std::array<std::uint64_t, 2> kStartEpochs{1, 12};

std::vector<Cut> all_small_cuts() {
    std::vector<Cut> cuts(6);
    for (std::uint64_t i = 0; i < cuts.size(); ++i) {
        cuts[i].raise({{}, kStartEpochs[0]}, i % 3);
        cuts[i].raise({{}, kStartEpochs[1]}, i / 3);
    }
    return cuts;
}

// An open start has no upper cut yet.
std::vector<Start> all_small_starts(bool with_unknown_cuts) {
    std::vector<std::optional<Cut>> cuts;
    for (Cut& cut : all_small_cuts()) cuts.emplace_back(std::move(cut));
    if (with_unknown_cuts) cuts.emplace_back();
    std::vector<Start> starts;
    for (const auto& lower : cuts) {
        if (with_unknown_cuts) starts.push_back({.lower = lower, .is_shared = true});
        for (const auto& upper : cuts)
            for (const std::uint64_t date : {9U, 10U, 15U})
                starts.push_back({lower, upper, {date}, {}, {}, true});
    }
    return starts;
}

std::vector<Delivery> all_small_messages() {
    std::vector<Delivery> messages;
    for (const std::uint64_t epoch : kStartEpochs)
        for (std::uint64_t seq = 1; seq <= 3; ++seq)
            for (std::uint64_t created = 5; created <= 16; ++created) {
                Delivery& message = messages.emplace_back();
                message.epoch = epoch;
                message.seq = seq;
                message.created = {created};
            }
    return messages;
}

Start merged_start(Start one, const Start& other) {
    one.merge(other);
    return one;
}

bool have_same_parts(const Start& one, const Start& other) {
    return one.lower == other.lower && one.upper == other.upper && one.date == other.date;
}

bool withholds(const Start& start, const Delivery& message, bool may_be_old) {
    return start.judge(message, may_be_old, kSmallSkew) != Start::Verdict::deliver;
}

TEST_CASE("starts merge alike in any order and any number of times", "[start]") {
    const std::vector<Start> starts = all_small_starts(true);
    std::size_t faults = 0;
    for (const Start& one : starts)
        for (const Start& other : starts) {
            Start both = one;
            const bool has_changed = both.merge(other);
            faults += has_changed == have_same_parts(both, one) ? 1U : 0U;
            faults += have_same_parts(both, merged_start(other, one)) ? 0U : 1U;
            faults += both.merge(one) || both.merge(other) ? 1U : 0U;
            for (const Start& third : starts) {
                const Start from_right = merged_start(one, merged_start(other, third));
                faults += have_same_parts(merged_start(both, third), from_right) ? 0U : 1U;
            }
        }
    CHECK(faults == 0);
}

TEST_CASE("a merged start withholds nothing that either side would deliver", "[start]") {
    const std::vector<Start> starts = all_small_starts(false);
    const std::vector<Delivery> messages = all_small_messages();
    std::size_t faults = 0;
    std::size_t withheld = 0;
    for (const Start& one : starts)
        for (const Start& other : starts) {
            const Start both = merged_start(one, other);
            for (const Delivery& message : messages)
                for (const bool may_be_old : {false, true}) {
                    if (!withholds(both, message, may_be_old)) continue;
                    ++withheld;
                    faults += withholds(one, message, may_be_old) ? 0U : 1U;
                }
        }
    CHECK(withheld > 0);
    CHECK(faults == 0);
}

TEST_CASE("a date withholds only what may be old, and only a group's does so above the upper cut",
          "[start]") {
    using enum Start::Verdict;
    const std::vector<Cut> cuts = all_small_cuts();
    Start start{cuts[1], cuts[2], {10}};
    const auto verdict = [&](std::uint64_t seq, std::uint64_t created, bool may_be_old = true) {
        Delivery message;
        message.epoch = kStartEpochs[0];
        message.seq = seq;
        message.created = {created};
        return start.judge(message, may_be_old, kSmallSkew);
    };
    CHECK(verdict(1, 20, false) == history);
    CHECK(verdict(2, 5, false) == deliver);
    CHECK(verdict(2, 10) == deliver);
    CHECK(verdict(2, 8) == history_by_date);
    CHECK(verdict(2, 7) == history);
    CHECK(verdict(3, 7) == deliver);
    start.is_shared = true;
    CHECK(verdict(3, 7) == history_by_date);
    CHECK(verdict(3, 8) == deliver);

    start.date = Start::kUndated;
    CHECK(verdict(2, 5) == deliver);
    start.waits = true;
    CHECK(verdict(2, 5) == undecided);
    CHECK(verdict(1, 5) == history);
}

TEST_CASE("a start is read back, and refused if it is cut short", "[start]") {
    for (const Start& start : all_small_starts(true)) {
        if (start.is_open() || (!start.lower && !start.upper)) continue;
        const Bytes bytes = start.encode();
        const auto decoded = Start::decode(bytes);
        REQUIRE((decoded && have_same_parts(*decoded, start)));
        REQUIRE_FALSE(Start::decode(ByteView(bytes).first(bytes.size() - 1)));
    }
}

}  // namespace
}  // namespace hearsay::gossip
