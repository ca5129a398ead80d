// What a keeper costs: to check and merge the largest list, and to judge a message by its rules.
#include <benchmark/benchmark.h>

#include "crypto/ed25519.h"
#include "daemon/gossip/statements/access/topic_rules.h"

namespace hearsay::gossip {
namespace {

const crypto::NetworkId kNetwork{{1}};

const crypto::Ed25519Signer& keeper() {
    static const crypto::Ed25519Signer signer(crypto::Secret(Bytes(32, 7)));
    return signer;
}

crypto::NodeId host(std::uint64_t number) {
    crypto::NodeId id;
    for (std::size_t i = 0; i < 8; ++i) id.bytes[i] = static_cast<std::uint8_t>(number >> 8 * i);
    return id;
}

SignedDecision about_host(std::uint64_t number) {
    Decision decision;
    decision.subject = subject_of(host(number));
    decision.name = "host" + std::to_string(number);
    return SignedDecision::make(decision, keeper(), kNetwork);
}

const std::vector<SignedDecision>& all_hosts() {
    static const std::vector<SignedDecision> hosts = [] {
        std::vector<SignedDecision> made;
        for (std::uint64_t i = 0; i < Decisions::kHostsInMax; ++i) made.push_back(about_host(i));
        return made;
    }();
    return hosts;
}

void check_all_hosts(benchmark::State& state) {
    const crypto::Ed25519Verifier verifier;
    for (auto _ : state)
        for (const SignedDecision& decision : all_hosts())
            benchmark::DoNotOptimize(verifier.verify(
                keeper().id(), signed_bytes_of(decision.body, kNetwork), decision.signature));
}

void merge_all_hosts(benchmark::State& state) {
    for (auto _ : state) {
        Decisions decisions;
        for (const SignedDecision& decision : all_hosts()) decisions.add(decision);
        benchmark::DoNotOptimize(decisions.digest());
    }
}

// With so many rules, 4,096 hosts and messages on 64 topics.
void judge_message(benchmark::State& state) {
    Decisions decisions;
    for (const SignedDecision& decision : all_hosts()) decisions.add(decision);
    for (std::int64_t i = 0; i < state.range(0); ++i) {
        Decision rule;
        rule.about = About::topics;
        rule.subject = "rule" + std::to_string(i) + "/*";
        rule.roles = {"ops"};
        decisions.add(SignedDecision::make(rule, keeper(), kNetwork));
    }
    TopicRules rules(decisions);
    std::vector<std::string> topics;
    for (int i = 0; i < 64; ++i) topics.push_back("topic" + std::to_string(i));
    std::size_t i = 0;
    for (auto _ : state) {
        const crypto::NodeId publisher = host(i % Decisions::kHostsInMax);
        benchmark::DoNotOptimize(decisions.standing_of(publisher));
        benchmark::DoNotOptimize(
            rules.allows(decisions.roles_of(publisher), topics[i % topics.size()]));
        i += 7;
    }
}

BENCHMARK(check_all_hosts)->Unit(benchmark::kMillisecond);
BENCHMARK(merge_all_hosts)->Unit(benchmark::kMillisecond);
BENCHMARK(judge_message)->Arg(0)->Arg(16)->Arg(256);

}  // namespace
}  // namespace hearsay::gossip
