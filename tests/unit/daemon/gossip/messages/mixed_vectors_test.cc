#include <fstream>
#include <numeric>

#include "crypto/ed25519.h"
#include "daemon/gossip/messages/publish/mixing.h"
#include "daemon/gossip/statements/catalog_exchange.h"
#include "daemon/gossip/types/headers.h"
#include "daemon/gossip/types/sealed.h"
#include "tests/catch.h"
#include "tests/support/paths.h"
#include "wire/signed_bytes.h"

// tests/vectors/mixed.txt and headers.txt, which the second implementation has computed.
namespace hearsay::gossip {
namespace {

Bytes mixed_vector(const std::string& name, const std::string& of = "mixed.txt") {
    std::ifstream file(vector_path(of));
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
    CHECK(decode_presence(mixed_vector("presence")).value().features == 64);
}

TEST_CASE("golden: the numbers of requests") {
    const Bytes bytes = mixed_vector("numbers", "request_numbers.txt");
    const RequestNumbers numbers{
        {crypto::NodeId::from(counting_from(0)), wire::kLetterEpoch | 1000}, {{1, 1}, {7, 300}}};
    CHECK(encode_request_numbers(numbers) == bytes);
    CHECK(encode_request_numbers(decode_request_numbers(bytes).value()) == bytes);
    CHECK(!decode_request_numbers(encode_request_numbers({{{}, 1000}, numbers.ranges})));
}

TEST_CASE("golden: checkpoints and start queries") {
    const StreamKey stream{crypto::NodeId::from(counting_from(0)), 1000};
    const std::chrono::seconds age(2);
    Bytes bytes = mixed_vector("request", "checkpoints.txt");
    CHECK(encode_checkpoint_request({{stream, 5, {7, 300}}, age, 5'000'000}) == bytes);
    CHECK(encode_checkpoint_request(decode_checkpoint_request(bytes).value()) == bytes);

    Checkpoint checkpoint{stream, 5, 9, {{}, {{"logs/*"}}}};
    checkpoint.topics.described.add({7, 300});
    checkpoint.topics.classes.front().numbers.add({8, 299});
    bytes = mixed_vector("checkpoint", "checkpoints.txt");
    CHECK(encode_checkpoint(checkpoint) == bytes);
    CHECK(encode_checkpoint(decode_checkpoint(bytes).value()) == bytes);

    const StreamKey origin{crypto::NodeId::from(counting_from(32)), 2000};
    bytes = mixed_vector("start_reply", "checkpoints.txt");
    CHECK(encode_start_query({stream, 7, origin, 5, age, true, {3, 63}}) == bytes);
    CHECK(encode_start_query(decode_start_query(bytes).value()) == bytes);
    ++bytes.back();  // no link has that slot
    CHECK(!decode_start_query(bytes));
}

TEST_CASE("golden: headers in a body and in a letter", "[headers]") {
    const Bytes headers = *encode_headers({{"Content-Type", "text/plain"}, {"n", ""}});
    CHECK(headers == mixed_vector("headers", "headers.txt"));
    Draft draft{"t", 0, {}};
    draft.add(bytes_of("one"), headers);
    draft.add(bytes_of("two"), headers);
    draft.add(bytes_of("three"));
    CHECK(draft.build().body == mixed_vector("body", "headers.txt"));
    const Bytes question = mixed_vector("question.letter", "headers.txt");
    Letter letter = decode_letter(question).value();
    CHECK(letter.headers == headers);
    CHECK(letter.is_for_one);
    CHECK(encode_letter(letter) == question);
    letter.more_hosts = {1, 2};
    letter.named = {{{}, "db1"}};
    CHECK(decode_letter(encode_letter(letter)) == letter);
    const Bytes again = mixed_vector("again.letter", "headers.txt");
    CHECK(decode_letter(again).value().is_again);
    CHECK(encode_letter(decode_letter(again).value()) == again);
}

TEST_CASE("golden: sealed headers open with their payload, and not if changed", "[headers]") {
    const auto network = crypto::NetworkId::from(counting_from(0x10));
    const crypto::NodeId sender = crypto::Ed25519Signer(crypto::Secret(counting_from(0x20))).id();
    const crypto::Ed25519Signer host{crypto::Secret(counting_from(0x40))};
    const Bytes payload = mixed_vector("message.payload", "sealed.txt");
    Letter letter = decode_letter(mixed_vector("sealed.letter", "headers.txt")).value();
    const SealedContext context{network, sender, "news", letter};
    Bytes headers;
    CHECK(text_of(open_sealed(context, payload, host, &headers).value()) == "for your eyes");
    CHECK(headers == mixed_vector("headers", "headers.txt"));
    letter.headers[0] ^= 1;
    CHECK_FALSE(open_sealed(context, payload, host, &headers));
    letter.headers.resize(3);
    CHECK_FALSE(open_sealed(context, payload, host, &headers));
}

TEST_CASE("a catalog is asked for and listed as in the vectors", "[sync]") {
    const Bytes request = mixed_vector("request", "catalogs.txt");
    CHECK(CatalogRequest{2, 7, 1000, 5}.encode() == request);
    CHECK(CatalogRequest::decode(request).value().encode() == request);
    CHECK_FALSE(CatalogRequest::decode(CatalogRequest{kCatalogCount}.encode()));
    const Bytes page = mixed_vector("page", "catalogs.txt");
    CHECK(CatalogPage{2, 7, {CatalogEntry::of(3, 6400, 9)}}.encode() == page);
    CHECK(CatalogPage::decode(page).value().encode() == page);
    CHECK_FALSE(CatalogPage::decode(ByteView(page).first(page.size() - 1)));
    CHECK_FALSE(CatalogPage::decode(CatalogPage{2, 7, {{2, 0}, {1, 0}}}.encode()));
}

}  // namespace
}  // namespace hearsay::gossip
