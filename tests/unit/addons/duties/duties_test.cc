#include "addons/duties/backoff.h"
#include "addons/duties/duty.h"
#include "platform/fields.h"
#include "tests/catch.h"
#include "tests/support/json_list.h"

namespace hearsay::duties {
namespace {

constexpr std::int64_t kNowMs = 1'800'000'000'000;

// This host, "a", and others with these states: "b", "c" and so on.
NetworkState network_of(const std::vector<std::string>& states) {
    std::vector<std::string> members{
        Fields().text("id", "a").flag("self", true).text("state", "alive").object()};
    for (const std::string& state : states) {
        const std::string id(1, static_cast<char>('a' + members.size()));
        members.push_back(
            Fields().text("id", id).text("state", state).flag("linked", state == "alive").object());
    }
    NetworkState network;
    network.take_members(
        api::read_leniently<api::Members>(Fields().json("members", json_list(members)).object()));
    return network;
}

void say(NetworkState& network, const char* host, const char* key, const std::string& value,
         bool is_held) {
    Fields fields = Fields().text("key", key).text("value", value).text("host", host);
    network.take_value(
        api::read_leniently<api::Value>(fields.flag("while_connected", is_held).object()));
}

TEST_CASE("a host is cut off when it suddenly has fewer than half of the hosts") {
    using api::time_since_cut_off;
    CHECK(time_since_cut_off({1, {3s, 2s}}) == 2s);
    CHECK(time_since_cut_off({2, {1h, 3s, 2s, 12s}}) == 2s);
    CHECK_FALSE(time_since_cut_off({1, {2s}}));
    CHECK_FALSE(time_since_cut_off({2, {2s, 2s}}));
    CHECK_FALSE(time_since_cut_off({1, {2s, 13s}}));
    CHECK_FALSE(time_since_cut_off({1, {2s}, {2s, 3s}}));
    // Three of five hosts stayed, and two of those have gone since.
    CHECK_FALSE(time_since_cut_off({1, {60s, 60s, 30s}, {2s}}));
}

TEST_CASE("a cut-off host leaves its duties alone for five minutes, or until a resume") {
    const auto network_after = [](Span age) {
        api::Members reply;
        for (const char* const id : {"a", "b", "c"}) {
            api::Member& member = reply.members.emplace_back();
            member.id = id;
            member.is_self = member.id == "a";
            member.state = member.is_self ? HostState::alive : HostState::failed;
            member.age = age;
        }
        NetworkState network;
        network.take_members(reply);
        return network;
    };
    CHECK(is_cut_off(network_after(4min), kNowMs));
    CHECK_FALSE(is_cut_off(network_after(5min), kNowMs));
    for (const std::int64_t ago_ms : {10'000, 120'000}) {
        NetworkState network = network_after(1min);
        say(network, "a", "duty/all/resumed", Fields().number("at", kNowMs - ago_ms).object(),
            false);
        CHECK(is_cut_off(network, kNowMs) == (ago_ms > 60'000));
    }
}

std::string order_of(const std::vector<Standing>& standings) {
    NetworkState network = network_of({"alive", "alive"});
    for (const Standing& each : standings)
        say(network, each.host.c_str(), "duty/job", each.value(), true);
    std::string order;
    for (const Standing& each : standings_in(network, "duty/job")) order += each.host;
    return order;
}

TEST_CASE("candidates are ranked by term, urgency and preference") {
    CHECK(order_of({{"a", "1", 0, 2, 0, 0}, {"b", "2", 0, 1, 0, 0}, {"c", "3", 0, 3, 0, 0}}) ==
          "cab");
    CHECK(order_of({{"a", "1", 0, 9, 0, 0}, {"b", "2", 0, 0, 0, 1}, {"c", "3", 0, 0, 1, 0}}) ==
          "cba");
}

TEST_CASE("a holder that was alone or in a minority ranks behind one that was not") {
    const auto term = [](const std::vector<std::string>& states, std::int64_t highest = 0) {
        return term_for(network_of(states), highest, kNowMs, "");
    };
    CHECK(term({}) == 1);
    CHECK(term({"failed", "suspect"}, kNowMs) == 1);
    CHECK(term({"alive", "failed", "failed"}) == 2);
    CHECK(term({"alive", "failed"}) == kNowMs);
    CHECK(term({"alive", "left", "left"}) == kNowMs);
    CHECK(term({"alive"}, kNowMs + 5) == kNowMs + 6);  // the last holder's clock was ahead
    CHECK(order_of({{"a", "1", 0, 9, term({"failed"}), 0}, {"b", "2", 0, 0, 5000, 0}}) == "ba");
}

TEST_CASE("hosts that failed long before the holder do not make its successor a minority") {
    const auto term = [](const char* holder_state, std::int64_t other_age) {
        const auto member = [](const char* id, const char* state, std::int64_t age) {
            Fields fields = Fields().text("id", id).text("state", state).number("age", age);
            return fields.flag("self", *id == 'a').flag("linked", *id == 'b').object();
        };
        const std::vector members{
            member("a", "alive", 900), member("b", "alive", 900), member("holder", holder_state, 1),
            member("c", "failed", other_age), member("d", "failed", other_age)};
        NetworkState network;
        network.take_members(api::read_leniently<api::Members>(
            Fields().json("members", json_list(members)).object()));
        return term_for(network, 0, kNowMs, "holder");
    };
    CHECK(term("failed", 600) == kNowMs);
    CHECK(term("suspect", 600) == kNowMs);
    CHECK(term("failed", 20) == 2);
    CHECK(term("left", 600) == 2);  // they may be the other side of a partition that goes on
}

TEST_CASE("the pause doubles from the second failure on, up to an hour") {
    CHECK(Backoff::pause_after(1) == 0s);
    CHECK(Backoff::pause_after(2) == 30s);
    CHECK(Backoff::pause_after(4) == 2min);
    CHECK(Backoff::pause_after(std::int64_t{1} << 53) == 1h);
}

TEST_CASE("the last run is shown by what any copy of its record knows") {
    NetworkState network = network_of({"alive"});
    const auto state = [&] {
        return text_at(list_at(duties_json(network), "duties").at(0), "state");
    };
    Ran ran{"b", "beta", "token", kNowMs};
    say(network, "a", "duty/job/ran", ran.value(), false);
    CHECK(state() == "ran");  // all that a record without the key "exit" tells
    ran.reports_exit = true;
    say(network, "b", "duty/job/ran", ran.value(), false);
    CHECK(state() == "unknown");
    say(network, "b", "duty/job/running", ran.run, true);
    CHECK(state() == "running");
    ran.exit_code = GENERATE(0, 7);
    say(network, "b", "duty/job/ran", ran.value(), false);
    CHECK(state() == (ran.exit_code == 0 ? "ran" : "failed"));
    CHECK(list_at(duties_json(network), "duties").size() == 1);
    // `once` saves any of the copies as its own host's record.
    for (const Ran& copy : runs_in(network, "duty/job")) CHECK(copy.value() == ran.value());
}

}  // namespace
}  // namespace hearsay::duties
