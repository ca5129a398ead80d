#include "crypto/keeping.h"

#include <random>

#include "base/byte_io.h"
#include "daemon/gossip/statements/access/decisions.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"

// Whole engines in a network that somebody keeps.
namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;
using ground::Lan;
using ground::node_of;

const sim::CheapSigner kKeeper(ground::kCryptoSecret, 999);
const sim::CheapSigner kInvitation(ground::kCryptoSecret, 997);

struct KeptLan : Lan {
    bool has_old_id = false;  // the id of the network proves no keeper

    // Node 1 keeps the network.
    Engine& add_kept(unsigned number, KeepingSetup keeping = {}, bool is_keeper = false) {
        return add(number, [&](EngineSetup& setup) {
            if (!has_old_id) setup.network.id = crypto::kept_network_id(kKeeper.id());
            setup.keeping = std::move(keeping);
            if (is_keeper || number == 1) setup.keeping.keeper = &kKeeper;
        });
    }
    void make_kept(unsigned count) {
        for (unsigned i = 1; i <= count; ++i) add_kept(i);
        REQUIRE(run_until([&] { return is_complete(); }));
    }
    void lose(unsigned percent, unsigned seed) {
        loses = [percent, random = std::mt19937(seed)](unsigned, unsigned, ByteView) mutable {
            return random() % 100 < percent;
        };
    }
    void add_invited(unsigned number) {
        KeepingSetup keeping;
        keeping.followed = kKeeper.id();
        keeping.pass = pass_of(number);
        add_kept(number, std::move(keeping));
    }
    // Whether it becomes true of each of these in time; looked at seldom, as snapshots are dear.
    bool all_come_to(unsigned first, unsigned last, Duration limit,
                     const std::function<bool(unsigned)>& is_so) {
        for (const Duration end = elapsed() + limit; first <= last && elapsed() < end;) {
            run_for(50ms);
            while (first <= last && is_so(first)) ++first;
        }
        return first > last;
    }
    bool is_let_in(unsigned number) {
        return host_at(number, number)->by != DecidedBy::nobody &&
               standing(1, number) == Standing::in;
    }
    // As the daemon does.
    void store_secrets(unsigned last) {
        for (unsigned i = 1; i <= last; ++i)
            if (const auto network = engine(i).take_network()) engine(i).set_network(*network);
    }
    Bytes pass_of(unsigned number) {
        return make_pass(kInvitation, crypto::kept_network_id(kKeeper.id()), node_of(number),
                         "invited", now().wall.ms);
    }
    void decide(const Order& order, unsigned at = 1) {
        REQUIRE_FALSE(engine(at).decide(order, now()));
    }
    std::optional<KeepingSnapshot::Host> host_at(unsigned at, unsigned of) {
        for (const auto& host : engine(at).keeping().hosts)
            if (host.id == node_of(of)) return host;
        return std::nullopt;
    }
    Standing standing(unsigned at, unsigned of) {
        const auto host = host_at(at, of);
        return host ? host->standing : Standing::waiting;
    }
    bool agree(const std::vector<unsigned>& numbers) {
        for (const unsigned number : numbers)
            if (decisions_at(number) != decisions_at(numbers.front())) return false;
        return true;
    }
    // What it holds; a keeper saves besides whom it has seen.
    std::string decisions_at(unsigned number) {
        std::string all;
        const KeepingSnapshot keeping = engine(number).keeping();
        for (const auto& host : keeping.hosts)
            all += crypto::short_text(host.id) + std::to_string(static_cast<int>(host.standing)) +
                   std::to_string(static_cast<int>(host.by)) + std::to_string(host.roles.size());
        for (const auto& rule : keeping.rules) all += rule.pattern;
        for (const auto& open : keeping.invitations) all += crypto::short_text(open.id);
        return all;
    }
    bool hears(unsigned number, std::string_view payload) const {
        const auto heard = payloads(number);
        return std::count(heard.begin(), heard.end(), payload) == 1;
    }
    std::size_t events(unsigned number, EventKind kind) {
        const auto& events = put(number).events;
        return static_cast<std::size_t>(std::count_if(
            events.begin(), events.end(), [&](const Event& event) { return event.kind == kind; }));
    }
};

