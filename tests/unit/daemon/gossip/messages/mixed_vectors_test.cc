#include <fstream>
#include <numeric>

#include "crypto/ed25519.h"
#include "daemon/gossip/messages/mixing.h"
#include "tests/catch.h"
#include "wire/signed_bytes.h"

// tests/vectors/mixed.txt, which the second implementation has computed.
namespace hearsay::gossip {
namespace {

Bytes mixed_vector(const std::string& name) {
    std::ifstream file(HEARSAY_VECTORS "/mixed.txt");
    std::string line;
    while (std::getline(file, line) && !line.starts_with(name + " ")) {
    }
    REQUIRE(file);
    return crypto::from_hex(line.substr(name.size() + 1)).value();
}

Bytes counting_from(std::uint8_t first, std::size_t size = 32) {
    Bytes bytes(size);
    std::iota(bytes.begin(), bytes.end(), first);
    return bytes;
}

Bytes signed_bytes_of(const Draft& draft, std::uint64_t seq, std::uint16_t flags) {
    const BuiltBatch built = draft.build();
    const wire::BatchHeader header{
        .publisher = crypto::Ed25519Signer(crypto::Secret(counting_from(0))).id(),
        .epoch = 1'700'000'000'000,
        .seq = seq,
        .created_ms = 1'700'000'001'234,
        .lifetime_ms = 60'000,
        .flags = flags,
        .body_size = static_cast<std::uint32_t>(built.body.size()),
        .topic = draft.topic};
    Bytes bytes;
    wire::write_signed_bytes(crypto::NetworkId::from(counting_from(0x40)), header, built.root,
                             bytes);
    return bytes;
}

TEST_CASE("golden: a mixed batch and a copy", "[mixing]") {
    Draft jobs{"jobs/1", 0, {}};
    jobs.add(bytes_of("one"));
    jobs.add(bytes_of("two"));
    Draft logs{"logs", 0, {}};
    logs.add(bytes_of("three"));
    CHECK(signed_bytes_of(logs, 10, wire::kFlagCopy) == mixed_vector("copy.signed"));
    jobs.add(logs);
    CHECK(jobs.build().body == mixed_vector("body"));
    CHECK(signed_bytes_of(jobs, 8, wire::kFlagMixed) == mixed_vector("signed"));
}

TEST_CASE("golden: the mixing notice and the feature", "[mixing]") {
    const MixingNotice notice{crypto::NodeId::from(counting_from(0)),
                              crypto::Uid::from(counting_from(0x10, 16)),
                              2,
                              {"jobs/*", "a"}};
    CHECK(encode_mixing_notice(notice) == mixed_vector("notice"));
    CHECK(encode_mixing_notice(decode_mixing_notice(mixed_vector("notice")).value()) ==
          mixed_vector("notice"));
    CHECK(decode_presence(mixed_vector("presence")).value().features == kFeatureReadsMixed);
}

}  // namespace
}  // namespace hearsay::gossip
