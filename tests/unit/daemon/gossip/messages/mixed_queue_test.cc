#include <random>

#include "daemon/gossip/messages/publish/publishing.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/ground.h"

// What shares a signature: the queue, the busy topics, and the body that names several topics.
namespace hearsay::gossip {
namespace {

using ground::kStart;
using namespace std::chrono_literals;

std::optional<std::uint64_t> all_alike(const Draft&) { return 0; }

// The topic's first letter; "x" stays alone.
std::optional<std::uint64_t> by_initial(const Draft& draft) {
    return draft.topic[0] == 'x' ? std::nullopt : std::optional<std::uint64_t>(draft.topic[0]);
}

struct Pushed {
    std::string topic;
    std::uint32_t lifetime_ms = 0;
    Bytes letter;
    std::string payload;
    bool is_alone = false;
    Bytes headers{};
    std::uint8_t program = 0;
};

// Checks each batch as its receiver would read it.
struct QueueAudit {
    void check(const Draft& draft) {
        const BuiltBatch built = draft.build();
        std::vector<ByteView> payloads;
        std::vector<Section> sections{{draft.topic, 0, draft.tickets.size()}};
        const bool is_mixed = !draft.more_topics.empty();
        REQUIRE((is_mixed ? split_mixed_body(built.body, payloads, sections)
                          : split_body(built.body, payloads)));
        REQUIRE(payloads.size() == draft.tickets.size() + (draft.letter.empty() ? 0 : 1));
        REQUIRE((built.chunks.size() <= PublishQueue::kChunksMax || draft.tickets.size() == 1));
        REQUIRE(sections.front().topic == draft.topic);
        mixed += is_mixed ? 1 : 0;
        for (const Section& section : sections)
            for (std::size_t i = section.begin; i < std::min(section.end, draft.tickets.size());
                 ++i)
                check(draft, section, draft.tickets[i], payloads[i]);
    }
    void check(const Draft& draft, const Section& section, PublishTicket ticket, ByteView payload) {
        const auto found = waiting.extract(ticket);
        REQUIRE(!found.empty());
        const Pushed& pushed = found.mapped();
        const bool is_same = std::ranges::equal(pushed.headers, section.headers) &&
                             pushed.topic == section.topic && pushed.payload == text_of(payload) &&
                             pushed.lifetime_ms == draft.lifetime_ms &&
                             pushed.letter == draft.letter;
        const bool is_in_group = pushed.topic == draft.topic ||
                                 (pushed.topic[0] == draft.topic[0] && pushed.topic[0] != 'x');
        const bool is_in_order =
            std::exchange(last[{pushed.topic, pushed.lifetime_ms, pushed.letter}], ticket) <
                ticket &&
            (pushed.program == 0 || std::exchange(last_of[pushed.program], ticket) < ticket);
        const bool is_alone_kept = !pushed.is_alone || draft.tickets.size() == 1;
        if (!is_same || !is_in_group || !is_in_order || !is_alone_kept)
            FAIL("ticket " << ticket << ": " << is_same << is_in_group << is_in_order
                           << is_alone_kept);
    }

