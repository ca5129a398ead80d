#include "daemon/api/lines/request.h"

#include <algorithm>
#include <map>
#include <random>

#include "daemon/api/conversation.h"
#include "tests/catch.h"
#include "tests/support/allocations.h"
#include "tests/support/skip.h"

namespace hearsay::host {
namespace {

ApiRequest good(std::string_view line) {
    ApiRequest request;
    const auto problem = parse_api_request(line, api_operations(), request);
    INFO(line);
    INFO((problem ? problem->message : ""));
    REQUIRE_FALSE(problem);
    return request;
}

ApiProblem bad(std::string_view line) {
    ApiRequest request;
    const auto problem = parse_api_request(line, api_operations(), request);
    INFO(line);
    REQUIRE(problem);
    return *problem;
}

std::string pick(std::mt19937& random, const std::vector<std::string>& from) {
    return from[random() % from.size()];
}

// Lines near the shape of a publish: most are good, many are nearly so.
std::string random_line(std::mt19937& random) {
    static const std::vector<std::string> kMembers{R"("op":"publish")",
                                                   R"("op":"publish")",
                                                   R"("op": "status")",
                                                   R"("op":"publsh")",
                                                   R"("id":1)",
                                                   R"("id":"a b")",
                                                   R"("id":"a\"b")",
                                                   R"("id":-1)",
                                                   R"("id":01)",
                                                   R"("id":18446744073709551615)",
                                                   R"("id":9007199254740992)",
                                                   R"("id":1.5)",
                                                   R"("topic":"t")",
                                                   R"("topic" : "deploy/x")",
                                                   R"("topic":"\u00e9")",
                                                   R"("topic":"é")",
                                                   R"("topic":7)",
                                                   R"("size":0)",
                                                   R"("size":9)",
                                                   R"("size":1e3)",
                                                   R"("size":-4)",
                                                   R"("size":1048577)",
                                                   R"("sizes":[1,2,3])",
                                                   R"("sizes":[ 4 , 5 ])",
                                                   R"("sizes":[])",
                                                   R"("sizes":[1,"x"])",
                                                   R"("wait":false)",
                                                   R"("wait":true)",
                                                   R"("wait":falsey)",
                                                   R"("lifetime":60)",
                                                   R"("lifetime":1.5)",
                                                   R"("lifetime":-1)",
                                                   R"("api":1)",
                                                   R"("api":2)",
                                                   R"("extra":{"a":[1,[2]]})",
                                                   R"("topics":["a"])"};
    static const std::vector<std::string> kSpaces{"", "", "", " ", "\t", "\r"};
    std::vector<std::string> members{kMembers[random() % 4]};
    if (random() % 2 == 0) {
        members.push_back(R"("topic":"t")");
        members.push_back(pick(random, {R"("size":9)", R"("sizes":[1,2,3])"}));
    }
    for (std::size_t more = random() % 4; more > 0; --more)
        members.push_back(pick(random, kMembers));
    std::shuffle(members.begin(), members.end(), random);
    std::string line = pick(random, kSpaces) + "{";
    for (const std::string& member : members) {
        if (line.back() != '{') line += pick(random, kSpaces) + "," + pick(random, kSpaces);
        line += member;
    }
    line += "}" + pick(random, kSpaces);
    if (random() % 20 == 0) line.erase(random() % line.size(), 1);
    if (random() % 20 == 0) line.insert(random() % line.size(), 1, static_cast<char>(random()));
    return line;
}

}  // namespace

// Goal: the quick reader is only quick. Method: whenever it takes a line, the library must agree.
TEST_CASE("since is a number of seconds or a text, and order a flag") {
    const ApiRequest time = good(R"({"op":"subscribe","topics":["a"],"since":1.5,"ordered":true})");
    const SubscribeRequest by_time{TypedRequest(time)};
    CHECK(by_time.since == std::chrono::milliseconds(1500));
    CHECK_FALSE(by_time.since_id);
    CHECK(by_time.ordered);
    const ApiRequest id = good(R"({"op":"subscribe","topics":["a"],"since":"ab/0"})");
    const SubscribeRequest by_id{TypedRequest(id)};
    CHECK(by_id.since_id == "ab/0");
    CHECK_FALSE(by_id.since);
}

