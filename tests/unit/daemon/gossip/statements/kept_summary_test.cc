#include "daemon/gossip/statements/durable/kept_summary.h"

#include <random>

#include "daemon/gossip/statements/durable/kept.h"
#include "tests/catch.h"
#include "tests/unit/daemon/gossip/lan.h"

namespace hearsay::gossip {
namespace {

using namespace std::chrono_literals;

// Returns its place.
crypto::Uid publish_for_a_month(ground::Lan& lan, unsigned host, std::string_view payload) {
    lan.publish(host, payload, {30 * 24h});
    const auto statement = KeptStatement::parse(lan.engine(host).take_kept_records().back());
    return statement ? statement->says.uid : crypto::Uid{};
}

// How many succeed.
std::size_t publish_and_withdraw(ground::Lan& lan, unsigned host, std::size_t count) {
    for (std::size_t done = 0; done < count; ++done) {
        Engine& engine = lan.engine(host);
        if (!engine.publish("news", bytes_of("brief"), {30 * 24h}, lan.now())) return done;
        const auto statement = KeptStatement::parse(engine.take_kept_records().back());
        if (!statement || engine.withdraw(statement->says.uid, lan.now())) return done;
        if (done % 100 == 99) lan.run_for(10ms);
    }
    return count;
}

std::vector<std::string> standing_payloads(ground::Lan& lan, unsigned host) {
    std::vector<std::string> payloads;
    for (const ListedKept& kept : lan.engine(host).kept(lan.now()))
        if (!kept.is_withdrawn) payloads.emplace_back(text_of(kept.message->payload));
    return payloads;
}

TEST_CASE("withdrawals never exhaust a host's share", "[kept]") {
    ground::Lan lan;
    lan.checks_invariants = false;
    lan.add(1);
    publish_for_a_month(lan, 1, "stays");
    CHECK(publish_and_withdraw(lan, 1, 19'000) == 19'000);
    CHECK(standing_payloads(lan, 1) == std::vector<std::string>{"stays"});
}

TEST_CASE("a stored record of the kind 255 is skipped, and those around it are read", "[kept]") {
    ground::Lan lan;
    lan.add(1);
    publish_for_a_month(lan, 1, "stays");
    KeptRecords stored = lan.engine(1).kept_records();
    stored.insert(stored.begin(), Bytes(1 + 32 + 8, 255));
    lan.remove(1);
    lan.add(1, [&](EngineSetup& setup) { setup.kept = stored; });
    CHECK(standing_payloads(lan, 1) == std::vector<std::string>{"stays"});
}

TEST_CASE("a summary frees room everywhere, and what it stands for never comes back", "[kept]") {
    ground::Lan lan;
    lan.checks_invariants = false;
    const auto add = [&](unsigned number, KeptRecords saved = {}) {
        lan.add(number, [&](EngineSetup& setup) {
            setup.config.limits.store = std::uint64_t{4} << 20;
            setup.kept = std::move(saved);
        });
    };
    for (const unsigned number : {1U, 2U, 3U}) add(number);
    REQUIRE(lan.run_until([&] { return lan.is_complete(); }));
    const crypto::Uid doomed = publish_for_a_month(lan, 1, "doomed");
    publish_for_a_month(lan, 1, "stays");
    REQUIRE(lan.run_until([&] { return standing_payloads(lan, 3).size() == 2; }));
    const KeptRecords backup = lan.engine(3).kept_records();
    lan.remove(3);

    REQUIRE_FALSE(lan.engine(1).withdraw(doomed, lan.now()));
    const std::size_t until_summary = (std::size_t{4} << 20) / 16 / Shelf::kOverhead - 1;
    REQUIRE(publish_and_withdraw(lan, 1, until_summary) == until_summary);
    REQUIRE(lan.run_until([&] { return lan.engine(2).kept(lan.now()).size() == 1; }));
    CHECK(lan.counted(2, Counter::refused_kept) == 0);

    // The publisher is gone, and the host with the summary has been restarted from its whole log.
    KeptRecords log = lan.engine(2).kept_records();
    log.insert(log.end(), backup.begin(), backup.end());
    lan.remove(1);
    lan.remove(2);
    add(1, log);
    add(4, backup);
    const std::vector<std::string> only{"stays"};
    CHECK(standing_payloads(lan, 1) == only);
    CHECK(lan.run_until([&] { return standing_payloads(lan, 4) == only; }));
    lan.run_for(5s);
    CHECK(standing_payloads(lan, 1) == only);
    for (const unsigned host : {1U, 4U})
        CHECK(std::ranges::count(lan.payloads(host), "doomed") == 0);
}

TEST_CASE("statements that are gone since they were offered delay no new message", "[kept]") {
    // With the small store the withdrawals below are summarised, with the default one they stay.
    const std::uint64_t store = GENERATE(std::uint64_t{4} << 20, KeptUse::kBytesMax);
    const int offered_for_ms = GENERATE(1, 3, 10, 30);
    const unsigned lost_percent = GENERATE(0U, 10U);
    CAPTURE(store, offered_for_ms, lost_percent);
    ground::Lan lan;
    lan.checks_invariants = false;
    for (const unsigned number : {1U, 2U})
        lan.add(number, [&](EngineSetup& setup) { setup.config.limits.store = store; });
    REQUIRE(lan.run_until([&] { return lan.is_complete(); }));
    lan.run_for(2 * Kept::kMissedAfter);
    std::mt19937 random(1);
    lan.loses = [&](unsigned, unsigned, ByteView) { return random() % 100 < lost_percent; };

    Engine& publisher = lan.engine(1);
    for (int i = 0; i < 1000; ++i)
        REQUIRE(publisher.publish("news", bytes_of("brief"), {30 * 24h}, lan.now()));
    std::vector<crypto::Uid> uids;
    for (const ListedKept& kept : publisher.kept(lan.now())) uids.push_back(kept.message->uid);
    lan.run_for(offered_for_ms * 1ms);
    REQUIRE(standing_payloads(lan, 2).size() < uids.size());
    for (const crypto::Uid& uid : uids) REQUIRE_FALSE(publisher.withdraw(uid, lan.now()));
    publish_for_a_month(lan, 1, "fresh");

    const auto has_caught_up = [&] {
        return std::ranges::count(lan.payloads(2), "fresh") == 1 &&
               standing_payloads(lan, 2) == std::vector<std::string>{"fresh"};
    };
    CHECK(lan.run_until(has_caught_up, lost_percent == 0 ? 1s : 10s));
}

TEST_CASE("summaries cover exactly the withdrawals that they were made from", "[kept]") {
    const sim::CheapSigner signer(ground::kCryptoSecret, 7);
    std::mt19937 random(1);
    std::vector<KeptStatement> all(12'000);
    std::vector<const KeptMessage*> withdrawn;
    for (std::size_t i = 0; i < all.size(); ++i) {
        all[i].kind = KeptStatement::Kind::message;
        all[i].says.publisher = signer.id();
        all[i].says.epoch = 1 + i % 3;
        all[i].says.seq = 1 + i / 3;
        if (random() % 2 == 0) withdrawn.push_back(&all[i].says);
    }
    KeptMessage head = all[0].says;
    head.lifetime_ms = KeptMessage::kLifetimeMsMax;
    Shelf shelf;
    for (const SummaryDraft& draft : draft_summaries(withdrawn))
        shelf.put(sign_summary(head, draft, signer, ground::make_network().id));
    CHECK(shelf.all().size() == 2);
    CHECK(shelf.messages().empty());
    std::vector<const KeptMessage*> covered;
    for (const KeptStatement& statement : all)
        if (shelf.is_summarised(statement)) covered.push_back(&statement.says);
    CHECK((covered == withdrawn));
    for (KeptStatement& statement : all) statement.says.publisher = ground::node_of(8);
    CHECK(std::ranges::none_of(all, [&](const auto& one) { return shelf.is_summarised(one); }));
}

}  // namespace
}  // namespace hearsay::gossip
