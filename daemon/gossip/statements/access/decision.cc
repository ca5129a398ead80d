#include "daemon/gossip/statements/access/decision.h"

#include <algorithm>

#include "base/byte_io.h"
#include "crypto/keeping.h"
#include "daemon/gossip/types/user_name.h"
#include "wire/signed_bytes.h"

namespace hearsay::gossip {
namespace {

constexpr std::uint8_t kFlagOut = 1;
constexpr std::uint8_t kFlagPassing = 2;
constexpr std::uint8_t kFlagDetail = 4;
constexpr std::uint8_t kFlagMerged = 8;
constexpr std::uint8_t kFlagUser = 16;
constexpr std::size_t kHostNameSizeMax = 63;  // as in a presence

bool is_about_key(About about) {
    return about == About::host || about == About::roles || about == About::invitation ||
           about == About::keeper;
}

bool is_subject_of(About about, std::string_view subject) {
    if (is_about_key(about)) return subject.size() == crypto::NodeId::kSize;
    if (about == About::admission) return subject.size() == 2 * crypto::NodeId::kSize;
    if (about == About::closing || about == About::secrets) return subject == "network";
    if (about == About::topics) return wire::is_valid_topic(subject);
    return !subject.empty();  // a later version's
}

bool are_in_order(const std::vector<std::string>& roles) {
    return std::adjacent_find(roles.begin(), roles.end(), std::greater_equal<>()) == roles.end();
}

// A pattern for which no role is named would silence everybody: nobody means that.
bool makes_sense(const Decision& decision) {
    if (!is_subject_of(decision.about, decision.subject)) return false;
    if (!decision.name.empty() && !wire::is_valid_topic(decision.name)) return false;
    if (decision.about == About::topics && !decision.is_out && decision.roles.empty()) return false;
    return std::all_of(decision.roles.begin(), decision.roles.end(), is_valid_role) &&
           are_in_order(decision.roles);
}

void write_text(ByteWriter& writer, std::string_view text) {
    writer.u8(static_cast<std::uint8_t>(text.size()));
    writer.bytes(bytes_of(text));
}

std::string read_text(ByteReader& reader) {
    return std::string(text_of(reader.bytes(reader.u8())));
}

}  // namespace

std::string subject_of(const crypto::NodeId& key) { return std::string(text_of(key.view())); }

crypto::NodeId key_of(const Decision& decision) {
    return crypto::NodeId::from(bytes_of(decision.subject));
}

crypto::NodeId invitation_of(const Decision& decision) {
    return crypto::NodeId::from(bytes_of(decision.subject).subspan(crypto::NodeId::kSize));
}

std::string subject_of_admission(const crypto::NodeId& host, const crypto::NodeId& invitation) {
    return subject_of(host) + subject_of(invitation);
}

bool is_valid_role(std::string_view role) {
    if (role.empty() || role.size() > kRoleSizeMax) return false;
    return std::all_of(role.begin(), role.end(), [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
    });
}

Bytes encode_decision(const Decision& decision) {
    Bytes body;
    ByteWriter writer(body);
    writer.u8(static_cast<std::uint8_t>(decision.about));
    writer.u8(static_cast<std::uint8_t>(
        (decision.is_out ? kFlagOut : 0) | (decision.is_passing ? kFlagPassing : 0) |
        (decision.detail.empty() ? 0 : kFlagDetail) | (decision.is_merged ? kFlagMerged : 0) |
        (decision.user.empty() ? 0 : kFlagUser)));
    writer.u64(decision.number);
    writer.u64(decision.decided_ms);
    writer.u64(decision.limit);
    write_text(writer, decision.subject);
    write_text(writer, decision.name);
    writer.u8(static_cast<std::uint8_t>(decision.roles.size()));
    for (const std::string& role : decision.roles) write_text(writer, role);
    if (!decision.detail.empty()) {
        writer.u16(static_cast<std::uint16_t>(decision.detail.size()));
        writer.bytes(decision.detail);
    }
    if (!decision.user.empty()) write_user_name(writer, decision.user);
    return body;
}

std::optional<Decision> parse_decision(ByteView body) {
    if (body.size() > kDecisionSizeMax - crypto::Signature::kSize) return std::nullopt;
    ByteReader reader(body);
    Decision decision;
    decision.about = About{reader.u8()};
    const std::uint8_t flags = reader.u8();
    decision.is_out = (flags & kFlagOut) != 0;
    decision.is_passing = (flags & kFlagPassing) != 0;
    decision.is_merged = (flags & kFlagMerged) != 0;
    decision.number = reader.u64();
    decision.decided_ms = reader.u64();
    decision.limit = reader.u64();
    decision.subject = read_text(reader);
    decision.name = read_text(reader);
    const std::size_t count = reader.u8();
    if (count > kRolesMax || decision.name.size() > kHostNameSizeMax) return std::nullopt;
    for (std::size_t i = 0; i < count; ++i) decision.roles.push_back(read_text(reader));
    const ByteView detail = reader.bytes((flags & kFlagDetail) != 0 ? reader.u16() : 0);
    decision.detail.assign(detail.begin(), detail.end());
    if (!reader.ok() || !makes_sense(decision)) return std::nullopt;
    if ((flags & kFlagUser) != 0) decision.user = read_user_name(reader);
    return decision;
}

Bytes signed_bytes_of(ByteView body, const crypto::NetworkId& network) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.bytes(crypto::kDecisionLabel.view());
    writer.bytes(network.view());
    writer.bytes(body);
    return bytes;
}

SignedDecision SignedDecision::make(const Decision& decision, const crypto::Signer& signer,
                                    const crypto::NetworkId& network) {
    SignedDecision made;
    made.body = encode_decision(decision);
    made.signature = signer.sign(signed_bytes_of(made.body, network));
    made.says = decision;
    return made;
}

Bytes SignedDecision::encode() const {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.bytes(signature.view());
    writer.bytes(body);
    return bytes;
}

std::optional<SignedDecision> SignedDecision::parse(ByteView bytes) {
    if (bytes.size() < crypto::Signature::kSize) return std::nullopt;
    const ByteView body = bytes.subspan(crypto::Signature::kSize);
    auto says = parse_decision(body);
    if (!says) return std::nullopt;
    return SignedDecision{
        crypto::Signature::from(bytes), {body.begin(), body.end()}, std::move(*says)};
}

bool outweighs(const SignedDecision& one, const SignedDecision& other) {
    if (one.says.number != other.says.number) return one.says.number > other.says.number;
    if (one.says.is_out != other.says.is_out) return one.says.is_out;
    return one.body > other.body;
}

}  // namespace hearsay::gossip