TEST_CASE("the fast path reads what the slow path reads") {
    const auto seed = GENERATE(take(1, random(1, 1'000'000)));
    CAPTURE(seed);
    std::mt19937 random_bits(static_cast<unsigned>(seed));
    int taken = 0;
    for (int round = 0; round < 50'000; ++round) {
        const std::string line = random_line(random_bits);
        ApiRequest fast;
        if (!parse_api_request_fast(line, api_operations(), fast)) continue;
        ++taken;
        ApiRequest slow;
        const auto problem = parse_api_request_slow(line, api_operations(), slow);
        INFO(line);
        REQUIRE_FALSE(problem);
        REQUIRE(fast == slow);
    }
    CHECK(taken > 500);
}

TEST_CASE("ordinary publish lines take the fast path") {
    ApiRequest request;
    CHECK(parse_api_request_fast(R"({"op":"publish","id":1,"topic":"deploy","size":9})",
                                 api_operations(), request));
    CHECK(parse_api_request_fast(R"({"op": "publish", "topic": "a b", "sizes": [1, 2]})",
                                 api_operations(), request));
    CHECK(
        parse_api_request_fast(R"({"size":0,"wait":false,"lifetime":5,"topic":"t","op":"publish"})",
                               api_operations(), request));
    const PublishRequest publish{TypedRequest(request)};
    CHECK(publish.lifetime == std::chrono::seconds(5));
    CHECK_FALSE(publish.send.wait);
}

TEST_CASE("any operation with keys of any type is read alike on both paths") {
    const std::vector<std::string> values{"true",
                                          "false",
                                          "0",
                                          "7",
                                          "9.0",
                                          "0.1",
                                          "4.998123456789",
                                          "1000000",
                                          "1000001",
                                          "1.",
                                          "1e2",
                                          "-1",
                                          "07",
                                          "null",
                                          R"("x")",
                                          R"("op")",
                                          R"("")",
                                          "[]",
                                          R"(["a", "b"])",
                                          R"(["a",])",
                                          "[1]"};
    const auto seed = GENERATE(take(1, random(1, 1'000'000)));
    CAPTURE(seed);
    std::mt19937 bits(static_cast<unsigned>(seed));
    std::set<std::string_view> taken;
    for (int round = 0; round < 60'000; ++round) {
        const ApiOperation& op = api_operations()[bits() % api_operations().size()];
        std::vector<std::string> members{R"("op":")" + std::string(op.name) + '"'};
        const auto add = [&](std::string_view key) {
            members.push_back('"' + std::string(key) + "\":" + pick(bits, values));
        };
        if (op.payloads != ApiOperation::Payloads::none) members.emplace_back(R"("size":1)");
        for (const ApiKey& key : op.handler.keys)
            if (key.is_needed && key.fallback == ApiValue(std::string()))
                members.push_back('"' + std::string(key.name) + R"(":"x")");
            else if (key.is_needed || bits() % op.handler.keys.size() == 0)
                add(key.name);
        if (bits() % 4 == 0) add(pick(bits, {"channel", "id", "api", "sizes", "timeout", "op"}));
        std::shuffle(members.begin(), members.end(), bits);
        std::string line;
        for (const std::string& member : members) line += (line.empty() ? "{" : ",") + member;
        ApiRequest fast;
        if (!parse_api_request_fast(line += '}', api_operations(), fast)) continue;
        taken.insert(op.name);
        ApiRequest slow;
        if (parse_api_request_slow(line, api_operations(), slow) || fast != slow) FAIL(line);
    }
    CHECK(taken.size() > api_operations().size() * 9 / 10);
    for (const std::string_view line :
         {R"({"id":1,"one":true,"op":"ask","size":0,"timeout":0.25,"to":["a"],"topic":"t"})",
          R"({"op":"reply","channel":7,"question":"ab/0","size":4})"}) {
        ApiRequest request;
        CHECK(parse_api_request_fast(line, api_operations(), request));
    }
}