TEST_CASE("a ban is in force on every host within a second", "[keeping]") {
    KeptLan lan;
    lan.make_kept(5);
    CHECK(lan.engine(4).keeping().keeper == kKeeper.id());
    CHECK(lan.engine(4).keeping().is_proven);
    lan.decide(BanHost{node_of(5)});
    CHECK(lan.run_until([&] { return lan.engine(5).link_count() == 0; }, 1s));
    for (unsigned i = 1; i <= 5; ++i) CHECK(lan.standing(i, 5) == Standing::out);  // itself too
    for (unsigned i = 1; i <= 4; ++i) CHECK(lan.standing(i, i % 4 + 1) == Standing::in);
    CHECK(lan.events(3, EventKind::banned) == 1);
    for (const auto& member : lan.engine(3).snapshot(lan.now()).members)
        CHECK(member.id != node_of(5));

    lan.publish(1, "to those who belong");
    CHECK(lan.try_publish(5, "from outside").error() == refusals::kNotIn);
    const std::uint64_t links = lan.events(2, EventKind::link_up);
    lan.run_for(70s);  // it has tried again since
    CHECK(lan.events(2, EventKind::link_up) == links);
    CHECK(lan.hears(4, "to those who belong"));
    CHECK_FALSE(lan.hears(5, "to those who belong"));

    lan.decide(AcceptHost{node_of(5)});
    CHECK(lan.run_until([&] { return lan.engine(5).link_count() > 0; }, 10s));
    lan.publish(1, "welcome back");
    CHECK(lan.run_until([&] { return lan.hears(5, "welcome back"); }, 2s));
}

TEST_CASE("every host's event names the user and the subject of a decision", "[keeping]") {
    KeptLan lan;
    lan.make_kept(3);
    const auto told = [&](const Order& order) {
        lan.put(2).events.clear();
        REQUIRE_FALSE(lan.engine(1).decide(order, lan.now(), "ann"));
        lan.run_for(1s);
        std::string all;
        for (const Event& event : lan.put(2).events)
            if (event.user == "ann")
                all += std::string(name_of(event.kind)) + "|" + event.name + "|" + event.text;
        return all;
    };
    CHECK(lan.host_at(2, 3)->listed_name.empty());
    CHECK(told(AcceptHost{node_of(3)}) == "admitted|node3|");
    CHECK(lan.host_at(2, 3)->listed_name == "node3");
    CHECK(told(SetRole{node_of(3), "db"}) == "decided|node3|roles: db");
    CHECK(lan.put(2).find(EventKind::decided)->member == node_of(3));
    CHECK(told(LimitTopics{"db/*", {"db"}}) == "decided||topic db/*: db");
    CHECK(told(NoteKeyPutAway{}) == "decided|node1|keeper key exported");
    CHECK(told(BanHost{node_of(3)}) == "banned|node3|");
    CHECK(told(Invite{kInvitation.id(), {"web"}}) == "decided||invitation opened, roles: web");
    CHECK(told(ChangeSecret{ChangeSecret::Step::offer}) == "decided||new secret offered");
}

