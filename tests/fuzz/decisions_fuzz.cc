#include <cstdlib>

#include "crypto/keeping.h"
#include "daemon/gossip/statements/access/decisions.h"

// Decisions, admissions among them, and tokens that strangers made. The signature is not looked at:
// whoever has the keeper key may sign nonsense too.
namespace hearsay::gossip {
namespace {

void require(bool holds) {
    if (!holds) std::abort();
}

// What is accepted says the same when it is written again, and merges without harm.
void check_decision(ByteView bytes) {
    static Decisions decisions;
    const auto decision = SignedDecision::parse(bytes);
    if (!decision) return;
    const Bytes again = decision->encode();
    require(std::equal(again.begin(), again.end(), bytes.begin(), bytes.end()));
    require(parse_decision(encode_decision(decision->says)) == decision->says);
    decisions.add(*decision);
    require(!decisions.add(*decision));
    decisions.check_invariants();
    if (decisions.size() > 1000) decisions = {};
}

void check_token(ByteView bytes) {
    const auto token = crypto::decode_any_token(text_of(bytes));
    if (!token) return;
    const std::string again = token->invitation
                                  ? crypto::encode_invitation(token->network, *token->invitation)
                                  : crypto::encode_token(token->network);
    require(crypto::decode_any_token(again).has_value());
}

}  // namespace
}  // namespace hearsay::gossip

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) return 0;
    const hearsay::ByteView bytes(data + 1, size - 1);
    switch (data[0] % 2) {
        case 0:
            hearsay::gossip::check_decision(bytes);
            break;
        case 1:
            hearsay::gossip::check_token(bytes);
            break;
    }
    return 0;
}