TEST_CASE("storage reused from line to line keeps nothing of the line before") {
    ApiRequest request;
    REQUIRE(
        parse_api_request_fast(R"({"op":"publish","id":1,"topic":"a","sizes":[1,2],"wait":false})",
                               api_operations(), request));
    REQUIRE(parse_api_request_fast(R"({"op":"publish","topic":"b","size":3})", api_operations(),
                                   request));
    CHECK(request.id.empty());
    CHECK(request.values.size() == 1);
    CHECK(request.sizes == std::vector<std::uint64_t>{3});
    CHECK_FALSE(request.has_sizes);
}

TEST_CASE("every operation is read by its name") {
    for (const ApiOperation& op : api_operations()) {
        CAPTURE(op.name);
        ApiRequest request;
        parse_api_request(R"({"op":")" + std::string(op.name) + "\"}", api_operations(), request);
        CHECK(request.op == &op);
    }
}

// With a value of its type that is not the default.
std::string member_for(const ApiKey& key) {
    const auto value = []<typename T>(const T& fallback) -> std::string {
        if constexpr (std::is_same_v<T, bool>) return fallback ? "false" : "true";
        if constexpr (std::is_same_v<T, std::string>) return R"("x")";
        return std::is_same_v<T, std::vector<std::string>> ? R"(["x"])" : "7";
    };
    return ",\"" + std::string(key.name) + "\":" + std::visit(value, key.fallback);
}

// The parser reads a value before it knows the operation.
TEST_CASE("a key has one type and one default in all operations") {
    std::map<std::string_view, ApiValue> fallbacks;
    for (const ApiOperation& op : api_operations())
        for (const ApiKey& key : op.handler.keys) {
            CAPTURE(op.name, key.name);
            const bool is_same =
                fallbacks.emplace(key.name, key.fallback).first->second == key.fallback;
            CHECK((is_same || key.name == "since" || key.name == "cut_off_wait"));
        }
}

TEST_CASE("an operation sees each key that it takes, and refuses any other") {
    std::map<std::string, ApiKey> all;
    for (const ApiOperation& op : api_operations())
        for (const ApiKey& key : op.handler.keys) all.emplace(member_for(key), key);
    for (const ApiOperation& op : api_operations()) {
        std::string line = R"({"op":")" + std::string(op.name) + "\"";
        if (op.payloads != ApiOperation::Payloads::none) line += R"(,"size":0)";
        for (const ApiKey& key : op.handler.keys)
            if (key.is_needed || (op.is_sealed && key.name == "to")) {
                CHECK(bad(line + "}").message.ends_with("needs \"" + std::string(key.name) + "\""));
                line += member_for(key);
            }
        const ApiRequest bare = good(line + "}");
        for (const auto& [member, key] : all) {
            if (line.find(member) != line.npos || (key.name == "sealed" && op.takes("sealed")))
                continue;
            CAPTURE(op.name, key.name);
            const bool is_taken = std::ranges::count(op.handler.keys, member, member_for) > 0;
            if (is_taken || key.name == "channel")
                CHECK(good(line + member + "}") != bare);
            else
                CHECK(bad(line + member + "}").code == "bad_request");
        }
    }
}

TEST_CASE("a key of another operation is refused also with its default, but not as null") {
    CHECK(bad(R"({"op":"queue.purge","queue":"q","failed":false})").message ==
          R"(queue.purge does not take "failed", so nothing was done; it takes "queue", "state")");
    CHECK(bad(R"({"op":"ping","headers":{"a":"b"}})").code == "bad_request");
    CHECK(good(R"({"op":"ping","limit":null})").values.empty());
}

