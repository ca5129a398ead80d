#include <fstream>
#include <map>
#include <numeric>

#include "crypto/ed25519.h"
#include "daemon/gossip/messages/batch/unsealer.h"
#include "daemon/gossip/statements/presence.h"
#include "daemon/gossip/types/sealed.h"
#include "tests/catch.h"
#include "tests/support/paths.h"

// tests/vectors/sealed.txt, which the second implementation has computed.
namespace hearsay::gossip {
namespace {

Bytes sealed_vector(const std::string& name) {
    std::ifstream file(vector_path("sealed.txt"));
    std::string line;
    while (std::getline(file, line) && !line.starts_with(name + " ")) {
    }
    REQUIRE(file);
    return crypto::from_hex(line.substr(name.size() + 1)).value();
}

Bytes thirty_two_from(std::uint8_t first) {
    Bytes bytes(32);
    std::iota(bytes.begin(), bytes.end(), first);
    return bytes;
}

TEST_CASE("golden: sealed messages open for their recipients", "[sealed]") {
    const auto network = crypto::NetworkId::from(thirty_two_from(0x10));
    const crypto::Ed25519Signer publisher{crypto::Secret(thirty_two_from(0x20))};
    const crypto::Ed25519Signer first{crypto::Secret(thirty_two_from(0x40))};
    const crypto::Ed25519Signer second{crypto::Secret(thirty_two_from(0x60))};
    const crypto::NodeId sender = publisher.id();
    const std::map<std::string, std::string> topics{
        {"message", "news"}, {"question", "hearsay/run"}, {"answer", ""}};
    for (const auto& [name, topic] : topics) {
        INFO(name);
        const Letter letter = decode_letter(sealed_vector(name + ".letter")).value();
        CHECK(letter.is_sealed);
        CHECK(letter.user == (name == "question" ? "ann" : ""));
        CHECK(encode_letter(letter) == sealed_vector(name + ".letter"));
        const SealedContext context{network, sender, topic, letter};
        CHECK(context.encode() == sealed_vector(name + ".context"));
        const Bytes payload = sealed_vector(name + ".payload");
        CHECK(text_of(open_sealed(context, payload, first).value()) == "for your eyes");
        CHECK(open_sealed(context, payload, second).has_value() == (name != "answer"));
        CHECK_FALSE(open_sealed(context, payload, publisher));
        CHECK_FALSE(open_sealed(context, sealed_vector("uncommitted.payload"), first));

        const Letter shared = decode_letter(sealed_vector("shared." + name + ".letter")).value();
        CHECK(encode_letter(shared) == sealed_vector("shared." + name + ".letter"));
        const Bytes shared_payload = sealed_vector("shared." + name + ".payload");
        Delivery message;
        message.publisher = sender;
        message.topic = topic;
        message.payload = shared_payload;
        message.letter = &shared;
        Unsealer unsealer;
        CHECK_FALSE(unsealer.open(network, publisher, {&message, 1}));
        REQUIRE(unsealer.open(network, first, {&message, 1}));
        CHECK(text_of(message.payload) == "for your eyes");
        CHECK(crypto::to_hex(message.headers()) == "016e010076");
    }
}

TEST_CASE("golden: the user of a letter and the features of a presence", "[sealed]") {
    Letter letter;
    letter.to = {"@ops"};
    letter.user = "ann";
    CHECK(encode_letter(letter) == sealed_vector("plain.letter"));
    const Presence presence{"db1", "x", {Endpoint::ipv4(10, 0, 0, 1, 4327)}, {}, 1};
    CHECK(encode_presence(presence) == sealed_vector("presence"));
}

}  // namespace
}  // namespace hearsay::gossip
