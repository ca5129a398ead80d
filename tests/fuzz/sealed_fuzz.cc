#include <cstdlib>
#include <numeric>

#include "base/byte_io.h"
#include "crypto/ed25519.h"
#include "crypto/random.h"
#include "daemon/gossip/messages/batch/unsealer.h"
#include "daemon/gossip/types/headers.h"

// A sealed message that a member has signed:  topic_size u8 | topic | letter_size u16 | letter |
// payload. The corpus holds those of tests/vectors/sealed.txt, whose keys are used here.
namespace hearsay::gossip {
namespace {

void require(bool holds) {
    if (!holds) std::abort();
}

Bytes counting_from(std::uint8_t first) {
    Bytes bytes(32);
    std::iota(bytes.begin(), bytes.end(), first);
    return bytes;
}

// Whatever opens is the text that was sealed, and was addressed to this host.
void check_sealed(ByteView bytes) {
    static const bool kIsReady = crypto::initialise();
    static const auto kNetwork = crypto::NetworkId::from(counting_from(0x10));
    static const crypto::Ed25519Signer kPublisher{crypto::Secret(counting_from(0x20))};
    static const crypto::Ed25519Signer kHost{crypto::Secret(counting_from(0x40))};
    require(kIsReady);
    ByteReader reader(bytes);
    const std::string_view topic = text_of(reader.bytes(reader.u8()));
    const auto letter = decode_letter(reader.bytes(reader.u16()));
    if (!letter) return;
    require(decode_letter(encode_letter(*letter)) == letter);
    require(letter->recipients.size() <= (letter->is_sealed ? kSealedRecipientsMax : 0));
    Delivery message;
    message.publisher = kPublisher.id();
    message.topic = topic;
    message.payload = reader.rest();
    message.letter = &*letter;
    Unsealer unsealer;
    if (!unsealer.open(kNetwork, kHost, {&message, 1})) return;
    message.letter = &unsealer.letter;
    const ByteView headers = message.headers();
    require(text_of(message.payload) == "for your eyes");
    require(headers.empty() ||
            decode_headers(headers).size() == (letter->has_shared_key() ? 1 : 2));
    require(letter->kind == Letter::Kind::answer || is_for({kHost.id(), {}, {}}, *letter));
}

}  // namespace
}  // namespace hearsay::gossip

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::gossip::check_sealed({data, size});
    return 0;
}
