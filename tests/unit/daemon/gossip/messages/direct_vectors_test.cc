#include <fstream>
#include <numeric>

#include "daemon/gossip/types/letter.h"
#include "tests/catch.h"
#include "tests/support/paths.h"
#include "wire/direct.h"
#include "wire/plaintext.h"

namespace hearsay::gossip {
namespace {

Bytes direct_vector(const std::string& name) {
    std::ifstream file(vector_path("direct.txt"));
    std::string line;
    while (std::getline(file, line) && !line.starts_with(name + " ")) continue;
    REQUIRE(file);
    return crypto::from_hex(line.substr(name.size() + 1)).value();
}

template <typename Fixed>
Fixed fixed_from(std::uint8_t first) {
    Fixed result;
    std::iota(result.bytes.begin(), result.bytes.end(), first);
    return result;
}

TEST_CASE("golden: what a direct link carries", "[direct]") {
    constexpr std::uint64_t kSession = 0x0807060504030201;
    const auto sender = fixed_from<crypto::NodeId>(0x40);
    const auto recipient = fixed_from<crypto::NodeId>(0x80);
    Letter question;
    question.kind = Letter::Kind::question;
    question.patience_ms = 2000;
    Bytes body;
    wire::append_direct_entry(
        {5, 1'700'000'000'000, "price", encode_letter(question), bytes_of("A-17")}, body);
    CHECK(body == direct_vector("body"));
    CHECK(wire::direct_signed_bytes(fixed_from<crypto::NetworkId>(0x10),
                                    {sender, recipient, kSession, 3},
                                    body) == direct_vector("signed"));
    Bytes frame;
    wire::encode_segment(3, body, 0, frame);
    alignas(8) std::array<std::uint8_t, wire::kPlaintextSizeDefault> plain;
    wire::PlaintextWriter writer(plain);
    writer.add_extra(wire::Extra::unsigned_segment, frame);
    CHECK(std::ranges::equal(writer.written(), direct_vector("unsigned_plaintext")));
    CHECK(std::ranges::equal(wire::decode_segment(frame, false).value().bytes, body));
    CHECK_FALSE(wire::decode_segment(frame));  // too short for a signature
    body.insert(body.begin(), wire::kSegmentSize, 0);
    Bytes segment;
    wire::encode_segment(3, body, 1, segment);
    CHECK(segment == direct_vector("last_segment"));
    CHECK(wire::decode_segment(segment).value().batch_size == body.size());
    CHECK(std::ranges::equal(wire::direct_uid(sender, 5).view(), direct_vector("uid")));

    question.is_for_one = true;
    question.epoch = 7;
    question.resent = {first_bytes_of(recipient), kSession, 3, 5};
    Letter cancel;
    cancel.kind = Letter::Kind::reminder;
    cancel.question.uid = wire::direct_uid(sender, 5);
    cancel.silent = {first_bytes_of(recipient)};
    cancel.is_cancel = true;
    for (const auto& [letter, name] : {std::pair(question, "resent"), {cancel, "cancellation"}}) {
        CHECK(encode_letter(letter) == direct_vector(name));
        CHECK(decode_letter(direct_vector(name)) == letter);
    }
}

}  // namespace
}  // namespace hearsay::gossip