    std::map<PublishTicket, Pushed> waiting;
    std::map<std::tuple<std::string, std::uint32_t, Bytes>, PublishTicket> last;
    std::map<std::uint8_t, PublishTicket> last_of;
    std::size_t mixed = 0;
};

TEST_CASE("mixing loses nothing, doubles nothing, and keeps the order of topics and programs",
          "[mixing]") {
    for (unsigned seed = 1; seed <= 40; ++seed) {
        CAPTURE(seed);
        std::mt19937 random(seed);
        const std::size_t topics = 2 + random() % (seed % 2 == 0 ? 6 : 300);
        const std::string padding(seed % 5 == 0 ? 240 : 0, '-');
        PublishQueue queue;
        if (seed % 7 == 0) queue.set_batch_size(2000);
        QueueAudit audit;
        Duration elapsed{};
        for (PublishTicket ticket = 1; ticket <= 1000; ++ticket) {
            const std::size_t number = random() % topics;
            const std::size_t size = random() % (random() % 40 == 0 ? 60'000 : 200);
            Pushed pushed{"aabx"[number % 4] + std::to_string(number) + (number % 3 ? "" : padding),
                          random() % 8 == 0 ? 5'000U : 60'000U, Bytes(random() % 8 == 0 ? 300 : 0),
                          std::to_string(ticket) + std::string(size, '.'), random() % 100 == 0};
            if (pushed.is_alone)
                pushed.letter = Bytes(9);  // as a sealed one, which is told by that
            if (seed % 3 == 0 && random() % 3 != 0) pushed.headers.resize(random() % 3 * 1000, 1);
            pushed.program = static_cast<std::uint8_t>(random() % 3);
            queue.push(pushed.topic, bytes_of(pushed.payload), pushed.lifetime_ms, ticket,
                       ground::after(elapsed), pushed.letter, pushed.program, pushed.is_alone,
                       pushed.headers);
            audit.waiting[ticket] = std::move(pushed);
            if (random() % (std::uint64_t{2} * seed) != 0) continue;
            elapsed += 1ms * (random() % 3);
            if (const auto draft = queue.take(1ms, kStart + elapsed, by_initial))
                audit.check(*draft);
            REQUIRE(queue.size() == audit.waiting.size());
        }
        while (const auto draft = queue.take(1ms, kStart + (elapsed += 1s), by_initial))
            audit.check(*draft);
        CHECK(audit.waiting.empty());
        CHECK(audit.mixed > 0);
        CHECK(queue.has_room(PublishQueue::kBytesMax));
    }
}

TEST_CASE("a thousand topics take about as many signatures as one", "[mixing]") {
    const auto batches_for = [](std::size_t topics) {
        PublishQueue queue;
        for (std::size_t i = 0; i < 5000; ++i)
            queue.push("jobs/" + std::to_string(i % topics), Bytes(100), 60'000, i,
                       ground::after(0s), {}, 1);
        std::size_t batches = 0;
        while (queue.take(1ms, kStart + 1s * batches, all_alike)) ++batches;
        return batches;
    };
    for (const std::size_t topics : {17U, 100U, 1000U, 5000U})
        CHECK(batches_for(topics) <= 2 * batches_for(1));
}

TEST_CASE("a program that keeps changing lifetimes pays for its order only within the budget",
          "[mixing]") {
    const PublishQueue::GroupOf group_of = GENERATE(true, false) ? all_alike : nullptr;
    constexpr std::size_t kBudget = 2000;
    PublishQueue queue;
    queue.set_store_size(kBudget * PublishQueue::kStoreBytesPerShortBatch);
    Duration elapsed{};
    std::size_t batches = 0;
    // Whether they leave in order.
    const auto publish = [&](std::size_t count, bool needs_order = false) {
        std::vector<PublishTicket> tickets;
        for (PublishTicket ticket = 1; ticket <= count; ++ticket) {
            if (needs_order) queue.pin_order(1);
            queue.push("t", Bytes(100), ticket % 2 == 0 ? 60'000 : 30'000, ticket,
                       ground::after(elapsed), {}, 1);
            if (ticket % 1000 != 0) continue;
            for (; !queue.is_empty(); elapsed += 1ms)
                while (const auto draft = queue.take(1ms, kStart + elapsed, group_of)) {
                    std::ranges::copy(draft->tickets, std::back_inserter(tickets));
                    ++batches;
                }
        }
        REQUIRE(tickets.size() == count);
        return std::ranges::is_sorted(tickets);
    };
    CHECK(publish(kBudget));
    CHECK(queue.take_orders_given_up() == 0);
    CHECK_FALSE(publish(50'000));
    CHECK(batches < 2 * kBudget);
    CHECK(queue.take_orders_given_up() == 1);
    CHECK(publish(5000, true));
    CHECK_FALSE(publish(5000));
    elapsed += 3s;
    CHECK(publish(1000));
}

TEST_CASE("a program's last word does not overtake its flood by being mixed", "[mixing]") {
    const std::size_t size = GENERATE(1'000U, 50'000U);  // in small batches, and in full ones
    PublishQueue queue;
    PublishTicket ticket = 0;
    const auto push = [&](const std::string& topic, std::size_t bytes, std::uint8_t program = 1) {
        queue.push(topic, Bytes(bytes), 60'000, ++ticket, ground::after(0s), {}, program);
    };
    push("a/begun", 1);
    for (std::size_t i = 0; i < 200'000 / size; ++i) push("b/" + std::to_string(i), size);
    push("a/done", 1);
    push("a/alarm", 1, 2);
    CHECK(queue.take(1ms, kStart, by_initial).value().tickets ==
          std::vector<PublishTicket>{1, ticket});
}

TEST_CASE("topics are busy by their family, unless one of it leads", "[mixing]") {
    BusyTopics many;
    for (int i = 0; i < 1000; ++i) many.note("jobs/" + std::to_string(i), 100, kStart);
    many.note("alarm", 100, kStart);
    CHECK(many.is_busy("jobs/17"));
    CHECK(many.is_busy("jobs/5000"));
    CHECK_FALSE(many.is_busy("alarm"));
    CHECK_FALSE(many.is_busy("jobs/alarm"));

    BusyTopics one;
    CHECK_FALSE(one.is_busy("camera/1"));
    one.note("camera/1", 100'000, kStart);
    one.note("camera/2", 100, kStart);
    CHECK(one.is_busy("camera/1"));
    CHECK_FALSE(one.is_busy("camera/2"));
    for (int second = 1; second <= 15; ++second) one.note("camera/2", 100, kStart + 1s * second);
    CHECK(one.is_busy("camera/2"));
    CHECK_FALSE(one.is_busy("camera/1"));
}

using Part = std::pair<int, std::string>;

// "topic:payload,payload," for each section; nullopt: refused.
std::optional<std::string> read_parts(const std::vector<Part>& parts, std::size_t cut = 0) {
    std::vector<ByteView> views;
    std::vector<PartType> types;
    for (const auto& [type, text] : parts) {
        types.push_back(static_cast<PartType>(type));
        views.push_back(bytes_of(text));
    }
    const Bytes body = build_batch(views, 1, types).body;
    std::vector<Section> sections;
    if (types.front() != PartType::payload) REQUIRE_FALSE(split_body(body, views));
    if (!split_mixed_body(ByteView(body).first(body.size() - cut), views, sections))
        return std::nullopt;
    std::string text;
    for (const Section& section : sections) {
        text += std::string(section.topic) + ':';
        for (std::size_t i = section.begin; i < section.end; ++i)
            text += std::string(text_of(views[i])) + ',';
    }
    return text;
}

TEST_CASE("a mixed body is read by sections, and refused if one is amiss", "[mixing]") {
    CHECK(read_parts({{1, "a"}, {0, "x"}, {0, ""}, {1, "b"}, {0, "y"}}) == "a:x,,b:y,");
    CHECK(read_parts({{1, "a"}, {200, "later"}, {0, "x"}, {255, ""}}) == "a:x,");
    CHECK_FALSE(read_parts({{0, "x"}, {1, "a"}, {0, "y"}}));
    CHECK_FALSE(read_parts({{200, "later"}, {1, "a"}, {0, "y"}}));
    CHECK(read_parts({{1, "a"}, {2, "headers"}, {0, "x"}}) == "a:x,");
    CHECK_FALSE(read_parts({{1, "a"}, {0, "x"}, {2, "headers"}, {0, "y"}}));
    CHECK_FALSE(read_parts({{1, "a"}}));
    CHECK_FALSE(read_parts({{1, "a"}, {1, "b"}, {0, "x"}}));
    CHECK_FALSE(read_parts({{1, "a"}, {0, "x"}, {1, "b"}}));
    for (const std::string& topic :
         std::vector<std::string>{"", "a\n", "\xff", std::string(256, 'a')})
        CHECK_FALSE(read_parts({{1, topic}, {0, "x"}}));
    for (std::size_t cut = 1; cut <= 12; ++cut)
        CHECK_FALSE(read_parts({{1, "a"}, {0, "xyz"}}, cut));
    std::vector<Part> most(1 + kMessagesPerBatchMax);
    most[0] = {1, "a"};
    CHECK(read_parts(most));
    most.emplace_back();
    CHECK_FALSE(read_parts(most));
}

}  // namespace
}  // namespace hearsay::gossip
