#include "daemon/gossip/neighbour/flow_control.h"

#include "tests/catch.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kStockPackets = 104;

ReceiveBudget stock_budget(std::size_t sessions) {
    ReceiveBudget budget;
    budget.set_buffer_size(212'992);
    budget.set_session_count(sessions);
    return budget;
}

}  // namespace

TEST_CASE("senders that fill their windows fit the receive buffer together, and share it evenly") {
    for (const std::size_t count : {std::size_t{2}, std::size_t{5}, std::size_t{12}}) {
        ReceiveBudget budget = stock_budget(count);
        std::vector<std::size_t> windows(count, ReceiveBudget::kIdleWindow);
        Instant now{1h};
        for (std::size_t round = 0; round < 400; ++round, now += 1ms) {
            const std::size_t active = std::min(count, 1 + round / 20);  // one after the other
            for (std::size_t i = 0; i < active; ++i) {
                windows[i] = budget.grant(i, windows[i], now);
                std::size_t total = 0;
                for (const std::size_t window : windows) total += window;
                REQUIRE(total <= kStockPackets);
            }
        }
        for (const std::size_t window : windows) CHECK(window == kStockPackets / count);
    }
}

TEST_CASE("a receive window stays reserved until it has lapsed at its sender") {
    ReceiveBudget budget = stock_budget(2);
    const Instant now{1h};
    const std::size_t first = budget.grant(1, 50, now);
    CHECK(first > kStockPackets / 2);
    CHECK(budget.grant(2, 50, now + ReceiveBudget::kLease) == kStockPackets - first);
    CHECK(budget.grant(2, 50, now + ReceiveBudget::kReservedFor) == first);

    FlowControl sender(true);
    sender.handle_window(first, 1ms, now);
    sender.note_idle(now + ReceiveBudget::kLease / 2);
    CHECK(sender.room(10) == first - 10);
    sender.note_idle(now + ReceiveBudget::kLease);
    CHECK(sender.window() == ReceiveBudget::kIdleWindow);
}

TEST_CASE("a probe timeout makes room for the probe alone") {
    FlowControl sender(true);
    sender.handle_window(60, 1ms, Instant{1h});
    sender.note_probe_timeout();
    CHECK(sender.room(0) == FlowControl::kProbePackets);
    sender.note_sent(FlowControl::kProbePackets);
    CHECK(sender.room(2) == 0);
    sender.note_ack();
    CHECK(sender.room(0) == 60);
}

TEST_CASE("a probe leaves although the receive window has shrunk below what is in flight") {
    FlowControl sender(true);
    sender.handle_window(60, 1ms, Instant{1h});
    sender.note_sent(60);
    sender.handle_window(20, 1ms, Instant{1h});
    CHECK(sender.room(30) == 0);
    sender.note_probe_timeout();  // the last ack was lost
    CHECK(sender.room(28) == FlowControl::kProbePackets);
}

TEST_CASE("a receive window grows with a long path, and a large buffer sets none") {
    FlowControl sender(true);
    for (unsigned i = 0; i <= FlowControl::kWindowsBeforeScaling; ++i)
        sender.handle_window(60, 5 * FlowControl::kReadInterval, Instant{1h});
    CHECK(sender.window() == 300);

    ReceiveBudget budget;
    budget.set_buffer_size(4 << 20);
    CHECK_FALSE(budget.is_small());
    FlowControl unlimited;
    unlimited.note_probe_timeout();
    CHECK(unlimited.room(1024) > 1024);
}

}  // namespace hearsay::gossip
