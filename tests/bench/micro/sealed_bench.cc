// Sealing a message of 1 KiB for so many recipients, and opening it as the last of them.
#include <benchmark/benchmark.h>

#include "crypto/ed25519.h"
#include "crypto/random.h"
#include "daemon/gossip/types/sealed.h"
#include "daemon/node/sealing.h"

using namespace hearsay;

namespace {

constexpr std::size_t kTextSize = 1024;

host::Sealing sealing_for(std::int64_t recipients) {
    host::Sealing sealing;
    sealing.topic = "news";
    for (std::int64_t i = 0; i < recipients; ++i)
        sealing.recipients.push_back(crypto::Ed25519Signer(crypto::random_secret()).id());
    return sealing;
}

void seal_message(benchmark::State& state) {
    if (!crypto::initialise()) return state.SkipWithError("no entropy");
    const host::Sealing sealing = sealing_for(state.range(0));
    const Bytes text(kTextSize, 1);
    while (state.KeepRunning())
        if (!host::seal_letter(sealing, text)) state.SkipWithError("it was refused");
}

void open_message(benchmark::State& state) {
    if (!crypto::initialise()) return state.SkipWithError("no entropy");
    const crypto::Ed25519Signer recipient{crypto::random_secret()};
    host::Sealing sealing = sealing_for(state.range(0) - 1);
    sealing.recipients.push_back(recipient.id());
    const auto sealed = host::seal_letter(sealing, Bytes(kTextSize, 1));
    if (!sealed) return state.SkipWithError("it was refused");
    const gossip::SealedContext context{sealing.network, sealing.publisher, sealing.topic,
                                        sealed->letter};
    while (state.KeepRunning())
        if (!gossip::open_sealed(context, sealed->payload, recipient))
            state.SkipWithError("it does not open");
}

}  // namespace

BENCHMARK(seal_message)->Arg(1)->Arg(100)->Arg(700);
BENCHMARK(open_message)->Arg(1)->Arg(100)->Arg(700);
