#include <set>

#include "config/allow_lists.h"
#include "crypto/ids.h"
#include "tests/catch.h"
#include "tests/unit/daemon/api/accounts_fixture.h"
#include "tests/unit/daemon/api/real_store.h"

// Which local account may do what, and what is logged of it.
namespace hearsay::host {
namespace {

// Who may in each of the configurations below, beside root and the daemon's user: a(nn), b(ob), the
// w(eb) account and the f(iles) account.
using Allowed = std::array<std::string_view, 7>;

std::array<config::Api, 7> configurations() {
    std::array<config::Api, 7> all;  // the first is the default
    all[1].publishers = {"bob"};
    all[2].administrators = {"bob"};
    all[3].administrators = all[3].keepers = all[3].runners = {"root"};
    all[4].publishers = all[4].administrators = {"ann"};
    all[4].runners = all[4].keepers = {"bob"};
    all[5].publishers = {"ann"};
    all[5].topics = {{"db/*", {"bob"}, {"bob"}}, {"hearsay/r*", {}, {"bob"}}};
    all[6].publishers = {kWebUser, kFilesUser, "@hearsay"};
    all[6].administrators = all[6].runners = all[6].keepers = {kFilesUser, "@hearsay"};
    return all;
}

constexpr Allowed kAnybody{"abwf", "abwf", "abwf", "abwf", "abwf", "abwf", "abwf"};
constexpr Allowed kReaders{"ab", "ab", "ab", "ab", "ab", "ab", "ab"};
constexpr Allowed kPublishers{"ab", "b", "ab", "ab", "a", "a", "abw"};
constexpr Allowed kAnswerers{"ab", "b", "ab", "ab", "a", "a", "ab"};
constexpr Allowed kRunners{"", "", "", "", "b", "", "ab"};
constexpr Allowed kAdministrators{"", "", "b", "", "a", "", "ab"};
constexpr Allowed kAdministratorsAndFiles{"f", "f", "bf", "f", "af", "f", "abf"};
constexpr Allowed kKeepers{"", "", "", "", "b", "", "ab"};
constexpr Allowed kDbReaders{"ab", "ab", "ab", "ab", "ab", "b", "ab"};
constexpr Allowed kDbWriters{"ab", "b", "ab", "ab", "a", "b", "abw"};
constexpr Allowed kOnlyFiles{"f", "f", "f", "f", "f", "f", "f"};
constexpr Allowed kFilesReaders{"abf", "abf", "abf", "abf", "abf", "abf", "abf"};

struct RightsRow {
    std::string_view op;
    std::string_view arguments;
    Allowed allowed;
};

constexpr RightsRow kRightsRows[] = {
    {"publish", R"("topic":"t","size":0)", kPublishers},
    {"publish", R"("topic":"db/x","size":0)", kDbWriters},
    {"publish", R"("topic":"hearsay/run","size":0,"lifetime":86400)", kRunners},
    {"publish", R"("topic":"hearsay/ran/1","size":0)", {"", "", "", "", "", "", ""}},
    {"publish", R"("topic":"hearsay/ran/1/stop","size":0)", kRunners},
    {"publish", R"("topic":"hearsay/files","size":0)", kPublishers},
    {"publish", R"("topic":"hearsay/files/whole","size":0)", kOnlyFiles},
    {"publish.sealed", R"("topic":"t","to":["alpha"],"size":0)", kPublishers},
    {"publish.sealed", R"("topic":"hearsay/run","to":["alpha"],"size":0)", kRunners},
    {"ask", R"("topic":"t","size":0)", kPublishers},
    {"ask", R"("topic":"hearsay/run","size":0)", kRunners},
    {"ask", R"("topic":"hearsay/links","size":0)", kAnybody},
    {"ask.sealed", R"("topic":"hearsay/run","to":["alpha"],"size":0)", kRunners},
    {"ask.sealed", R"("topic":"hearsay/links","to":["alpha"],"size":0)", kPublishers},
    {"recipients", R"("to":["alpha"])", kAnybody},
    {"select", "", kAnybody},
    {"reply", R"("question":"none","size":0)", kAnybody},
    {"cancel", R"("question":"00000000000000000000000000000000/0")", kAnybody},
    {"answer", R"("topics":["t"])", kAnswerers},
    {"answer", R"("topics":["t","hearsay/run"])", {"", "", "", "", "", "", ""}},
    {"answer", R"("topics":["hearsay/files"])", kOnlyFiles},
    {"subscribe", R"("topics":["*"])", kReaders},
    {"subscribe", R"("topics":["t","db/*"])", kDbReaders},
    {"subscribe", R"("topics":["hearsay/run"])", kRunners},
    {"subscribe", R"("topics":["hearsay/ran/*"])", kRunners},
    {"subscribe", R"("topics":["hearsay/files"])", kFilesReaders},
    {"unsubscribe", "", kAnybody},
    {"confirm", R"("message":"m")", kAnybody},
    {"extend", R"("message":"m")", kAnybody},
    {"release", R"("message":"m")", kAnybody},
    {"groups", "", kAnybody},
    {"subscribe", R"("topics":["t"],"group":"g")", kAnswerers},
    {"publish", R"("topic":"hearsay/group/g","size":0)", {"", "", "", "", "", "", ""}},
    {"set", R"("key":"hearsay/group/g","value":"v")", {"", "", "", "", "", "", ""}},
    {"backup.begin", "", {"", "", "", "", "", "", ""}},
    {"backup.end", "", {"", "", "", "", "", "", ""}},
    {"import.begin", "", {"", "", "", "", "", "", ""}},
    {"import.page", R"("queue":"q")", {"", "", "", "", "", "", ""}},
    {"queues", "", kAnybody},
    {"queue.jobs", R"("queue":"q")", kAnybody},
    {"queue.keys", R"("queue":"q")", kAnybody},
    {"queue.find", R"("queue":"q","job_id":"j")", kAnybody},
    {"queue.create", R"("queue":"q")", kAnswerers},
    {"queue.set", R"("queue":"q","attempts":3)", kAdministrators},
    {"queue.pause", R"("queue":"q")", kAdministrators},
    {"queue.resume", R"("queue":"q")", kAdministrators},
    {"queue.release", R"("queue":"q","member":"x")", kKeepers},
    {"queue.delete", R"("queue":"q")", kAdministrators},
    {"queue.retry", R"("queue":"q")", kAdministrators},
    {"queue.cancel", R"("queue":"q","messages":["00000000000000000000000000000000/0"])",
     kAdministrators},
    {"queue.purge", R"("queue":"q")", kAdministrators},
    {"queue.retire", R"("on":false)", kAdministrators},
    {"publish", R"("topic":"hearsay/queue/q","size":0)", {"", "", "", "", "", "", ""}},
    {"set", R"("key":"hearsay/queue/q","value":"v")", {"", "", "", "", "", "", ""}},
    {"events", "", kAnybody},
    {"channel.open", R"("channel":1)", kAnybody},
    {"channel.credit", R"("channel":1,"bytes":1)", kAnybody},
    {"channel.close", R"("channel":1)", kAnybody},
    {"set", R"("key":"k","value":"v")", kPublishers},
    {"set", R"("key":"db/k","value":"v")", kDbWriters},
    {"set", R"("key":"hearsay/files","value":"v")", kOnlyFiles},
    {"unset", R"("key":"db/k")", kDbWriters},
    {"get", "", kAnybody},
    {"get", R"("keys":["k"])", kReaders},
    {"get", R"("keys":["db/k"])", kDbReaders},
    {"get", R"("keys":["hearsay/files"])", kFilesReaders},
    {"get", R"("keys":["service*","duty/*"])", {"abw", "abw", "abw", "abw", "abw", "abw", "abw"}},
    {"kept", R"("payloads":true)", kAnybody},
    {"withdraw", R"("message":"000000")", kRunners},
    {"run.record", R"("run":"abcdef","command":["id"])", kRunners},
    {"runs", "", kAnybody},
    {"health.report", R"("name":"files")", kAdministratorsAndFiles},
    {"ping", "", kAnybody},
    {"short", "", kAnybody},
    {"version", "", kAnybody},
    {"status", "", kAnybody},
    {"members", "", kAnybody},
    {"links", "", kAnybody},
    {"key", "", kAnybody},
    {"clients", R"("local":true)", kAnybody},
    {"client.name", R"("name":"n")", kAnybody},
    {"console.link", "", kAnybody},
    {"console.view", R"("key":"k")", kAnybody},
    {"topics", "", kAnybody},
    {"config.show", "", kAnybody},
    {"rights", R"("uid":1000)", kAnybody},
    {"doctor", "", kAnybody},
    {"tags", "", kAnybody},
    {"tags.set", R"("tags":["a=b"])", kAdministrators},
    {"tags.remove", R"("tags":["a"])", kAdministrators},
    {"member.ping", R"("member":"alpha")", kAnybody},
    {"group.leave", R"("group":"g")", kAdministrators},
    {"member.forget", R"("member":"alpha")", kAdministrators},
    {"connect", R"("address":"h")", kAdministrators},
    {"disconnect", R"("member":"alpha")", kAdministrators},
    {"reload", "", kAdministrators},
    {"drain", R"("on":false)", kAdministrators},
    {"leave", "", kAdministrators},
    {"network.show", "", kAnybody},
    {"network.rules", "", kAnybody},
    {"network.pin", "", kAdministratorsAndFiles},
    {"network.trust", "", kKeepers},
    {"network.replace", R"("token":"t")", kKeepers},
    {"network.plan", R"("topic":"t","roles":["ops"])", kKeepers},
    {"network.create", R"("name":"n")", kKeepers},
    {"network.open", R"("name":"n")", kKeepers},
    {"network.join", R"("token":"t")", kKeepers},
    {"network.token", "", kKeepers},
    {"network.leave", "", kKeepers},
    {"network.rotate", R"("step":"add")", kKeepers},
    {"network.secret", R"("step":"offer")", kKeepers},
    {"network.ban", R"("member":"alpha")", kKeepers},
    {"network.accept", R"("member":"alpha")", kKeepers},
    {"network.role", R"("member":"alpha","name":"ops")", kKeepers},
    {"network.allow", R"("topic":"t","roles":[])", kKeepers},
    {"network.apply", "", kKeepers},
    {"network.invite", "", kKeepers},
    {"network.keeper", "", kAnybody},
    {"network.keeper", R"("step":"export")", kKeepers},
    {"network.keeper", R"("step":"create")", kKeepers},
    {"network.keeper", R"("step":"import","keeper":"k")", kKeepers},
};

// A host that keeps an order of its own, with the payload "id".
struct RightsFixture : AccountsFixture {
    RightsFixture() {
        order.publisher = target.node_status.id;
        order.topic = "hearsay/run";
        order.payload = bytes_of("id");
        target.node_kept = {{&order, false, false, true}};
    }
    bool sees_order(const std::string& user) {
        const Json reply = as(user).ask(R"({"op":"kept","payloads":true})");
        return !reply["kept"][0]["payload_base64"].is_null();
    }
    gossip::KeptMessage order;
};

TEST_CASE("every operation has a row of who may use it", "[rights]") {
    for (const ApiOperation& op : api_operations()) {
        CAPTURE(op.name);
        CHECK(std::ranges::count(kRightsRows, op.name, &RightsRow::op) > 0);
    }
}

TEST_CASE("only the worker of a queue may subscribe without topics", "[rights]") {
    RightsFixture f;
    CHECK(f.as("root").refusal(R"({"op":"subscribe"})") == "bad_request");
    CHECK(f.as("root").refusal(R"({"op":"subscribe","group":"g"})") == "bad_request");
    CHECK(f.as("root").refusal(R"({"op":"subscribe","queue":"q"})") != "bad_request");
}

TEST_CASE("the list of runs shows commands and reasons only to who may run", "[rights]") {
    RightsFixture f;
    f.api().runners = {"ann"};
    REQUIRE(f.as("ann").ask(R"({"op":"run.record","run":"abcdef","command":["id"],"hosts":[")" +
                            crypto::to_text(f.target.node_status.id) +
                            R"("],"state":"failed","why":"no id"})")["ok"] == true);
    for (const std::string user : {"ann", "bob", kWebUser}) {
        const Json run = f.as(user).ask(R"({"op":"runs","run":"abcdef"})")["runs"][0];
        CHECK(run["states"]["failed"] == 1);
        CHECK(run["command"].is_null() == (user != "ann"));
        CHECK(run["hosts"][0]["why"].is_null() == (user != "ann"));
    }
}

TEST_CASE("each account may do what the table says, in each configuration", "[rights]") {
    const std::pair<const char*, char> users[] = {{"root", 0},  {"_hearsay", 0}, {"ann", 'a'},
                                                  {"bob", 'b'}, {kWebUser, 'w'}, {kFilesUser, 'f'}};
    const auto all = configurations();
    for (std::size_t column = 0; column < all.size(); ++column) {
        RightsFixture f;
        f.api() = all[column];
        for (const RightsRow& row : kRightsRows)
            for (const auto& [user, letter] : users) {
                std::string line = R"({"op":")";
                line.append(row.op).append(row.arguments.empty() ? "\"" : "\",");
                line.append(row.arguments).append("}");
                CAPTURE(column, line, user);
                const std::size_t effects = f.target.calls.size() + f.target.published.size();
                const std::string code = f.as(user).refusal(line);
                const bool is_allowed =
                    letter == 0 || row.allowed[column].find(letter) != line.npos;
                // No row passes by a typo. Those that name a message need a subscription first.
                if (row.arguments != R"("message":"m")") CHECK(code != "bad_request");
                CHECK((code != "forbidden") == is_allowed);
                if (!is_allowed)
                    CHECK(f.target.calls.size() + f.target.published.size() == effects);
                f.clients.clear();
                f.hub.access().audit().end_interval();
            }
    }
}

// The one list of an [[api.account]] that makes a row possible; null: none does. A group needs
// `read` too, which the test adds.
LocalRights::Patterns list_that_allows(const RightsRow& row) {
    using Table = config::Api::Account;
    const auto has = [&](std::string_view text) { return row.arguments.find(text) != text.npos; };
    if (has("hearsay/") || row.op == "withdraw") return nullptr;
    if (row.op == "import.page" || row.op == "queue.release") return nullptr;
    if (row.op == "subscribe") return has("group") ? &Table::work : &Table::read;
    if (row.op == "group.leave" || has(R"("queue")")) return &Table::manage;
    if (row.op == "unset") return &Table::set;
    const auto* const list = std::ranges::find(
        config::kAllowLists, row.op.substr(0, row.op.find('.')), &config::AllowList::name);
    return list == config::kAllowLists.end() ? nullptr : list->patterns;
}

TEST_CASE("each allow list opens its own operations and no other", "[rights]") {
    std::vector<LocalRights::Patterns> lists{nullptr};
    for (const config::AllowList& list : config::kAllowLists) lists.push_back(list.patterns);
    for (const std::string user : {"ann", "@hearsay", "*"})
        for (std::size_t column = 0; column < lists.size(); ++column) {
            const LocalRights::Patterns list = lists[column];
            RightsFixture f;
            config::Api::Account& table = f.api().accounts.emplace_back();
            table.users = {user};
            if (list != nullptr) table.*list = {"*"};
            const bool works = list == &config::Api::Account::work;
            if (works) table.read = {"*"};
            for (const RightsRow& row : kRightsRows) {
                const std::string line = R"({"op":")" + std::string(row.op) +
                                         (row.arguments.empty() ? "\"" : "\",") +
                                         std::string(row.arguments) + "}";
                CAPTURE(user, column, line);
                const auto needed = list_that_allows(row);
                const bool is_allowed = row.allowed == kAnybody ||
                                        (list != nullptr && needed == list) ||
                                        (works && needed == &config::Api::Account::read);
                const std::size_t effects = f.target.calls.size() + f.target.published.size();
                CHECK((f.as("ann").refusal(line) != "forbidden") == is_allowed);
                if (!is_allowed)
                    CHECK(f.target.calls.size() + f.target.published.size() == effects);
                f.clients.clear();
                f.hub.access().audit().end_interval();
            }
        }
}

TEST_CASE("an allow list of one account changes nothing for the others", "[rights]") {
    AccountsFixture f;
    const AccountNames names = AccountsFixture::environment(f).names;
    for (config::Api api : configurations()) {
        const LocalRights before(api, 900, names);
        api.accounts = {{.users = {"ann"}, .publish = {"*"}, .read = {"db/*"}}};
        const LocalRights after(api, 900, names);
        for (const uid_t uid : {0U, 900U, 950U, 951U, 1001U})
            for (int right = 0; right <= static_cast<int>(ApiRight::report); ++right)
                for (const char* topic : {"t", "db/x", "hearsay/run", "hearsay/files", "services"})
                    CHECK(before.denial({uid, 50, {}}, static_cast<ApiRight>(right), topic) ==
                          after.denial({uid, 50, {}}, static_cast<ApiRight>(right), topic));
    }
}

TEST_CASE("an allow list gives no more than the tables of topics and api.runners", "[rights]") {
    RightsFixture f;
    f.api().publishers = {"bob"};
    f.api().topics = {{"db/*", {"bob"}, {"bob"}}, {"logs/*", {"ann"}, {"ann"}}};
    f.api().accounts = {{.users = {"ann"}, .publish = {"a/*", "db/*", "hearsay/*"}},
                        {.users = {"*"}, .read = {"news/*"}},
                        {.users = {"ann"}, .answer = {"price"}}};
    const auto may = [&](ApiRight right, std::string_view topic) {
        return f.as("ann").conversation.caller().may(right, topic);
    };
    CHECK(may(ApiRight::publish, "a/1"));
    CHECK(may(ApiRight::publish, "hearsay/files"));
    CHECK(may(ApiRight::read, "news/1"));
    CHECK(may(ApiRight::read_sealed, "price"));
    CHECK_FALSE(may(ApiRight::read_sealed, "news/1"));
    for (const char* topic : {"db/1", "logs/1", "hearsay/run", "price"})
        CHECK_FALSE(may(ApiRight::publish, topic));
    CHECK_FALSE(may(ApiRight::read_sealed, "logs/1"));
    f.api().runners = {"ann"};
    CHECK(may(ApiRight::publish, "hearsay/run"));
}

TEST_CASE("a wildcard gets only what its account may read, live, replayed and kept", "[rights]") {
    RightsFixture f;
    f.api().topics = {{"db/*", {"bob"}, {}}};
    f.api().runners = {"bob"};
    RealStore store(f.target);
    for (const char* topic : {"db/password", "hearsay/run", "news"}) store.add(topic, "stored");
    auto& live = f.as("ann");
    const Json reply = live.ask(R"({"op":"subscribe","topics":["*"]})");
    CHECK_THAT(reply["warnings"][0].get<std::string>(), Catch::StartsWith("db/* is left out"));
    for (const char* topic : {"db/password", "hearsay/run", "news"}) store.add(topic, "new");
    f.hub.messaging().end_turn();
    const auto arrived = live.take();
    REQUIRE(arrived.size() == 1);
    CHECK(arrived[0]["topic"] == "news");

    auto& late = f.as("ann");
    late.conversation.receive(bytes_of(R"({"op":"subscribe","topics":["*"],"since":60})"
                                       "\n"));
    const auto replayed = late.take();
    REQUIRE(replayed.size() == 3);
    CHECK(replayed[1]["payload"] == "stored");

    CHECK(f.sees_order("bob"));
    CHECK_FALSE(f.sees_order("ann"));
    f.api().runners.clear();
    CHECK_FALSE(f.sees_order("bob"));
    CHECK_FALSE(f.sees_order(kWebUser));
    CHECK_FALSE(f.sees_order(kFilesUser));

    f.api().topics[0].read = {"ann"};  // a reload counts for open connections
    store.add("db/password", "");
    f.hub.messaging().end_turn();
    CHECK(live.take().size() == 1);
}

TEST_CASE("values are listed and watched only by who may read them", "[rights]") {
    AccountsFixture f;
    f.api().topics = {{"db/*", {"bob"}, {}}};
    auto& watcher = f.as("ann");
    watcher.ask(R"({"op":"get","watch":true})");
    for (const std::string key : {"db/password", "service/web", "service-password"})
        f.as("root").ask(R"({"op":"set","value":"v","key":")" + key + "\"}");
    f.hub.values().note_change();
    f.hub.serve_letters();
    CHECK(watcher.take().size() == 2);
    CHECK(f.as("bob").ask(R"({"op":"get"})")["values"].size() == 3);
    const Json shown = f.as(kWebUser).ask(R"({"op":"get","keys":["service*"]})")["values"];
    REQUIRE(shown.size() == 1);
    CHECK(shown[0]["key"] == "service/web");
}

TEST_CASE("a reload ends the connections that wait for what it denies", "[rights]") {
    AccountsFixture f;
    f.as("root").ask(R"({"op":"set","key":"db/password","value":"v"})");
    const std::pair<std::string, bool> rows[] = {
        {R"({"op":"subscribe","topics":["news","db/*"]})", true},
        {R"({"op":"answer","topics":["db/size"]})", true},
        {R"({"op":"get","keys":["db/other"],"watch":true})", true},
        {R"({"op":"get","watch":true})", true},  // or it would hear that the value is unset
        {R"({"op":"subscribe","topics":["*"]})", false},
        {R"({"op":"get","keys":["news"],"watch":true})", false}};
    const auto& [request, ends] = rows[GENERATE(0, 1, 2, 3, 4, 5)];
    CAPTURE(request);
    auto& ann = f.as("ann");
    auto& bob = f.as("bob");
    ann.ask(request);
    bob.ask(request);
    f.api().topics = {{"db/*", {"bob"}, {}}};
    f.hub.handle_reload();
    CHECK(ann.conversation.is_finished() == ends);
    CHECK(f.audit.size() == (ends ? 1 : 0));
    CHECK_FALSE(bob.conversation.is_finished());
}

TEST_CASE("a reload stops a publish whose payload has yet to come", "[rights]") {
    AccountsFixture f;
    auto& ann = f.as("ann");
    ann.ask(R"({"op":"publish","topic":"t","size":2})");
    f.api().publishers = {"bob"};
    f.hub.handle_reload();
    CHECK(ann.refusal("x") == "forbidden");
    CHECK(f.target.published.empty());
}

TEST_CASE("no other program takes the questions of hearsay's own services", "[rights]") {
    const auto [topic, user] =
        GENERATE(std::pair<std::string, std::string>("hearsay/run", "root"),
                 std::pair<std::string, std::string>("hearsay/files", kFilesUser));
    AccountsFixture f;
    auto& wildcard = f.as("root");
    CHECK_FALSE(wildcard.ask(R"({"op":"answer","topics":["*"]})").contains("warnings"));
    CHECK(f.as("ann").ask(R"({"op":"answer","topics":["hearsay/*"]})")["warnings"].size() == 2);
    f.arrive(topic, "", AccountsFixture::question());
    CHECK(f.target.published.at(0).letter->outcome == gossip::Letter::Outcome::nobody);

    const std::string answer = R"({"op":"answer","topics":[")" + topic + "\"]}";
    auto& rival = f.as("ann");
    auto& service = f.as(user);
    rival.ask(answer);
    service.ask(answer);
    for (int i = 0; i < 4; ++i) f.arrive(topic, "", AccountsFixture::question());
    CHECK(service.take().size() == 4);
    CHECK(rival.take().empty());
    CHECK(wildcard.take().empty());
}

TEST_CASE("a key that a service maintains is not set behind its back", "[rights]") {
    AccountsFixture f;
    auto& person = f.as("root");
    const std::string by_hand = R"({"op":"set","key":"services","value":"x"})";
    CHECK(person.refusal(by_hand) == "reserved");

    const std::string hold = R"({"op":"set","key":"services","value":"{}","while_connected":true})";
    CHECK(f.as("ann").refusal(hold).empty());
    auto& checker = f.as("root");
    CHECK(checker.refusal(hold).empty());
    const std::string offer = R"({"op":"set","key":"service/web","value":"{\"run\":\"r\"}"})";
    CHECK(checker.refusal(offer).empty());
    CHECK(checker.refusal(offer).empty());
    CHECK(person.refusal(by_hand) == "reserved");
    CHECK(person.refusal(R"({"op":"unset","key":"services"})") == "reserved");
    CHECK(person.refusal(R"({"op":"set","key":"service/web","value":"{}"})") == "reserved");
    CHECK(person.refusal(R"({"op":"set","key":"service/db","value":"{}"})").empty());
    CHECK(f.as("ann").refusal(hold) == "reserved");
    CHECK(f.target.own_values["services"].text == "{}");
}

TEST_CASE("suspended grants stay so until a keeper trusts or chooses a network", "[rights]") {
    AccountsFixture f;
    const std::string create = R"({"op":"network.create","name":"mine"})";
    f.as("root").ask(create);
    f.target.node_trust = {GENERATE(false, true), "ann"};
    CHECK(f.as("ann").refusal(create) == "forbidden");
    f.as("root").ask(R"({"op":"network.pin"})");
    f.as("root").ask(R"({"op":"network.join","token":"the same"})");
    CHECK_THAT(f.audit.back(), Catch::EndsWith("grants=suspended result=ok"));
    CHECK_THAT(f.as("bob").ask(R"({"op":"network.rules"})")["untrusted"].get<std::string>(),
               Catch::Contains("ann") && Catch::Contains("network trust"));

    SECTION("root trusts it") { f.as("root").ask(R"({"op":"network.trust"})"); }
    SECTION("a listed keeper chooses a network") {
        f.api().keepers = {"bob"};
        f.as("bob").ask(create);
    }
    CHECK_FALSE(f.as("bob").ask(R"({"op":"network.rules"})").contains("untrusted"));
}

TEST_CASE("the user of hearsay-handlers gives no orders and is no administrator", "[rights]") {
    AccountsFixture f;
    f.unit_of_bob = "hearsay-handlers";
    for (const char* const request :
         {R"({"op":"ask","topic":"hearsay/run","size":0})", R"({"op":"reload"})",
          R"({"op":"publish","topic":"hearsay/ran/1/stop","size":0})"})
        CHECK(f.as("bob").refusal(request) == "forbidden");
    CHECK(f.as("bob").refusal(R"({"op":"network.pin"})").empty());
}

TEST_CASE("a service that root runs under another user keeps its reserved names", "[rights]") {
    const auto [unit, request] = GENERATE(table<std::string, std::string>(
        {{"hearsay-handlers", R"({"op":"answer","topics":["hearsay/run"]})"},
         {"hearsay-handlers", R"({"op":"publish","topic":"hearsay/ran/1","size":0})"},
         {"hearsay-handlers", R"({"op":"subscribe","topics":["hearsay/run"]})"},
         {"hearsay-handlers", R"({"op":"health.report","name":"handlers"})"},
         {"hearsay-services", R"({"op":"health.report","name":"services"})"},
         {"hearsay-files", R"({"op":"health.report","name":"files"})"},
         {"hearsay-files", R"({"op":"answer","topics":["hearsay/files"]})"},
         {"hearsay-files", R"({"op":"publish","topic":"hearsay/files/whole","size":0})"},
         {"hearsay-files", R"({"op":"set","key":"hearsay/files","value":"v"})"}}));
    AccountsFixture f;
    f.unit_of_bob = unit == "hearsay-files" ? "hearsay-handlers" : "hearsay-files";
    CHECK(f.as("bob").refusal(request) == "forbidden");
    f.unit_of_bob = unit;
    CHECK(f.as("bob").refusal(request).empty());
    CHECK(f.as("ann").refusal(request) == "forbidden");
}

TEST_CASE("an account that a table names for hearsay/files can run hearsay-files", "[rights]") {
    const std::string match = GENERATE("hearsay/files", "hearsay/files*", "hearsay/*", "*");
    const std::string writer = GENERATE("bob", "@hearsay");
    CAPTURE(match, writer);
    for (const char* const request : {R"({"op":"answer","topics":["hearsay/files"]})",
                                      R"({"op":"publish","topic":"hearsay/files/whole","size":0})",
                                      R"({"op":"set","key":"hearsay/files","value":"v"})"}) {
        CAPTURE(request);
        AccountsFixture f;
        f.api().topics = {{match, {writer}, {}}};
        CHECK(f.as("bob").refusal(request) == "forbidden");
        f.api().topics = {{match, {writer}, {writer}}};
        CHECK(f.as("bob").refusal(request).empty());
        CHECK(f.as("ann").refusal(request) == (writer == "bob" ? "forbidden" : ""));
        CHECK(f.as(kWebUser).refusal(request) == "forbidden");
        CHECK(f.as("bob").refusal(R"({"op":"answer","topics":["hearsay/run"]})") == "forbidden");
    }
}

TEST_CASE("who may not publish asks for links without a payload", "[rights]") {
    AccountsFixture f;
    f.api().publishers = {"bob"};
    CHECK(f.as("ann").refusal(R"({"op":"ask","topic":"hearsay/links","size":1})", "x") ==
          "forbidden");
    CHECK(f.target.published.empty());
}

TEST_CASE("the record of a run is its user's and root's to write", "[rights]") {
    AccountsFixture f;
    f.api().runners = {"ann", "bob"};
    const std::string record = R"({"op":"run.record","run":"abcdef","command":["id"]})";
    CHECK(f.as("ann").refusal(record).empty());
    CHECK(f.as("bob").refusal(record) == "not_yours");
    CHECK_THAT(f.audit.back(),
               Catch::StartsWith("user=bob") && Catch::Contains("op=run.record run=abcdef"));
    CHECK(f.as("ann").refusal(record).empty());
    CHECK(f.as("root").refusal(record).empty());
}

TEST_CASE("privileged requests are logged with user, subject and result", "[audit]") {
    AccountsFixture f;
    f.api().keepers = {"ann"};
    const std::string key = crypto::to_text(f.add_member("db1"));
    auto& ann = f.as("ann");
    ann.ask(R"({"op":"status"})");
    ann.ask(R"({"op":"publish","topic":"t","size":0})");
    ann.ask(R"({"op":"network.role","member":"db1","name":"ops","on":false})");
    ann.ask(R"({"op":"network.keeper","step":"export"})");
    ann.ask(R"({"op":"network.ban","member":"x result=ok\nuser=root"})");
    ann.ask(R"({"op":"network.join","token":"abc"})");
    ann.ask(R"({"op":"network.keeper","step":"import","keeper":"abc"})");
    ann.ask(R"({"op":"network.create","name":" HEARSAY1-abc"})");
    const std::string who = "user=ann uid=1000 pid=4711 op=network.";
    CHECK(f.audit ==
          std::vector<std::string>{
              who + "role member=db1 name=ops on=false host=db1 key=" + key + " result=ok",
              who + "keeper step=export result=ok",
              who + R"(ban member="x result=ok\nuser=root" result=no_such_member)",
              who + "join result=ok", who + "keeper step=import result=ok",
              who + "create name=(secret) result=ok"});
}

TEST_CASE("a run is logged once for each host, and without its arguments", "[audit]") {
    using namespace std::string_literals;
    AccountsFixture f;
    f.api().runners = {"ann"};
    const std::string db1 = crypto::to_text(f.add_member("db1"));
    const std::string db2 = crypto::to_text(f.add_member("db2"));
    auto& ann = f.as("ann");
    const auto send = [&](const std::string& op, const std::string& topic, const Json& to,
                          const std::string& payload) {
        ann.ask(Json{{"op", op}, {"topic", topic}, {"to", to}, {"size", payload.size()}}.dump(),
                payload);
    };
    // The step does not matter: a target might read that line in another way.
    const std::string order = "{\"step\":\"look\",\"run\":\"abcdef\"}\npasswd\0secret\0"s;
    send("ask", "hearsay/run", {"db1"}, "{\"step\":\"look\",\"run\":\"abcdef\"}\n");
    send("ask", "hearsay/run", {"db1"}, order);
    send("ask", "hearsay/run", {"db1"}, order);
    send("ask", "hearsay/run", {"db1", "db2"}, order);
    send("ask", "hearsay/run", {"db1"}, "{\"step\":\"stop\",\"run\":\"abcdef\"}\n");
    send("publish", "hearsay/files", nullptr, R"({"a":{"name":"b"},"name":"lab.img"})");
    send("publish", "hearsay/files", {"db1"}, R"({"name":"lab.img","remove":true})");
    const std::string who = "user=ann uid=1000 pid=4711 op=";
    CHECK(f.audit ==
          std::vector<std::string>{who + "run run=abcdef program=passwd to=" + db1 + " result=ok",
                                   who + "run run=abcdef program=passwd to=" + db2 + " result=ok",
                                   who + "run.stop run=abcdef to=" + db1 + " result=ok",
                                   who + "share file=lab.img to=* result=ok",
                                   who + "share.remove file=lab.img to=" + db1 + " result=ok"});
    CHECK(f.target.published.at(1).letter->user == "ann");
}

TEST_CASE("no account fills the log by asking to withdraw", "[audit]") {
    RightsFixture f;
    f.api().runners = {"ann"};
    auto& web = f.as(kWebUser);
    for (const std::string message : {"000000", "ffffff"})
        for (int i = 0; i < 7; ++i) web.ask(R"({"op":"withdraw","message":")" + message + "\"}");
    CHECK(f.audit.size() == AuditTrail::kRefusalsMax);
    CHECK(f.as("ann").refusal(R"({"op":"withdraw","message":"000000"})").empty());
    CHECK_THAT(f.audit.back(), Catch::StartsWith("user=ann uid=1000 pid=4711 op=withdraw") &&
                                   Catch::Contains("topic=hearsay/run"));
}

TEST_CASE("refusals are logged up to a limit for each operation, then counted", "[audit]") {
    AccountsFixture f;
    auto& files = f.as(kFilesUser);
    for (int i = 0; i < 12; ++i) files.ask(R"({"op":"reload"})");
    files.ask(R"({"op":"network.token"})");
    REQUIRE(f.audit.size() == AuditTrail::kRefusalsMax + 1);
    CHECK(f.audit.back() ==
          "user=_hearsay-files uid=951 pid=4711 op=network.token result=forbidden");
    f.hub.access().audit().end_interval();
    CHECK(f.audit.back() == "user=_hearsay-files uid=951 op=reload result=forbidden left_out=7");
}

}  // namespace
}  // namespace hearsay::host
