#include <string>
#include <vector>

#include "addons/handlers/access_view.h"
#include "addons/handlers/run/refusal_log.h"
#include "addons/handlers/undecided.h"
#include "tests/catch.h"

namespace hearsay::handlers {
namespace {

using Kind = Verdict::Kind;
using namespace std::chrono_literals;

std::string key_of(char letter) {
    std::string key(52, letter);
    return key;
}

Event event_of(char sender, const std::string& name = "ci") {
    hearsay_item item{};
    item.id = item.topic = item.publisher = item.name = item.created = item.label = item.line = "";
    Event event(item);
    event.topic = "deploy/web";
    event.publisher = key_of(sender);
    event.name = event.label = name;
    event.lifetime_ms = 60'000;
    return event;
}

// This host is s. a has the role ops and b has none; w waits for admission, x is banned, and u is
// not listed.
AccessView view_with(const std::string& more, bool is_starting = false) {
    const auto host = [](char letter, const std::string& standing, const std::string& roles) {
        return R"({"id":")" + key_of(letter) + R"(","standing":")" + standing + R"(","roles":[)" +
               roles + "]}";
    };
    return AccessView::of(
        api::read_leniently<api::Rules>(
            "{" + more + R"(,"own":"in","hosts":[)" + host('s', "in", R"("ops")") + "," +
            host('a', "in", R"("ops")") + "," + host('b', "in", "") + "," +
            host('w', "waiting", "") + "," + host('x', "out", R"("ops")") + "]}"),
        key_of('s'), is_starting);
}

Kind kind_for(const AccessView& view, const std::string& from, const Event& event) {
    config::Handler handler;
    handler.from = {from};
    return view.judge(handler, event).kind;
}

constexpr const char* kCompared = R"("compared":true)";

TEST_CASE("a handler is for its topic, and allows hosts by key, name or role") {
    const AccessView view = view_with(kCompared);
    Event event = event_of('a');
    event.label = "ci#aaaa";
    for (const char* from : {"ci", "ci#aaaa", "*", "ops", "@ops", "aaaaaaaaaaaaaaaa"})
        CHECK(kind_for(view, from, event) == Kind::allowed);
    for (const char* from : {"aaaa", "c*", "web", "@ci"})
        CHECK(kind_for(view, from, event) == Kind::not_selected);
    config::Handler handler;
    handler.topic = "deploy/*";
    CHECK(is_for(handler, event));
    handler.topic = "deploy";
    CHECK_FALSE(is_for(handler, event));
}

TEST_CASE("a host that calls itself by the key of another is not taken for it") {
    for (const std::string& word : {key_of('a'), key_of('a').substr(0, 16)})
        CHECK(kind_for(view_with(kCompared), word, event_of('b', word)) == Kind::not_selected);
}

TEST_CASE("a ban and a topic's ACL deny what `from` allows") {
    CHECK(kind_for(view_with(kCompared), key_of('x'), event_of('x')) == Kind::denied);
    const AccessView view =
        view_with(R"("compared":true,"topics":[{"topic":"deploy*","roles":["ops"]},
        {"topic":"hearsay/files","roles":["db"]}])");
    CHECK(kind_for(view, "*", event_of('a')) == Kind::allowed);
    CHECK(kind_for(view, "*", event_of('b')) == Kind::denied);
    CHECK(kind_for(view, "*", event_of('u')) == Kind::unknown_sender);
    Event file = event_of('a');
    file.topic = "hearsay/files/whole";
    file.file = "release.tar";
    CHECK(kind_for(view, "*", file) == Kind::denied);
}

TEST_CASE("what may only be late is unknown, and only where it matters") {
    const AccessView view = view_with(kCompared);
    CHECK(kind_for(view, "@ops", event_of('u')) == Kind::unknown_sender);
    CHECK(kind_for(view, key_of('u'), event_of('u')) == Kind::allowed);
    CHECK(kind_for(view, key_of('a'), event_of('u', "")) == Kind::not_selected);
    CHECK(kind_for(view, "ci", event_of('b', "")) == Kind::unknown_sender);
    CHECK(kind_for(view, "@ops", event_of('b', "")) == Kind::not_selected);
    CHECK(kind_for(view, "*", event_of('w')) == Kind::unknown_sender);
    CHECK(kind_for(AccessView::unavailable("gone"), "*", event_of('a')) == Kind::unavailable);
}

TEST_CASE("until decisions are compared only a host's own messages run, and not at once") {
    const std::string not_compared = R"("compared":false)";
    CHECK(kind_for(view_with(not_compared), "@ops", event_of('a')) == Kind::unknown_network);
    CHECK(kind_for(view_with(not_compared), "@ops", event_of('b')) == Kind::unknown_network);
    CHECK(kind_for(view_with(not_compared), "@ops", event_of('s')) == Kind::allowed);
    CHECK(kind_for(view_with(not_compared, true), "@ops", event_of('s')) == Kind::unknown_network);
    const AccessView alone = AccessView::of(
        api::read_leniently<api::Rules>(R"({"compared":false,"own":"in","hosts":[{"id":")" +
                                        key_of('s') + R"(","standing":"in"}]})"),
        key_of('s'), true);
    CHECK(kind_for(alone, "*", event_of('s')) == Kind::allowed);
}