TEST_CASE("ids come back as they were sent") {
    CHECK(good(R"({"op":"ping","id":"x\ny"})").id == R"("x\ny")");
    CHECK(good(R"({"op":"ping","id":-5})").id == "-5");
    CHECK(good(R"({"op":"ping","id":18446744073709551615})").id == "18446744073709551615");
    CHECK(good(R"({"op":"ping"})").id.empty());
}

TEST_CASE("an id that is no integer or short string is refused") {
    CHECK(bad(R"({"op":"ping","id":1.5})").code == "bad_request");
    CHECK(bad(R"({"op":"ping","id":[1]})").code == "bad_request");
    CHECK(bad(R"({"op":"ping","id":")" + std::string(65, 'x') + "\"}").code == "bad_request");
}

TEST_CASE("escaped topics are read as the text they stand for") {
    CHECK(good(R"({"op":"publish","topic":"\u00e9\ud83d\ude00","size":1})")
              .value_or("topic", std::string()) == "\xc3\xa9\xf0\x9f\x98\x80");
}

TEST_CASE("what is no JSON object is bad_json and not fatal") {
    for (const char* const line : {"hello", "[1]", "1", "\"x\"", "{", "{\"op\":}", "{} {}",
                                   "{\"op\":\"ping\"} x", "\xff", "{\"op\":\"\xff\"}"}) {
        const ApiProblem problem = bad(line);
        CHECK(problem.code == "bad_json");
        CHECK_FALSE(problem.is_fatal);
    }
}

