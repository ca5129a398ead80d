#include "base/byte_io.h"
#include "base/insist.h"
#include "crypto/hash.h"
#include "daemon/gossip/statements/durable/shelf.h"
#include "tests/fuzz/program.h"

// Kept messages, withdrawals, receipts and marks, each behind its size in one byte (255: the rest).
// Signatures are not checked, and body hashes are corrected: a member can sign anything.
namespace hearsay::gossip {
namespace {

constexpr std::size_t kBodyAt = 1 + 64 + 92;  // kind, signature, head

struct BlankSigner : crypto::Signer {
    crypto::NodeId id() const override { return {}; }
    crypto::Signature sign(ByteView) const override { return {}; }
};

void correct_hash(Bytes& record) {
    if (record.size() <= kBodyAt) return;
    const crypto::Hash hash = crypto::blake2b({ByteView(record).subspan(kBodyAt)});
    std::ranges::copy(hash.bytes, &record[kBodyAt - crypto::Hash::kSize]);
}

void check_statement(Bytes record) {
    const auto statement = KeptStatement::parse(record);
    if (!statement) return;
    const KeptMessage& says = statement->says;
    INSIST(says.ends_ms() >= says.created_ms && says.lifetime_ms <= KeptMessage::kLifetimeMsMax);
    if (statement->is_message()) {
        const KeptStatement again = KeptStatement::message(says, BlankSigner(), {});
        INSIST(again.says.name == says.name && again.says.topic == says.topic);
        INSIST(again.says.letter == says.letter);
        INSIST(text_of(again.says.payload) == text_of(says.payload));
        const KeptName withdrawal = statement->withdrawn(BlankSigner(), {}).name();
        INSIST(withdrawal.place == says.uid && withdrawal > statement->name());
    } else if (statement->kind == KeptStatement::Kind::receipt) {
        KeptMessage oldest;
        oldest.publisher = says.publisher;
        INSIST(!statement->covers(says) || statement->covers(oldest));
    }
    // The signed hash covers the whole body.
    record.resize(record.size() + 24);
    INSIST(!KeptStatement::parse(record));
}

// Hosts that hold the same statements agree, in whatever order those came and after a restart.
void check_shelf(const KeptRecords& records) {
    Shelf shelf, reversed, restarted;
    shelf.restore(records);
    reversed.restore({records.rbegin(), records.rend()});
    INSIST(shelf.sums().digest() == reversed.sums().digest());
    restarted.restore(shelf.records());
    INSIST(restarted.records() == shelf.records() && restarted.bytes() == shelf.bytes());
    for (const auto& [place, statement] : shelf.all()) restarted.erase(place);
    INSIST(restarted.bytes() == 0 && restarted.messages().empty());
    INSIST(restarted.sums().digest() == Shelf().sums().digest());
}

void check_records(fuzz::Program program) {
    KeptRecords records;
    while (!program.is_over()) {
        const std::size_t size = program.byte();
        const ByteView bytes = program.bytes(size == 255 ? SIZE_MAX : size);
        correct_hash(records.emplace_back(bytes.begin(), bytes.end()));
        check_statement(records.back());
    }
    check_shelf(records);
}

}  // namespace
}  // namespace hearsay::gossip

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::gossip::check_records(hearsay::fuzz::Program({data, size}));
    return 0;
}
