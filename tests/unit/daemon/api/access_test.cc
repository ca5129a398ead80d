#include "daemon/api/access/access.h"

#include <thread>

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
        const AccessList list(row.entries, kDaemon, kNames);
        CAPTURE(row.entries, row.peer.uid, row.peer.gid, row.peer.groups);
        CHECK(list.allows(row.peer) == row.is_allowed);
    }
}

TEST_CASE("a list of unknown names lets nobody in, and says which they are") {
    const AccessList list({"ann", "nobody-here", "@no-group"}, kDaemon, kNames);
    CHECK(list.problems() == std::vector<std::string>{"there is no user nobody-here on this host",
                                                      "there is no group no-group on this host"});
}

TEST_CASE("who a directory server knows counts from its answer on, and nobody waits for it") {
    std::promise<std::optional<id_t>> answer;
    const AccountNames names{
        [&](const std::string& name) {
            return name == "zoe" ? Account([&] { return answer.get_future().get(); })
                                 : Account(std::nullopt);
        },
        kNames.group};
    const AccessList list({"zoe", "@deployers"}, kDaemon, names);
    const Peer zoe{1002, 1, {}};
    CHECK_FALSE(list.allows(zoe));
    CHECK(list.allows({1234, 50, {}}));
    CHECK(list.problems() ==
          std::vector<std::string>{"the user directory has not said yet who the user zoe is"});
    answer.set_value(1002);
    while (!list.problems().empty()) std::this_thread::yield();
    CHECK(list.allows(zoe));
}

TEST_CASE("publishers and administrators are separate lists") {
    config::Api api;
    api.publishers = {"ann"};
    api.administrators = {"bob"};
    const ApiAccess access(api, kDaemon, kNames);
    CHECK(access.publishers.allows({1000, 1, {}}));
    CHECK_FALSE(access.administrators.allows({1000, 1, {}}));
    CHECK(access.administrators.allows({1001, 1, {}}));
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