TEST_CASE("nesting up to 8 is read and deeper is refused before it costs anything") {
    const auto nested = [](std::size_t depth) {
        return R"({"op":"ping","x":)" + std::string(depth - 1, '[') + std::string(depth - 1, ']') +
               "}";
    };
    CHECK(bad(nested(8)).code == "bad_request");
    CHECK(bad(nested(9)).code == "too_deep");
    CHECK(bad(std::string(60'000, '[')).code == "bad_json");
    CHECK(bad("{\"x\":" + std::string(60'000, '[')).code == "too_deep");
}

TEST_CASE("a misspelt key or operation is named with a suggestion") {
    const ApiProblem key = bad(R"({"op":"publish","id":3,"topc":"t","size":1})");
    CHECK(key.code == "bad_request");
    CHECK(key.id == "3");
    CHECK_THAT(key.message, Catch::Contains("topc") && Catch::Contains("did you mean \"topic\""));
    const ApiProblem op = bad(R"({"op":"subscirbe","topics":["a"]})");
    CHECK(op.code == "unknown_op");
    CHECK_THAT(op.message, Catch::Contains("did you mean \"subscribe\""));
}

TEST_CASE("what an operation needs is asked for") {
    for (const char* const line :
         {R"({"op":"publish","size":1})", R"({"op":"publish","topic":"t"})", R"({"op":"connect"})",
          R"({"op":"disconnect"})", R"({"op":"network.create"})", R"({"op":"network.open"})",
          R"({"op":"network.join"})", R"({"op":"network.rotate"})", R"({"id":1})"})
        CHECK(bad(line).code == "bad_request");
}

TEST_CASE("values of the wrong type are refused by key") {
    for (const char* const line :
         {R"({"op":1})", R"({"op":"ping","wait":1})", R"({"op":"subscribe","topics":"a"})",
          R"({"op":"subscribe","topics":[1]})", R"({"op":"subscribe","topics":{"a":"b"}})",
          R"({"op":"subscribe","topics":[["a"],"b"]})", R"({"op":"connect","address":null})",
          R"({"op":"publish","topic":["t"],"size":1})", R"({"op":"ping","lifetime":"60s"})",
          R"({"op":"ping","lifetime":1e300})"}) {
        CAPTURE(line);
        CHECK(bad(line).code == "bad_request");
    }
}

TEST_CASE("sizes that cannot be understood are fatal") {
    for (const char* const line :
         {R"({"op":"publish","topic":"t","size":-1})", R"({"op":"publish","topic":"t","size":"9"})",
          R"({"op":"publish","topic":"t","size":1.5})", R"({"op":"x","size":9007199254740992})",
          R"({"op":"publish","topic":"t","sizes":[1,-1]})", R"({"op":"x","sizes":3})",
          R"({"op":"publish","topic":"t","size":1,"sizes":[1]})",
          R"({"op":"publish","topic":"t","size":1,"size":2})", R"({"size":[1]})",
          R"({"op":"x","sizes":{"a":1}})"}) {
        CAPTURE(line);
        const ApiProblem problem = bad(line);
        CHECK(problem.code == "bad_size");
        CHECK(problem.is_fatal);
    }
}

TEST_CASE("a refused line still tells what follows it") {
    ApiRequest request;
    REQUIRE(parse_api_request(R"({"op":"dance","size":5})", api_operations(), request));
    CHECK(request.sizes == std::vector<std::uint64_t>{5});
    REQUIRE(parse_api_request(R"({"op":"ping","sizes":[5,6]})", api_operations(), request)->code ==
            "bad_request");
    CHECK(request.sizes == std::vector<std::uint64_t>{5, 6});
}

TEST_CASE("another version of the API is refused") {
    CHECK(bad(R"({"op":"ping","api":2})").code == "unsupported_api");
    CHECK(good(R"({"op":"ping","api":1})").op->name == "ping");
}

TEST_CASE("one publish carries at most 1,024 messages") {
    const auto line = [](std::size_t count) {
        std::string text = R"({"op":"publish","topic":"t","sizes":[0)";
        for (std::size_t i = 1; i < count; ++i) text += ",0";
        return text + "]}";
    };
    CHECK(good(line(1024)).sizes.size() == 1024);
    CHECK(bad(line(1025)).code == "bad_request");
}

TEST_CASE("null is as if the key were not there") {
    const ApiRequest plain = good(R"({"op":"publish","topic":"t","size":1})");
    CHECK(good(R"({"op":"publish","topic":"t","size":1,"lifetime":null,"id":null})") == plain);
    CHECK(good(R"({"op":"publish","topic":"t","size":1,"sizes":null,"wait":null})") == plain);
    CHECK(bad(R"({"op":"publish","topic":"t","size":null})").is_fatal);
}

TEST_CASE("a whole number may be written with a fraction of zero") {
    const ApiRequest plain = good(R"({"op":"publish","topic":"t","size":9,"id":3,"lifetime":60})");
    CHECK(good(R"({"op":"publish","topic":"t","size":9.0,"id":3.0,"lifetime":6e1})") == plain);
    CHECK(good(R"({"op":"publish","topic":"t","sizes":[9.0]})").sizes == plain.sizes);
    CHECK(good(R"({"op":"ping","api":1.0})").op->name == "ping");
}

TEST_CASE("fractions of a second are lifetimes") {
    CHECK(good(R"({"op":"publish","topic":"t","size":0,"lifetime":1.25})")
              .value_or("lifetime", Duration()) == std::chrono::milliseconds(1250));
}

// A suggestion allocates once for each known key, so that counts the work without a clock.
TEST_CASE("thousands of unknown keys get one suggestion", "[api]") {
    SKIP_UNLESS(test::counts_allocations(), "a sanitizer has its own operator new");
    constexpr std::size_t kKeys = 5000;
    std::string line = R"({"op":"ping","topik":1)";
    for (std::size_t i = 1; i < kKeys; ++i) line += ",\"topi" + std::to_string(i) + "\":1";
    line += '}';
    const std::size_t before = test::allocations();
    const ApiProblem problem = bad(line);
    CHECK(test::allocations() - before < 10 * kKeys);
    CHECK_THAT(problem.message, Catch::Contains(R"(did you mean "topic"?)"));
}

}  // namespace hearsay::host
