#include "daemon/gossip/statements/durable/kept_statement.h"

#include "base/byte_io.h"
#include "base/insist.h"
#include "config/validate.h"
#include "crypto/hash.h"
#include "crypto/labels.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

constexpr crypto::Label kKeptLabel = crypto::label("hearsay/v1/kept");
constexpr std::size_t kKeptHeadAt = 1 + crypto::Signature::kSize;
constexpr std::size_t kKeptHeadSize = 32 + 8 + 8 + 8 + 4 + 32;
constexpr std::size_t kGotSize = 24;
// So that no sum of times overflows.
constexpr std::uint64_t kKeptTimeMax = std::uint64_t{1} << 62;

ByteView kept_head_in(ByteView bytes) { return bytes.subspan(kKeptHeadAt, kKeptHeadSize); }

Bytes kept_head(const KeptMessage& says, ByteView body) {
    Bytes head;
    ByteWriter writer(head);
    writer.bytes(says.publisher.view());
    writer.u64(says.epoch);
    writer.u64(says.seq);
    writer.u64(says.created_ms);
    writer.u32(says.lifetime_ms);
    writer.bytes(crypto::blake2b({body}).view());
    return head;
}

Bytes kept_signed_bytes(KeptStatement::Kind kind, ByteView head, const crypto::NetworkId& network) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.bytes(kKeptLabel.view());
    writer.bytes(network.view());
    writer.u8(static_cast<std::uint8_t>(kind));
    writer.bytes(head);
    return bytes;
}

KeptStatement sign_kept(KeptStatement::Kind kind, ByteView head, ByteView body,
                        const crypto::Signer& signer, const crypto::NetworkId& network) {
    Bytes bytes;
    bytes.reserve(kKeptHeadAt + head.size() + body.size());
    ByteWriter writer(bytes);
    writer.u8(static_cast<std::uint8_t>(kind));
    writer.bytes(signer.sign(kept_signed_bytes(kind, head, network)).view());
    writer.bytes(head);
    writer.bytes(body);
    auto statement = KeptStatement::parse(std::move(bytes));
    INSIST(statement.has_value());
    return std::move(*statement);
}

bool read_kept_body(ByteReader& reader, KeptMessage& says) {
    says.name = text_of(reader.bytes(reader.u8()));
    if (!says.name.empty() && !config::is_valid_node_name(says.name)) return false;
    says.topic = text_of(reader.bytes(reader.u8()));
    auto letter = decode_letter(reader.bytes(reader.u16()));
    if (!reader.ok() || !letter || letter->kind != Letter::Kind::message) return false;
    says.letter = std::move(*letter);
    says.payload = reader.rest();
    return wire::is_valid_topic(says.topic) && says.lifetime_ms > wire::kLifetimeMsMax &&
           says.payload.size() <= KeptMessage::kPayloadSizeMax;
}

}  // namespace

std::optional<KeptStatement> KeptStatement::parse(Bytes bytes) {
    KeptStatement read;
    read.bytes = std::make_unique<const Bytes>(std::move(bytes));
    ByteReader reader(*read.bytes);
    read.kind = Kind{reader.u8()};
    read.signature = reader.fixed<crypto::Signature>();
    read.says.publisher = reader.fixed<crypto::NodeId>();
    read.says.epoch = reader.u64();
    read.says.seq = reader.u64();
    read.says.created_ms = reader.u64();
    read.says.lifetime_ms = reader.u32();
    const auto body_hash = reader.fixed<crypto::Hash>();
    const ByteView body = reader.rest();
    if (!reader.ok() || read.says.created_ms > kKeptTimeMax ||
        read.says.lifetime_ms > KeptMessage::kLifetimeMsMax)
        return std::nullopt;
    read.says.uid = read.kind == Kind::receipt ? place_of_receipt(read.says.publisher)
                                               : crypto::uid_of(kept_head_in(*read.bytes));
    if (read.is_withdrawal()) return body.empty() ? std::optional(std::move(read)) : std::nullopt;
    const bool is_good = read.kind == Kind::receipt
                             ? body.size() % kGotSize == 0 && body.size() <= kGotMax * kGotSize
                             : read.kind == Kind::message && read_kept_body(reader, read.says);
    if (!is_good || crypto::blake2b({body}) != body_hash) return std::nullopt;
    return read;
}

KeptStatement KeptStatement::message(const KeptMessage& says, const crypto::Signer& signer,
                                     const crypto::NetworkId& network) {
    const Bytes letter = encode_letter(says.letter);
    Bytes body;
    ByteWriter writer(body);
    for (const std::string_view text : {says.name, says.topic}) {
        writer.u8(static_cast<std::uint8_t>(text.size()));
        writer.bytes(bytes_of(text));
    }
    writer.u16(static_cast<std::uint16_t>(letter.size()));
    writer.bytes(letter);
    writer.bytes(says.payload);
    return sign_kept(Kind::message, kept_head(says, body), body, signer, network);
}

KeptStatement KeptStatement::receipt(const KeptMessage& head, const Got& got,
                                     const crypto::Signer& signer,
                                     const crypto::NetworkId& network) {
    Bytes body;
    ByteWriter writer(body);
    for (const auto& [publisher, last] : got) {
        if (body.size() == kGotMax * kGotSize) break;
        writer.u64(publisher);
        writer.u64(last.first);
        writer.u64(last.second);
    }
    return sign_kept(Kind::receipt, kept_head(head, body), body, signer, network);
}

KeptStatement KeptStatement::withdrawn(const crypto::Signer& signer,
                                       const crypto::NetworkId& network) const {
    return sign_kept(signer.id() == says.publisher ? Kind::withdrawal : Kind::keepers_withdrawal,
                     kept_head_in(*bytes), {}, signer, network);
}

crypto::Uid KeptStatement::place_of_receipt(const crypto::NodeId& host) {
    return crypto::uid_of(host.view());
}

KeptName KeptStatement::name() const {
    if (kind == Kind::receipt) return {says.uid, says.seq};
    return {says.uid, is_withdrawal() ? 2U : 1U};
}

bool KeptStatement::covers(const KeptMessage& kept) const {
    const std::uint64_t wanted = first_bytes_of(kept.publisher);
    ByteReader reader(ByteView(*bytes).subspan(kKeptHeadAt + kKeptHeadSize));
    while (!reader.rest().empty()) {
        ByteReader got(reader.bytes(kGotSize));
        if (got.u64() != wanted) continue;
        const std::uint64_t epoch = got.u64();
        return std::pair(epoch, got.u64()) >= std::pair(kept.epoch, kept.seq);
    }
    return false;
}

Bytes KeptStatement::signed_bytes(const crypto::NetworkId& network) const {
    return kept_signed_bytes(kind, kept_head_in(*bytes), network);
}

}  // namespace hearsay::gossip
