#include "daemon/gossip/statements/access/deciding.h"

#include <random>
#include <set>

#include "crypto/ed25519.h"
#include "daemon/gossip/statements/access/topic_rules.h"
#include "tests/catch.h"
#include "tests/sim/world/cheap_crypto.h"

namespace hearsay::gossip {
namespace {

const crypto::NetworkId kNetwork{{1, 2, 3}};

crypto::NodeId host_of(unsigned number) { return sim::CheapSigner(7, number).id(); }
std::string subject_of_host(unsigned number) {
    return std::string(text_of(host_of(number).view()));
}
crypto::Secret secret_of(std::uint8_t number) { return crypto::Secret(Bytes(32, number)); }
SeenHost seen(unsigned number) { return {host_of(number), "web" + std::to_string(number)}; }

// One keeper and the decisions it knows.
struct Keeper {
    Decisions decisions;
    sim::CheapSigner key{7, 1'000'000};
    std::vector<SeenHost> hosts;

    Deciding deciding() const { return {decisions, hosts, 1'700'000'000'000}; }
    // Signs what was decided, and holds it. How many decisions that were.
    std::size_t sign(const Deciding::Result& decided) {
        REQUIRE(decided);
        for (const Decision& decision : *decided)
            CHECK(decisions.add(SignedDecision::make(decision, key, kNetwork)));
        decisions.check_invariants();
        return decided->size();
    }
    Standing standing(unsigned number) const { return decisions.standing_of(host_of(number)); }
};

void meet(Decisions& one, const Decisions& other) {
    other.for_each([&](const SignedDecision& decision) { one.add(decision); });
    one.check_invariants();
}

// Few subjects and numbers, so that most meet another about the same.
Decision any_decision(std::mt19937& random) {
    const auto below = [&](unsigned bound) { return static_cast<unsigned>(random() % bound); };
    Decision decision;
    decision.about = About{static_cast<std::uint8_t>(1 + below(5))};
    decision.subject = decision.about == About::topics ? "t" + std::to_string(below(4))
                                                       : subject_of_host(below(4));
    if (decision.about == About::closing) decision.about = About{9};  // of a later version
    decision.number = below(4);
    decision.is_out = below(2) == 0;
    decision.decided_ms = below(3);
    decision.is_merged = below(2) == 0;
    decision.detail.resize(below(3) * 12, static_cast<std::uint8_t>(below(3)));
    for (unsigned i = 0; i <= below(3); ++i) decision.roles.push_back("role" + std::to_string(i));
    return decision;
}

TEST_CASE("a decision comes back as it was written", "[decisions]") {
    std::mt19937 random(Catch::rngSeed());
    for (int i = 0; i < 1'000; ++i) {
        const Decision decision = any_decision(random);
        Bytes body = encode_decision(decision);
        REQUIRE(parse_decision(body) == decision);
        for (std::size_t size = 0; size < body.size(); ++size)
            REQUIRE_FALSE(parse_decision(ByteView(body).first(size)));
        body.resize(body.size() + random() % 50, 0xee);  // what a later version adds
        REQUIRE(parse_decision(body) == decision);
    }
}

TEST_CASE("what is over a bound is no decision", "[decisions]") {
    Decision good;
    good.subject = subject_of_host(1);
    good.roles = {"a", "b"};
    REQUIRE(parse_decision(encode_decision(good)));
    const auto is_refused = [&](const std::function<void(Decision&)>& spoil) {
        Decision decision = good;
        spoil(decision);
        return !parse_decision(encode_decision(decision));
    };
    CHECK(is_refused([](Decision& d) { d.subject.pop_back(); }));
    CHECK(is_refused([](Decision& d) { d.subject.push_back('x'); }));
    CHECK(is_refused([](Decision& d) { d.name = std::string(64, 'n'); }));
    CHECK(is_refused([](Decision& d) { d.name = "two\nlines"; }));
    CHECK(is_refused([](Decision& d) { d.roles = {"b", "a"}; }));
    CHECK(is_refused([](Decision& d) { d.roles = {"a", "a"}; }));
    CHECK(is_refused([](Decision& d) { d.roles = {"Ops"}; }));
    CHECK(is_refused([](Decision& d) { d.roles = {""}; }));
    CHECK(is_refused([](Decision& d) { d.roles = {std::string(33, 'a')}; }));
    CHECK(is_refused([](Decision& d) {
        d.roles.clear();
        for (char c = 'a'; c <= 'i'; ++c) d.roles.emplace_back(1, c);
    }));
    CHECK(is_refused([](Decision& d) { d.about = About::topics, d.roles.clear(); }));
    CHECK(is_refused([](Decision& d) { d.about = About::topics, d.subject = "\x01"; }));
    Bytes long_one = encode_decision(good);
    long_one.resize(kDecisionSizeMax - crypto::Signature::kSize);
    CHECK(parse_decision(long_one));
    long_one.push_back(0);
    CHECK_FALSE(parse_decision(long_one));
}

TEST_CASE("a decision is good for its network and its keeper alone", "[decisions]") {
    const crypto::Ed25519Signer keeper(secret_of(5));
    Decision ban;
    ban.subject = subject_of_host(1);
    ban.is_out = true;
    const Bytes sent = SignedDecision::make(ban, keeper, kNetwork).encode();
    CHECK(sent.size() <= kDecisionSizeMax);
    const auto read = SignedDecision::parse(sent);
    REQUIRE(read);
    CHECK(read->says == ban);
    const crypto::Ed25519Verifier verifier;
    const auto verify = [&](const crypto::NodeId& signer, const crypto::NetworkId& network) {
        return verifier.verify(signer, signed_bytes_of(read->body, network), read->signature);
    };
    CHECK(verify(keeper.id(), kNetwork));
    CHECK_FALSE(verify(keeper.id(), crypto::NetworkId{{9}}));
    CHECK_FALSE(verify(host_of(1), kNetwork));
    CHECK_FALSE(SignedDecision::parse(ByteView(sent).first(crypto::Signature::kSize - 1)));
}

TEST_CASE("merging is commutative, associative and idempotent, and loses no ban",
          "[decisions][property]") {
    std::mt19937 random(Catch::rngSeed());
    const sim::CheapSigner key(7, 1);
    for (int round = 0; round < 300; ++round) {
        std::array<Decisions, 3> sides;
        std::map<std::string, std::uint64_t> banned, accepted;  // the highest number of each
        for (Decisions& side : sides)
            for (int i = 0; i < 12; ++i) {
                const Decision decision = any_decision(random);
                side.add(SignedDecision::make(decision, key, kNetwork));
                if (decision.about != About::host) continue;
                auto& numbers = decision.is_out ? banned : accepted;
                numbers[decision.subject] = std::max(numbers[decision.subject], decision.number);
            }
        const auto merged = [&](std::initializer_list<std::size_t> order) {
            Decisions all;
            for (const std::size_t i : order) meet(all, sides[i]);
            return all;
        };
        const Decisions all = merged({0, 1, 2});
        for (const auto& order :
             {std::initializer_list<std::size_t>{2, 1, 0}, {1, 0, 2}, {0, 0, 1, 2, 1, 0}}) {
            const Decisions other = merged(order);
            REQUIRE(other.digest() == all.digest());
            REQUIRE(other.bucket_hashes() == all.bucket_hashes());
            REQUIRE(other.size() == all.size());
        }
        Decisions later = sides[1];  // 0 + (1 + 2), not (0 + 1) + 2
        meet(later, sides[2]);
        Decisions grouped = sides[0];
        meet(grouped, later);
        REQUIRE(grouped.digest() == all.digest());
        for (const auto& [subject, number] : banned) {
            const bool is_taken_back = accepted.contains(subject) && accepted.at(subject) > number;
            REQUIRE(all.find(About::host, subject)->says.is_out == !is_taken_back);
        }
    }
}

TEST_CASE("beyond the bound a host that is in goes before one that is out", "[decisions]") {
    const sim::CheapSigner key(7, 1);
    Decisions decisions;
    const unsigned banned = 100;
    Decision decision;
    const auto add = [&](unsigned number, bool is_out) {
        decision.subject = subject_of_host(number);
        decision.is_out = is_out;
        return decisions.add(SignedDecision::make(decision, key, kNetwork));
    };
    for (unsigned i = 0; i < banned; ++i) REQUIRE(add(i, true));
    for (unsigned i = 0; i < 2 * Decisions::kHostsMax; ++i) add(banned + i, false);
    CHECK(decisions.size() == 2 * Decisions::kHostsMax);
    for (unsigned i = 0; i < banned; ++i)
        REQUIRE(decisions.standing_of(host_of(i)) == Standing::out);
    CHECK(add(1'000'000, true));
    CHECK(decisions.standing_of(host_of(1'000'000)) == Standing::out);
    decisions.check_invariants();
}

TEST_CASE("a decision carries its user behind what older releases read", "[decisions]") {
    std::mt19937 random(Catch::rngSeed());
    for (int i = 0; i < 100; ++i) {
        const Decision nameless = any_decision(random);
        Decision decision = nameless;
        decision.user = "ann";
        Bytes body = encode_decision(decision);
        REQUIRE(parse_decision(body) == decision);
        body.back() = '\n';
        REQUIRE(parse_decision(body) == nameless);
        body[1] &= 0x0fU;  // the flags that they know
        REQUIRE(parse_decision(body) == nameless);
    }
}

TEST_CASE("only accepting a host replaces the name that was signed for it", "[decisions]") {
    Keeper keeper;
    const auto name = [&] { return std::string(keeper.decisions.listed_name(host_of(1))); };
    CHECK(name().empty());
    keeper.sign(keeper.deciding().set_role(seen(1), "db", true));
    CHECK(name() == "web1");
    const SeenHost renamed{host_of(1), "db1"};
    keeper.hosts = {renamed, seen(2)};
    keeper.sign(keeper.deciding().set_role(renamed, "ops", true));
    CHECK(name() == "web1");
    const bool is_closed = GENERATE(false, true);
    if (is_closed) keeper.sign(keeper.deciding().ban(seen(2)));
    CHECK(name() == "web1");

    CHECK(keeper.sign(keeper.deciding().accept(renamed)) == 1);
    CHECK(name() == "db1");
    CHECK(keeper.decisions.is_closed() == is_closed);
    CHECK(keeper.standing(9) == (is_closed ? Standing::waiting : Standing::in));
    CHECK(keeper.sign(keeper.deciding().accept(renamed)) == 0);
    CHECK(keeper.sign(keeper.deciding().accept({host_of(1), ""})) == 0);
    keeper.sign(keeper.deciding().ban(renamed));
    CHECK(name().empty());
    CHECK(keeper.decisions.is_closed());
}

TEST_CASE("the name in a host's own admission is not a listed name", "[decisions]") {
    Keeper keeper;
    const sim::CheapSigner invitation(7, 500);
    keeper.sign(keeper.deciding().invite({invitation.id(), {}}));
    const Bytes pass = make_pass(invitation, kNetwork, host_of(9), "web9", 5);
    REQUIRE(keeper.decisions.add(*SignedDecision::parse(pass)));
    CHECK(keeper.decisions.listed_name(host_of(9)).empty());
    keeper.hosts = {seen(9)};
    keeper.sign(keeper.deciding().list_seen());
    CHECK(keeper.decisions.listed_name(host_of(9)) == "web9");
}

TEST_CASE("the first ban closes the network, and who was seen stays in", "[decisions]") {
    Keeper keeper;
    for (unsigned i = 1; i <= 3; ++i) keeper.hosts.push_back(seen(i));
    CHECK(keeper.standing(9) == Standing::in);  // open: who knows the secret
    CHECK(keeper.sign(keeper.deciding().ban(seen(2))) == 4);
    CHECK(keeper.standing(1) == Standing::in);
    CHECK(keeper.standing(2) == Standing::out);
    CHECK(keeper.standing(3) == Standing::in);
    CHECK(keeper.standing(9) == Standing::waiting);
    CHECK(keeper.sign(keeper.deciding().ban(seen(2))) == 0);
    CHECK(keeper.sign(keeper.deciding().accept(seen(9))) == 1);
    CHECK(keeper.standing(9) == Standing::in);
    CHECK(keeper.sign(keeper.deciding().accept(seen(2))) == 1);
    CHECK(keeper.standing(2) == Standing::in);
    CHECK(keeper.decisions.is_closed());
}

TEST_CASE("an invitation lets in who signs with it, until it ends or somebody is banned",
          "[decisions]") {
    Keeper keeper;
    const sim::CheapSigner first(7, 500), second(7, 501);
    const auto admit = [&](unsigned host, const crypto::Signer& invitation) {
        const Bytes pass = make_pass(invitation, kNetwork, host_of(host), "web9", 5);
        return keeper.decisions.add(*SignedDecision::parse(pass));
    };
    keeper.sign(keeper.deciding().invite({first.id(), {"web"}, 2'000}));
    CHECK(keeper.standing(9) == Standing::waiting);
    CHECK_FALSE(admit(9, second));  // of which nobody knows
    CHECK(admit(9, first));
    CHECK_FALSE(admit(9, first));
    CHECK(keeper.standing(9) == Standing::in);
    CHECK(keeper.standing(8) == Standing::waiting);
    CHECK(keeper.decisions.roles_of(host_of(9)) == std::vector<std::string>{"web"});

    // The daemon lists it, with its role, so that it stays in when the invitation ends.
    keeper.hosts = {seen(9)};
    CHECK(keeper.sign(keeper.deciding().list_seen()) == 2);
    CHECK(admit(8, first));
    keeper.hosts = {};
    keeper.sign(keeper.deciding().invite({second.id(), {}, 0}));
    CHECK(keeper.standing(9) == Standing::in);
    CHECK(keeper.decisions.roles_of(host_of(9)) == std::vector<std::string>{"web"});
    CHECK(keeper.standing(8) == Standing::waiting);
    CHECK_FALSE(admit(7, first));
    CHECK(admit(7, second));

    // Out is out, whatever is shown.
    keeper.sign(keeper.deciding().ban(seen(7)));
    CHECK_FALSE(admit(6, second));
    const sim::CheapSigner third(7, 502);
    keeper.sign(keeper.deciding().invite({third.id(), {}, 0}));
    admit(7, third);
    CHECK(keeper.standing(7) == Standing::out);
    keeper.decisions.check_invariants();
}

TEST_CASE("of too many admissions the oldest leave, whatever came first", "[decisions]") {
    const sim::CheapSigner key(7, 1), invitation(7, 2);
    std::array<Decisions, 2> sides;
    Decision open;
    open.about = About::invitation;
    open.subject = subject_of(invitation.id());
    const unsigned count = Decisions::kAdmissionsMax + 50;
    for (std::size_t i = 0; i < 2; ++i) {
        sides[i].add(SignedDecision::make(open, key, kNetwork));
        for (unsigned j = 0; j < count; ++j) {
            const unsigned host = i == 0 ? j : count - 1 - j;
            sides[i].add(*SignedDecision::parse(
                make_pass(invitation, kNetwork, host_of(host), "", 1'000 + host)));
        }
        CHECK(sides[i].standing_of(host_of(count - 1)) == Standing::in);
        CHECK(sides[i].admission_of(host_of(49)) == nullptr);
        CHECK(sides[i].admission_of(host_of(50)) != nullptr);
        sides[i].check_invariants();
    }
    CHECK(sides[0].digest() == sides[1].digest());
}

TEST_CASE("two keepers that decide at once agree after they meet", "[decisions]") {
    Keeper one, two;
    one.hosts = two.hosts = {seen(1), seen(2), seen(3)};
    one.sign(one.deciding().ban(seen(1)));
    two.sign(two.deciding().ban(seen(2)));
    two.sign(two.deciding().set_role(seen(1), "ops", true));  // gives a role, and no way back in
    meet(one.decisions, two.decisions);
    meet(two.decisions, one.decisions);
    CHECK(one.decisions.digest() == two.decisions.digest());
    CHECK(one.standing(1) == Standing::out);
    CHECK(one.standing(2) == Standing::out);
    CHECK(one.standing(3) == Standing::in);
}

TEST_CASE("whom the daemon lists by itself it never lets back in", "[decisions]") {
    Keeper one, two;
    two.hosts = {seen(1), seen(2)};
    one.sign(one.deciding().ban(seen(1)));
    two.sign(two.deciding().ban(seen(3)));  // lists 1
    meet(two.decisions, one.decisions);
    CHECK(two.standing(1) == Standing::out);
    CHECK(two.deciding().list_seen().empty());
}

TEST_CASE("roles are given and taken one by one", "[decisions]") {
    Keeper keeper;
    const auto set = [&](const std::string& role, bool has_it) {
        return keeper.deciding().set_role(seen(1), role, has_it);
    };
    CHECK(keeper.sign(set("web", true)) == 2);
    CHECK(keeper.sign(set("ops", true)) == 2);
    CHECK(keeper.decisions.roles_of(host_of(1)) == std::vector<std::string>{"ops", "web"});
    CHECK(keeper.sign(set("web", true)) == 0);
    CHECK(keeper.sign(set("web", false)) == 2);
    CHECK(keeper.sign(set("web", false)) == 1);  // against a giving elsewhere
    CHECK(keeper.decisions.roles_of(host_of(1)) == std::vector<std::string>{"ops"});
    CHECK_FALSE(keeper.decisions.is_closed());
    CHECK(set("Not a role", true).error() == refusals::kBadRole);
    for (char c = 'a'; c < 'a' + 7; ++c) CHECK(keeper.sign(set(std::string(1, c), true)) == 2);
    CHECK(set("one-more", true).error() == refusals::kTooManyRoles);
}

TEST_CASE("a topic asks for a role of each pattern that matches", "[decisions]") {
    Keeper keeper;
    TopicRules rules(keeper.decisions);
    keeper.sign(keeper.deciding().set_topics({"deploy*", {"ci", "ops"}}));
    keeper.sign(keeper.deciding().set_topics({"*-prod", {"ops"}}));
    CHECK(rules.allows({}, "load"));
    CHECK_FALSE(rules.allows({}, "deploy"));
    CHECK_FALSE(rules.allows({"web"}, "deploy-test"));
    CHECK(rules.allows({"ci"}, "deploy-test"));
    CHECK_FALSE(rules.allows({"ci"}, "deploy-prod"));
    CHECK(rules.allows({"ops", "web"}, "deploy-prod"));
    keeper.sign(keeper.deciding().set_topics({"*-prod", {}}));
    rules.forget();
    CHECK(rules.allows({"ci"}, "deploy-prod"));
}

TEST_CASE("rules for topics are set, changed, lifted and bounded", "[decisions]") {
    Keeper keeper;
    const auto set = [&](const std::string& pattern, std::vector<std::string> roles) {
        return keeper.deciding().set_topics({pattern, std::move(roles)});
    };
    CHECK(keeper.sign(set("deploy*", {})) == 0);
    CHECK(keeper.sign(set("deploy*", {"ops"})) == 1);
    CHECK(keeper.sign(set("deploy*", {"ops"})) == 0);
    CHECK(keeper.decisions.find(About::topics, "deploy*")->says.roles.front() == "ops");
    CHECK(keeper.sign(set("deploy*", {})) == 1);
    CHECK(keeper.decisions.find(About::topics, "deploy*")->says.is_out);
    CHECK(set("", {"ops"}).error() == refusals::kBadTopic);
    CHECK(set(std::string(256, 'x'), {"ops"}).error() == refusals::kBadTopic);
    for (std::size_t i = 0; i < Decisions::kTopicsMax; ++i)
        REQUIRE(keeper.sign(set("t" + std::to_string(i), {"ops"})) == 1);
    CHECK(set("one more", {"ops"}).error() == refusals::kTooManyRules);
}

// Beside the slow version: each keeper remembers every taking, and every giving what it knew of.
TEST_CASE("a role is had if it was given in knowledge of every taking", "[decisions][property]") {
    struct History {
        std::set<int> takings;
        std::set<std::set<int>> givings;
    };
    std::mt19937 random(Catch::rngSeed());
    for (int round = 0; round < 50; ++round) {
        std::array<Keeper, 3> keepers;
        std::array<std::map<std::string, History>, 3> known;
        for (int step = 0; step < 40; ++step) {
            const auto at = static_cast<unsigned>(random() % 3);
            Keeper& keeper = keepers[at];
            if (random() % 3 == 0) {
                const std::size_t other = (at + 1 + random() % 2) % 3;
                meet(keeper.decisions, keepers[other].decisions);
                if (random() % 2 == 0) keeper.sign(keeper.deciding().merge_roles());
                for (auto [role, history] : known[other]) {
                    known[at][role].takings.merge(history.takings);
                    known[at][role].givings.merge(history.givings);
                }
            } else {
                const std::string role = "r" + std::to_string(random() % 3);
                const bool has_it = random() % 3 != 0;
                keeper.sign(keeper.deciding().set_role(seen(1), role, has_it, host_of(10 + at)));
                History& history = known[at][role];
                if (has_it) history.givings.insert(history.takings);
                if (!has_it) history.takings.insert(step);
            }
            std::vector<std::string> expected;
            for (const auto& [role, history] : known[at])
                if (history.givings.contains(history.takings)) expected.push_back(role);
            REQUIRE(keeper.decisions.roles_of(host_of(1)) == expected);
        }
    }
}

TEST_CASE("lifted rules make room, and one that is made anew outweighs its forgotten end",
          "[decisions]") {
    Keeper keeper;
    keeper.sign(keeper.deciding().set_topics({"zzz", {"ops"}}));
    keeper.sign(keeper.deciding().set_topics({"again", {"ops"}}));
    keeper.sign(keeper.deciding().set_topics({"again", {}}));
    const Decisions away = keeper.decisions;
    for (std::size_t i = 0; i < Decisions::kTopicsKept; ++i) {
        Decision lifted = keeper.deciding().about(About::topics, "t" + std::to_string(i));
        lifted.is_out = true;
        lifted.number = 10 + i;
        REQUIRE(keeper.decisions.add(SignedDecision::make(lifted, keeper.key, kNetwork)));
    }
    CHECK(keeper.decisions.find(About::topics, "zzz") != nullptr);
    CHECK(keeper.decisions.find(About::topics, "again") == nullptr);
    keeper.sign(keeper.deciding().set_topics({"again", {"ops"}}));
    meet(keeper.decisions, away);
    CHECK_FALSE(keeper.decisions.find(About::topics, "again")->says.is_out);
}

TEST_CASE("where a table is full the keeper refuses, but for the ban of a listed host",
          "[decisions]") {
    Keeper keeper;
    const auto fill = [&](About about, std::size_t count, bool is_out) {
        for (unsigned i = 100; keeper.decisions.count(about) < count; ++i) {
            Decision decision = keeper.deciding().about(about, subject_of_host(i));
            decision.is_out = is_out;
            keeper.decisions.add(SignedDecision::make(decision, keeper.key, kNetwork));
        }
    };
    fill(About{99}, Decisions::kOthersKept, false);  // they take no room from the closing
    keeper.hosts = {seen(1)};
    keeper.sign(keeper.deciding().ban(seen(2)));
    fill(About::host, Decisions::kHostsInMax + 1, false);
    keeper.hosts = {seen(3)};
    CHECK(keeper.deciding().invite({host_of(50), {}}).error() == refusals::kTooManyHosts);
    CHECK(keeper.deciding().accept(seen(3)).error() == refusals::kTooManyHosts);
    keeper.hosts[0].is_here = true;  // the dead keep no living host out
    CHECK(keeper.deciding().accept(keeper.hosts[0]));
    CHECK(keeper.deciding().list_seen().size() == 1);
    fill(About::host, Decisions::kHostsKept, true);
    CHECK(keeper.deciding().accept(seen(3)).error() == refusals::kListFull);
    CHECK(keeper.deciding().ban(seen(3)).error() == refusals::kListFull);
    CHECK(keeper.sign(keeper.deciding().ban(seen(1))) == 1);
    fill(About::roles, Decisions::kHostsKept, false);
    CHECK(keeper.deciding().set_role(seen(3), "ops", true).error() == refusals::kListFull);
}

TEST_CASE("who is accepted keeps the roles of its invitation", "[decisions]") {
    Keeper keeper;
    const sim::CheapSigner invitation(7, 500);
    keeper.sign(keeper.deciding().invite({invitation.id(), {"web"}, 0, true}));
    keeper.decisions.add(
        *SignedDecision::parse(make_pass(invitation, kNetwork, host_of(9), "", 5)));
    keeper.sign(keeper.deciding().accept(seen(9)));
    CHECK(keeper.decisions.roles_of(host_of(9)) == std::vector<std::string>{"web"});
}

}  // namespace
}  // namespace hearsay::gossip