TEST_CASE("a host's own order from before its start waits for a neighbour, however long") {
    const std::string rules = R"({"compared":false,"own":"in","keeper":"k","hosts":[{"id":")" +
                              key_of('s') + R"(","standing":"in"}]})";
    const AccessView view =
        AccessView::of(api::read_leniently<api::Rules>(rules), key_of('s'), false, 5000);
    config::Handler handler;
    handler.from = {key_of('s')};
    handler.takes_orders = true;
    Event order = event_of('s');
    order.lifetime_ms = 86'400'000;
    order.created_ms = 4999;
    CHECK(view.judge(handler, order).kind == Kind::unknown_network);
    order.created_ms = 5000;
    CHECK(view.judge(handler, order).kind == Kind::allowed);
}

TEST_CASE("once decisions are compared, a durable message does not wait for a role") {
    Event event = event_of('b');
    event.lifetime_ms = 86'400'000;
    CHECK(kind_for(view_with(kCompared), "@ops", event) == Kind::not_selected);
}

TEST_CASE("an untrusted network is refused with the daemon's sentence, but for keys") {
    const AccessView view = view_with(R"("compared":true,"untrusted":"ann has changed it")");
    config::Handler handler;
    handler.from = {"@ops", "*", "ci"};
    const Verdict verdict = view.judge(handler, event_of('s'));
    CHECK((verdict.is_denied() && verdict.why == "ann has changed it"));
    CHECK(kind_for(view, key_of('a'), event_of('a')) == Kind::allowed);
}

TEST_CASE("an order is for the first table that names its sender, and never for a later one") {
    std::list<Rule> rules(2);
    for (Rule& rule : rules) {
        rule.handler.topic = "hearsay/run";
        rule.handler.answer = rule.handler.takes_orders = true;
    }
    rules.front().handler.from = {"@ops"};
    rules.front().handler.sealed = true;
    rules.back().handler.from = {key_of('a'), key_of('b'), key_of('u')};
    const auto choice_for = [&](char sender, bool is_sealed) {
        Event order = event_of(sender);
        order.topic = "hearsay/run";
        order.is_sealed = is_sealed;
        const Choice choice = view_with(kCompared).choose(rules, order, nullptr);
        return std::pair(choice.rule, choice.verdict.kind);
    };
    CHECK(choice_for('a', true) == std::pair(&rules.front(), Kind::allowed));
    CHECK(choice_for('a', false) == std::pair(&rules.front(), Kind::denied));
    CHECK(choice_for('b', false) == std::pair(&rules.back(), Kind::allowed));
    CHECK(choice_for('u', false) == std::pair(&rules.front(), Kind::unknown_sender));
}

TEST_CASE("an unknown sender's messages wait until they expire, and few of them for long") {
    Undecided undecided;
    const Clock::time_point start = Clock::now();
    const auto add = [&](Kind kind, std::uint64_t lifetime_ms) {
        auto event = std::make_shared<Event>(event_of('u'));
        event->arrived = start;
        event->lifetime_ms = lifetime_ms;
        undecided.add({event, nullptr, false, Verdict{kind, ""}});
    };
    for (std::size_t i = 0; i < Undecided::kOverdueMax + 5; ++i) add(Kind::unknown_sender, 60'000);
    add(Kind::unknown_sender, 86'400'000);
    add(Kind::unknown_network, 1000);
    CHECK(undecided.take_overdue(start + 9s).empty());
    CHECK(undecided.take_overdue(start + 10s).size() == 5);
    CHECK(undecided.take_overdue(start + 60s).size() == Undecided::kOverdueMax);
    CHECK(undecided.take_overdue(start + 24h).size() == 1);
    CHECK(undecided.entries().size() == 1);
}

TEST_CASE("a flood of refusals is counted, and hides no other sender") {
    std::vector<std::string> lines;
    RefusalLog log("refused runs", 2, [&](const std::string& line) { lines.push_back(line); });
    const Clock::time_point start = Clock::now();
    for (int i = 0; i < 100; ++i) log.add("noisy", "n", start);
    log.add("quiet", "q", start);
    log.advance(start + RefusalLog::kWindow);
    log.add("noisy", "again", start + RefusalLog::kWindow);
    CHECK(lines == std::vector<std::string>{
                       "n", "n", "q", "98 more refused runs of noisy were not logged", "again"});
    lines.clear();
    for (int i = 0; i < 1000; ++i) log.add(std::to_string(i), "x", start + RefusalLog::kWindow);
    CHECK(lines.size() == RefusalLog::kSendersMax + 1);
}

}  // namespace
}  // namespace hearsay::handlers
