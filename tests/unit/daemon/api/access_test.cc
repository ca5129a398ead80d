#include "daemon/api/access/rights.h"

#include <thread>

#include "daemon/api/access/caller.h"
#include "tests/catch.h"

namespace hearsay::host {
namespace {

constexpr uid_t kDaemon = 900;

const AccountNames kNames{[](const std::string& name) -> std::optional<uid_t> {
                              if (name == "ann") return 1000;
                              if (name == "bob") return 1001;
                              if (name == kWebUser) return 950;
                              return std::nullopt;
                          },
                          [](const std::string& name) -> std::optional<gid_t> {
                              if (name == "deployers") return 50;
                              return std::nullopt;
                          }};

LocalRights with_publishers(std::vector<std::string> entries, const AccountNames& names = kNames) {
    config::Api api;
    api.publishers = std::move(entries);
    return {api, kDaemon, names};
}

bool may_publish(const LocalRights& rights, const Peer& peer) {
    return !rights.denial(peer, ApiRight::publish, "t");
}

}  // namespace

TEST_CASE("who may is decided by user, group and supplementary groups") {
    struct Row {
        std::vector<std::string> entries;
        Peer peer;
        bool is_allowed;
    };
    const std::vector<Row> rows{
        {{}, {1234, 1234, {}}, true},  // empty: everybody who could connect
        {{"ann"}, {1000, 1000, {}}, true},
        {{"ann"}, {1001, 1000, {}}, false},
        {{"ann", "bob"}, {1001, 1, {}}, true},
        {{"@deployers"}, {1234, 50, {}}, true},
        {{"@deployers"}, {1234, 1, {7, 50}}, true},
        {{"@deployers"}, {1234, 1, {7, 51}}, false},
        {{"@deployers"}, {50, 1, {}}, false},    // a user with the group's number
        {{"ann"}, {1234, 1000, {1000}}, false},  // a group with the user's number
        {{"ann"}, {0, 0, {}}, true},             // root
        {{"ann"}, {kDaemon, 900, {}}, true},     // the daemon's own user
        {{"nobody-here"}, {1234, 1234, {}}, false},
        {{}, {950, 50, {}}, false},              // hearsay-web only reads,
        {{"@deployers"}, {950, 50, {}}, false},  // whatever its group may do,
        {{kWebUser}, {950, 50, {}}, true},       // unless it is named
    };
    for (const Row& row : rows) {
        const LocalRights list = with_publishers(row.entries);
        CAPTURE(row.entries, row.peer.uid, row.peer.gid, row.peer.groups);
        CHECK(may_publish(list, row.peer) == row.is_allowed);
    }
}

TEST_CASE("a list of unknown names lets nobody in, and says which they are") {
    const LocalRights list = with_publishers({"ann", "nobody-here", "@no-group"});
    CHECK(list.problems() ==
          std::vector<std::string>{"api.publishers: there is no user nobody-here on this host",
                                   "api.publishers: there is no group no-group on this host"});
}

TEST_CASE("who a directory server knows counts from its answer on, and nobody waits for it") {
    std::promise<std::optional<id_t>> answer;
    const AccountNames names{
        [&](const std::string& name) {
            return name == "zoe" ? Account([&] { return answer.get_future().get(); })
                                 : Account(std::nullopt);
        },
        kNames.group};
    const LocalRights list = with_publishers({"zoe", "@deployers"}, names);
    const Peer zoe{1002, 1, {}};
    CHECK_FALSE(may_publish(list, zoe));
    CHECK(may_publish(list, {1234, 50, {}}));
    CHECK(list.problems() ==
          std::vector<std::string>{
              "api.publishers: the name service has not yet resolved the user zoe"});
    answer.set_value(1002);
    while (!list.problems().empty()) std::this_thread::yield();
    CHECK(may_publish(list, zoe));
}

TEST_CASE("a slow directory server takes no right away at a reload") {
    config::Api api;
    api.publishers = {"ann"};
    const LocalRights former(api, kDaemon, kNames);
    std::promise<std::optional<id_t>> answer;
    const AccountNames slow{[&](const std::string& name) {
                                return name == "ann"
                                           ? Account([&] { return answer.get_future().get(); })
                                           : Account(std::nullopt);
                            },
                            kNames.group};
    const LocalRights renewed(api, kDaemon, slow, &former);
    const Peer ann{1000, 1, {}};
    CHECK(may_publish(renewed, ann));
    answer.set_value(std::nullopt);
    while (renewed.problems().empty()) std::this_thread::yield();
    CHECK_FALSE(may_publish(renewed, ann));
}

TEST_CASE("an account that is created after its allow list is restricted without a reload") {
    const std::string word = GENERATE("shop", "@shop");
    std::optional<id_t> id;
    const auto find = [&](const std::string& name) { return name == "shop" ? id : std::nullopt; };
    config::Api api;
    api.accounts = {{.users = {word}}};
    LocalAccess access(api, kDaemon, {find, find}, {nullptr, nullptr});
    const Caller other(access, {1000, 1, {}});
    CHECK(other.is_restricted());  // the name could be meant for it
    id = 2000;
    CHECK(Caller(access, {2000, 2000, {}}).is_restricted());
    CHECK_FALSE(other.is_restricted());
}

TEST_CASE("nobody is free while the name of a restricted account is being looked up") {
    std::promise<std::optional<id_t>> answer;
    AccountNames names = kNames;
    names.user = [found = answer.get_future().share()](const std::string& name) {
        return name == "shop" ? Account([found] { return found.get(); }) : Account(std::nullopt);
    };
    config::Api api;
    api.accounts = {{.users = {"shop"}}};
    const LocalRights rights(api, kDaemon, names);
    CHECK_FALSE(may_publish(rights, {2000, 1, {}}));
    answer.set_value(2000);
    while (!rights.problems().empty()) std::this_thread::yield();
    CHECK_FALSE(may_publish(rights, {2000, 1, {}}));
    CHECK(may_publish(rights, {1000, 1, {}}));
}

TEST_CASE("a pattern is told of each denied table that it overlaps") {
    config::Api api;
    api.topics = {{"db/*", {"bob"}, {}}, {"caf?/key", {"bob"}, {}}};
    const LocalRights rights(api, kDaemon, kNames);
    const auto hidden = [&](std::string_view pattern) {
        return rights.hidden_within({1000, 1, {}}, ApiRight::read, pattern).size();
    };
    for (const char* both : {"*", "*/key", "*y"}) CHECK(hidden(both) == 2);
    for (const char* one : {"*/password", "d?/x", "café/*", "*é/key?*é"}) CHECK(hidden(one) == 1);
    for (const char* none : {"news/*", "db", "??", "cafés/*"}) CHECK(hidden(none) == 0);
}

TEST_CASE("a table in another system's syntax denies what it may mean, and grants nothing") {
    config::Api api;
    api.topics = {{GENERATE("db/#", "db/>", "db/+", "other,db/x", " db/x "), {"bob"}, {"bob"}}};
    const LocalRights rights(api, kDaemon, kNames);
    const Peer ann{1000, 1, {}};
    const Peer bob{1001, 1, {}};
    for (const ApiRight right : {ApiRight::read, ApiRight::publish, ApiRight::get, ApiRight::set}) {
        CHECK(rights.denial(ann, right, "db/x"));
        CHECK_FALSE(rights.denial(ann, right, "news"));
        CHECK_FALSE(rights.denial(bob, right, "db/x"));
    }
    CHECK(rights.denial(bob, ApiRight::read_sealed, "db/x"));
}

TEST_CASE("the web account is told only of tables that hide something from it") {
    config::Api api;
    api.topics = {{"*", {}, {"bob"}}, {"service/vault", {"bob"}, {}}};
    const LocalRights rights(api, kDaemon, kNames);
    CHECK(rights.hidden_within({950, 1, {}}, ApiRight::get, "service*") ==
          std::vector<std::string>{"service/vault"});
}

TEST_CASE("the system knows root by name") {
    const auto id_of = [](const Account& account) {
        account.wait_until(std::chrono::steady_clock::now() + std::chrono::seconds(30));
        return account.id();
    };
    const AccountNames names = AccountNames::of_system();
    CHECK(id_of(names.user("root")) == 0U);
    CHECK(id_of(names.group("root")) == 0U);
    CHECK_FALSE(id_of(names.user("no such user, surely")));
    CHECK_FALSE(id_of(names.group("no such group, surely")));
}

}  // namespace hearsay::host