TEST_CASE("a host has compared only once it holds what it missed", "[keeping]") {
    KeptLan lan;
    lan.make_kept(2);
    lan.decide(SetRole{node_of(2), "ops"});
    lan.publish(1, "v1", {2h});
    lan.run_for(1s);
    const Bytes saved = lan.engine(2).save_decisions();
    const KeptRecords kept = lan.engine(2).kept_records();
    lan.remove(2);
    const bool is_revoked = GENERATE(true, false);
    if (is_revoked) lan.decide(SetRole{node_of(2), "ops", false});
    if (!is_revoked) lan.publish(1, "v2", {2h});
    lan.loses = [](unsigned, unsigned, ByteView) { return true; };
    lan.add(2, [&](EngineSetup& setup) {
        setup.network.id = crypto::kept_network_id(kKeeper.id());
        setup.keeping.saved = saved;
        setup.kept = kept;
        setup.epoch += 1;
    });
    lan.run_for(70s);
    CHECK_FALSE(lan.engine(2).keeping().has_compared);
    CHECK(lan.host_at(2, 2)->roles.size() == 1);

    lan.loses = {};
    lan.act(2, lan.engine(2).add_candidate(ground::place(1), LearntFrom::operator_, lan.now()));
    REQUIRE(lan.run_until([&] { return lan.engine(2).link_count() == 1; }, 40s));
    for (int ms = 0; ms < 3'000 && !lan.engine(2).keeping().has_compared; ++ms) lan.run_for(1ms);
    CHECK(lan.engine(2).keeping().has_compared);
    CHECK(lan.host_at(2, 2)->roles.empty() == is_revoked);
    CHECK(lan.engine(2).kept(lan.now()).size() == (is_revoked ? 1 : 2));
}

TEST_CASE("a host with a role is listed where it was never a member", "[keeping]") {
    KeptLan lan;
    lan.make_kept(2);
    lan.decide(SetRole{node_of(9), "ops"});
    lan.run_for(1s);
    REQUIRE(lan.host_at(2, 9));
    CHECK(lan.host_at(2, 9)->roles == std::vector<std::string>{"ops"});
    CHECK(lan.engine(2).keeping().hosts.size() == 3);
}

TEST_CASE("a host whose name is no UTF-8 can be banned", "[keeping]") {
    KeptLan lan;
    lan.make_kept(3);
    lan.engine(3).set_name("\xff");
    lan.run_for(1s);
    lan.decide(BanHost{node_of(3)});
    CHECK(lan.run_until([&] { return lan.standing(2, 3) == Standing::out; }, 2s));
}

TEST_CASE("who knows the secret of a closed network waits to be let in", "[keeping]") {
    KeptLan lan;
    lan.make_kept(4);
    lan.decide(BanHost{node_of(4)});
    lan.run_for(1s);
    lan.add_kept(6);  // with the secret that everybody had
    lan.run_for(3s);
    CHECK(lan.standing(2, 6) == Standing::waiting);
    CHECK(lan.engine(6).keeping().own == Standing::waiting);
    CHECK(lan.host_at(6, 3)->roles.empty());
    lan.publish(2, "not for it");
    CHECK(lan.try_publish(6, "may I?").error() == refusals::kNotIn);
    lan.run_for(3s);
    CHECK_FALSE(lan.hears(6, "not for it"));

    lan.decide(AcceptHost{node_of(6)});
    // Nothing that is allowed by now is lost.
    CHECK(lan.run_until([&] { return lan.hears(6, "not for it"); }, 5s));
    CHECK(lan.engine(6).keeping().own == Standing::in);
    lan.publish(6, "thank you");
    CHECK(lan.run_until([&] { return lan.hears(3, "thank you"); }, 1s));
}

TEST_CASE("a decision is told whatever its date, but not to a host that is new", "[keeping]") {
    KeptLan lan;
    lan.make_kept(3);
    lan.run_for(2s);
    Now dated = lan.now();
    dated.wall.ms -= 3'600'000;
    REQUIRE_FALSE(lan.engine(1).decide(SetRole{node_of(3), "ops", true}, dated));
    CHECK(lan.run_until([&] { return lan.put(2).count(EventKind::decided) == 1; }, 2s));
    lan.add_kept(4);
    lan.run_for(3s);
    CHECK(lan.host_at(4, 3)->roles.size() == 1);
    CHECK(lan.put(4).count(EventKind::decided) == 0);
}

TEST_CASE("a new host knows that it waits though the keeper is the only other one", "[keeping]") {
    KeptLan lan;
    lan.make_kept(2);
    lan.decide(BanHost{node_of(2)});
    lan.run_for(1s);
    lan.remove(2);
    lan.add_kept(6);
    CHECK(lan.run_until([&] { return lan.engine(6).keeping().own == Standing::waiting; }, 3s));
    CHECK(lan.try_publish(6, "may I?").error() == refusals::kNotIn);
}

TEST_CASE("a host that was off for some changes learns of them when it is back", "[keeping]") {
    KeptLan lan;
    lan.make_kept(5);
    lan.decide(BanHost{node_of(5)});
    lan.run_for(1s);
    const Bytes kept = lan.engine(3).save_decisions();
    lan.remove(3);
    lan.decide(AcceptHost{node_of(5)});
    lan.decide(BanHost{node_of(4)});
    lan.run_for(1s);
    for (const bool has_state : {true, false}) {
        lan.add_kept(3, {nullptr, {}, {}, has_state ? kept : Bytes{}});
        CHECK(lan.run_until([&] { return lan.standing(3, 4) == Standing::out; }, 5s));
        CHECK(lan.run_until([&] { return lan.standing(3, 5) == Standing::in; }, 1s));
        CHECK(lan.run_until([&] { return lan.agree({1, 3}); }, 1s));  // 4 may tell its ban first
        lan.remove(3);
    }
}

TEST_CASE("who missed that a host was let in learns it from that host", "[keeping]") {
    KeptLan lan;
    lan.make_kept(3);
    lan.decide(BanHost{node_of(3)});
    lan.run_for(1s);
    const Bytes of_two = lan.engine(2).save_decisions();
    lan.remove(2);
    lan.decide(AcceptHost{node_of(3)});
    REQUIRE(lan.run_until([&] { return lan.engine(3).keeping().own == Standing::in; }, 10s));
    lan.remove(1);  // only the two are left
    lan.add_kept(2, {nullptr, {}, {}, of_two}, false);
    REQUIRE(lan.standing(2, 3) == Standing::out);
    auto met = lan.engine(3).add_candidate(ground::place(2), LearntFrom::operator_, lan.now());
    lan.act(3, met);
    CHECK(lan.run_until([&] { return lan.standing(2, 3) == Standing::in; }, 5s));
    CHECK(lan.run_until([&] { return lan.events(2, EventKind::link_up) == 1; }, 5s));
}

TEST_CASE("halves that decided differently agree after they meet", "[keeping]") {
    KeptLan lan;
    for (unsigned i = 1; i <= 6; ++i) lan.add_kept(i, {}, i == 4);
    REQUIRE(lan.run_until([&] { return lan.is_complete(); }));
    lan.loses = [](unsigned from, unsigned to, ByteView) { return (from <= 3) != (to <= 3); };
    lan.run_for(5s);
    lan.decide(BanHost{node_of(6)});
    lan.decide(BanHost{node_of(3)}, 4);
    lan.decide(SetRole{node_of(6), "ops"}, 4);  // gives a role, and no way back in
    lan.run_for(2s);
    CHECK(lan.standing(2, 3) == Standing::in);
    lan.loses = nullptr;
    CHECK(lan.run_until([&] { return lan.agree({1, 2, 4, 5}); }, 30s));
    for (const unsigned i : {1U, 2U, 4U, 5U}) {
        CHECK(lan.standing(i, 3) == Standing::out);
        CHECK(lan.standing(i, 6) == Standing::out);
    }
}

TEST_CASE("an invitation lets in, and a stolen copy of an admission does not", "[keeping]") {
    KeptLan lan;
    lan.make_kept(3);
    lan.decide(Invite{kInvitation.id(), {"web"}, 0, false});
    lan.run_for(1s);
    lan.add_kept(5, {nullptr, {}, lan.pass_of(5), {}});
    lan.add_kept(6, {nullptr, {}, lan.pass_of(5), {}});  // copied from host 5
    CHECK(lan.run_until([&] { return lan.standing(3, 5) == Standing::in; }, 3s));
    CHECK(lan.run_until([&] { return lan.host_at(3, 5)->by == DecidedBy::keeper; }, 3s));
    CHECK(lan.host_at(3, 5)->roles == std::vector<std::string>{"web"});
    CHECK(lan.standing(3, 6) == Standing::waiting);

    // It ends, and who came by it stays.
    lan.decide(BanHost{node_of(3)});
    lan.run_for(1s);
    lan.add_kept(7, {nullptr, {}, lan.pass_of(7), {}});
    lan.run_for(3s);
    CHECK(lan.standing(2, 5) == Standing::in);
    CHECK(lan.standing(2, 7) == Standing::waiting);
    CHECK(lan.counted(1, Counter::refused_admission) > 0);
}

TEST_CASE("an invited host never takes itself for shut out, however slow its link", "[keeping]") {
    const unsigned number = GENERATE(range(5U, 9U));  // its key decides the order of the list
    const Duration delay = GENERATE(0ms, 150ms);
    CAPTURE(number, delay / 1ms);
    KeptLan lan;
    lan.make_kept(3);
    lan.decide(Invite{kInvitation.id(), {}, 0, false});
    lan.run_for(1s);
    lan.queue_delay = delay;
    lan.add_invited(number);
    for (int step = 0; step < 400; ++step) {
        lan.run_for(10ms);
        REQUIRE(lan.engine(number).keeping().own == Standing::in);
    }
    CHECK(lan.is_let_in(number));
    CHECK(lan.engine(number).keeping().is_closed);
}

TEST_CASE("an invitation whose time is over lets nobody in", "[keeping]") {
    KeptLan lan;
    lan.make_kept(3);
    lan.decide(Invite{kInvitation.id(), {}, lan.now().wall.ms + 5'000, false});
    lan.add_kept(5, {nullptr, {}, lan.pass_of(5), {}});
    lan.run_for(6s);
    lan.add_kept(6, {nullptr, {}, lan.pass_of(6), {}});
    lan.run_for(3s);
    CHECK(lan.standing(2, 5) == Standing::in);
    CHECK(lan.standing(2, 6) == Standing::waiting);
}

TEST_CASE("who came with a passing invitation is out of the lists once it has gone", "[keeping]") {
    KeptLan lan;
    lan.make_kept(3);
    lan.decide(Invite{kInvitation.id(), {}, 0, true});
    lan.add_kept(5, {nullptr, {}, lan.pass_of(5), {}});
    REQUIRE(lan.run_until([&] { return lan.standing(2, 5) == Standing::in; }, 3s));
    lan.run_for(15s);
    CHECK(lan.host_at(2, 5)->by == DecidedBy::invitation);
    lan.remove(5);
    const auto is_listed = [&] {
        for (const auto& member : lan.engine(2).snapshot(lan.now()).members)
            if (member.id == node_of(5)) return true;
        return lan.host_at(2, 5).has_value();
    };
    CHECK(is_listed());
    CHECK(lan.run_until([&] { return !is_listed(); }, 20s));
}

TEST_CASE("only who has the role is heard on a topic that asks for one", "[keeping]") {
    KeptLan lan;
    lan.make_kept(4);
    lan.decide(LimitTopics{"deploy*", {"ops"}});
    lan.run_for(1s);
    CHECK(lan.try_publish(2, "no", "deploy-web").error() == refusals::kNoRole);
    CHECK(lan.engine(2).keeping().refused_topic == "deploy-web");
    CHECK(lan.try_publish(2, "load is fine", "load"));
    lan.decide(SetRole{node_of(2), "ops"});
    lan.run_for(1s);
    CHECK(lan.try_publish(2, "v2", "deploy-web"));
    CHECK(lan.run_until([&] { return lan.hears(4, "v2") && lan.hears(4, "load is fine"); }, 2s));
    lan.decide(SetRole{node_of(2), "ops", false});
    lan.decide(LimitTopics{"deploy*", {}});
    lan.run_for(1s);
    CHECK(lan.try_publish(3, "v3", "deploy-web"));
    CHECK(lan.run_until([&] { return lan.hears(4, "v3"); }, 2s));
}

// One whose daemon has been changed: it holds no decisions, and so asks nobody.
TEST_CASE("a daemon that ignores the rules gets nothing past its neighbours", "[keeping]") {
    KeptLan lan;
    lan.make_kept(4);
    lan.loses = [](unsigned from, unsigned to, ByteView) { return from == 4 || to == 4; };
    lan.decide(LimitTopics{"deploy*", {"ops"}});
    lan.run_for(200ms);
    REQUIRE(lan.try_publish(4, "mine", "deploy"));  // it has not heard of the rule
    lan.loses = nullptr;
    lan.run_for(5s);
    for (unsigned i = 1; i <= 3; ++i) CHECK_FALSE(lan.hears(i, "mine"));
    CHECK(lan.counted(1, Counter::refused_no_role) + lan.counted(2, Counter::refused_no_role) +
              lan.counted(3, Counter::refused_no_role) >
          0);
    lan.decide(SetRole{node_of(4), "ops"});
    CHECK(lan.run_until([&] { return lan.hears(3, "mine"); }, 5s));  // no trace was left of it
}

TEST_CASE("a decision that the keeper has not signed changes nothing", "[keeping]") {
    static const sim::CheapSigner kPretender(ground::kCryptoSecret, 998);
    KeptLan lan;
    lan.make_kept(3);
    lan.add(4, [&](EngineSetup& setup) {
        setup.network.id = crypto::kept_network_id(kKeeper.id());
        setup.keeping.keeper = &kPretender;
    });
    REQUIRE(lan.engine(4).keeping().is_keeper);
    lan.decide(BanHost{node_of(2)}, 4);
    REQUIRE(lan.run_until([&] { return lan.is_complete(); }));
    lan.run_for(3s);
    for (unsigned i = 1; i <= 4; ++i) {
        CHECK_FALSE(lan.engine(i).keeping().is_closed);
        CHECK(lan.engine(i).keeping().keeper == kKeeper.id());  // whose key the id was made from
    }
    CHECK_FALSE(lan.engine(4).keeping().is_keeper);
}

TEST_CASE("in a network from before a person says whom to follow", "[keeping]") {
    KeptLan lan;
    lan.has_old_id = true;
    lan.make_kept(4);
    lan.run_for(1s);
    const KeepingSnapshot told = lan.engine(2).keeping();
    CHECK_FALSE(told.keeper);
    REQUIRE(told.claims.size() == 1);
    CHECK(told.claims.front().keeper == kKeeper.id());
    lan.decide(BanHost{node_of(4)});
    lan.run_for(2s);
    CHECK(lan.standing(2, 4) == Standing::in);
    CHECK(lan.engine(2).follow_keeper(kKeeper.id(), lan.now()));
    CHECK(lan.run_until([&] { return lan.standing(2, 4) == Standing::out; }, 2s));
    CHECK_FALSE(lan.engine(2).keeping().is_proven);
    CHECK(lan.engine(2).keeping().claims.empty());
    CHECK(lan.standing(3, 4) == Standing::in);
}

TEST_CASE("what was saved counts in its own network alone, and for its own keeper", "[keeping]") {
    KeptLan lan;
    lan.has_old_id = true;
    lan.make_kept(2);
    REQUIRE(lan.engine(2).follow_keeper(kKeeper.id(), lan.now()));
    lan.decide(BanHost{node_of(9)});
    REQUIRE(lan.run_until([&] { return lan.standing(2, 9) == Standing::out; }, 3s));
    const Bytes saved = lan.engine(2).save_decisions();
    lan.remove(2);

    lan.add_kept(2, {nullptr, {}, {}, saved});
    CHECK(lan.standing(2, 9) == Standing::out);
    lan.remove(2);
    lan.add_kept(2, {nullptr, kInvitation.id(), {}, saved});  // a person names another one
    CHECK(lan.engine(2).keeping().keeper == kInvitation.id());
    CHECK_FALSE(lan.host_at(2, 9));
    lan.remove(2);
    lan.has_old_id = false;
    lan.add_kept(2, {nullptr, {}, {}, saved});
    CHECK_FALSE(lan.engine(2).keeping().keeper);
    CHECK_FALSE(lan.host_at(2, 9));
}

TEST_CASE("a host that is gone for good leaves the lists everywhere", "[keeping]") {
    KeptLan lan;
    REQUIRE(lan.make_complete(4));
    CHECK_FALSE(lan.engine(1).forget(node_of(4), lan.now()));
    lan.remove(4);
    const auto count = [&](unsigned at) {
        return lan.engine(at).snapshot(lan.now()).members.size();
    };
    const auto has_failed = [&] {
        for (unsigned i = 1; i <= 3; ++i)
            for (const auto& member : lan.engine(i).snapshot(lan.now()).members)
                if (member.id == node_of(4) && member.state != MemberState::failed) return false;
        return true;
    };
    REQUIRE(lan.run_until(has_failed, 20s));
    CHECK(count(2) == 4);
    CHECK(lan.engine(1).forget(node_of(4), lan.now()));
    CHECK(lan.run_until([&] { return count(1) + count(2) + count(3) == 9; }, 1s));
    lan.add(4);
    CHECK(lan.run_until([&] { return count(2) == 4; }, 5s));
}

TEST_CASE("64 hosts join a closed network within five seconds though a tenth is lost",
          "[keeping]") {
    KeptLan lan;
    lan.checks_invariants = false;
    lan.lose(10, 1);
    lan.add_kept(1);
    lan.decide(Invite{kInvitation.id(), {}});
    const unsigned together = GENERATE(1U, 64U);
    for (unsigned first = 2; first <= 65; first += together) {
        for (unsigned i = 0; i < together; ++i) lan.add_invited(first + i);
        REQUIRE(lan.all_come_to(first, first + together - 1, 5s,
                                [&](unsigned i) { return lan.is_let_in(i); }));
    }
}

// Two hosts, so that nothing comes by another way.
TEST_CASE("what neighbours say once arrives though three datagrams of ten are lost", "[keeping]") {
    const unsigned seed = GENERATE(range(0U, 20U));
    CAPTURE(seed);
    KeptLan lan;
    lan.make_kept(1);
    lan.decide(Invite{kInvitation.id(), {}});
    lan.lose(30, seed);
    const auto comes = [&](const std::function<bool()>& is_so) {
        return lan.all_come_to(2, 2, 20s, [&](unsigned) { return is_so(); });
    };
    const auto listed = [&] { return lan.engine(2).snapshot(lan.now()).members.size(); };
    lan.add_invited(2);
    REQUIRE(comes([&] { return lan.is_let_in(2); }));
    lan.add_kept(3);
    CHECK(comes([&] { return lan.engine(3).keeping().own == Standing::waiting && listed() == 3; }));
    lan.remove(3);
    REQUIRE(comes([&] { return lan.engine(1).forget(node_of(3), lan.now()); }));
    CHECK(comes([&] { return listed() == 2; }));
    ValueOrder value;
    value.key = "k";
    REQUIRE_FALSE(lan.engine(1).set_value(value, lan.now()));
    CHECK(comes([&] { return lan.engine(2).values(lan.now()).size() == 1; }));
    lan.decide(ChangeSecret{ChangeSecret::Step::offer});
    CHECK(comes([&] { return lan.engine(2).take_network().has_value(); }));
}

TEST_CASE("a host that comes later does not list who was forgotten", "[keeping]") {
    KeptLan lan;
    REQUIRE(lan.make_complete(2));
    lan.remove(2);
    REQUIRE(lan.run_until([&] { return lan.engine(1).forget(node_of(2), lan.now()); }, 20s));
    lan.add(3);
    lan.run_for(40s);
    CHECK(lan.engine(3).snapshot(lan.now()).members.size() == 2);
}

TEST_CASE("the secret changes without a link being lost", "[keeping]") {
    using Step = ChangeSecret::Step;
    KeptLan lan;
    lan.make_kept(5);
    lan.run_for(5s);
    for (const Step step : {Step::offer, Step::use, Step::retire}) {
        lan.decide(ChangeSecret{step});
        lan.store_secrets(1);
        CHECK(lan.host_at(1, 2)->secret != HasSecret::same);
        REQUIRE(lan.all_come_to(1, 5, 2s, [&](unsigned i) {
            lan.store_secrets(5);
            return lan.host_at(1, i)->secret == HasSecret::same;
        }));
    }
    lan.run_for(10s);
    for (unsigned i = 1; i <= 5; ++i) CHECK(lan.counted(i, Counter::links_lost) == 0);
}

TEST_CASE("who does not belong is not given the new secret, though it knows all decisions",
          "[keeping]") {
    KeptLan lan;
    lan.make_kept(3);
    lan.remove(2);
    lan.remove(3);
    lan.decide(BanHost{node_of(3)});
    lan.decide(ChangeSecret{ChangeSecret::Step::offer});
    lan.store_secrets(1);
    KeepingSetup knowing;
    knowing.saved = lan.engine(1).save_decisions();
    for (unsigned i = 2; i <= 4; ++i) lan.add_kept(i, knowing);
    lan.run_for(5s);
    CHECK(lan.engine(2).take_network());
    CHECK_FALSE(lan.engine(3).take_network());
    CHECK_FALSE(lan.engine(4).take_network());
}

TEST_CASE("a passing host that stays is listed before newer ones push its admission out",
          "[keeping]") {
    KeptLan lan;
    lan.make_kept(1);
    lan.decide(Invite{kInvitation.id(), {}, 0, true});
    lan.add_invited(2);
    lan.run_for(2s);
    CHECK(lan.host_at(1, 2)->by == DecidedBy::invitation);
    KeepingSetup later;
    later.saved = lan.engine(1).save_decisions();
    ByteWriter items(later.saved);
    for (unsigned i = 0; i < Decisions::kAdmissionsMax / 2; ++i) {
        const Bytes pass = lan.pass_of(1000 + i);
        items.u8(2);  // a decision
        items.u16(static_cast<std::uint16_t>(pass.size()));
        items.bytes(pass);
    }
    lan.remove(1);
    lan.add_kept(1, later);
    lan.run_for(21s);
    CHECK(lan.host_at(1, 2)->by == DecidedBy::keeper);
}

}  // namespace
}  // namespace hearsay::gossip
