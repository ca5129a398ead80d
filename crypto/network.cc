#include "crypto/network.h"

#include "base/byte_io.h"
#include "base/insist.h"
#include "crypto/hash.h"
#include "crypto/keeping.h"
#include "crypto/keyed_hash.h"

namespace hearsay::crypto {

namespace {

constexpr std::string_view kTokenPrefix = "hearsay1-";
// The prefix without what programs change or take away. No token has another 1.
constexpr std::string_view kTokenMark = "hearsay1";
constexpr std::string_view kTokenCharacters = "abcdefghijklmnopqrstuvwxyz234567";
constexpr std::uint8_t kVersion = 1;
constexpr std::uint8_t kInvitingVersion = 2;  // an invitation is behind the secrets
constexpr std::size_t kInvitationSize = Secret::kSize + NodeId::kSize;
constexpr std::uint8_t kOpenFlag = 1;
constexpr std::size_t kTokenChecksum = 4;
constexpr std::size_t kHead = 3;  // version, flags, name size
constexpr std::size_t kTokenBytesMax = kHead + kNetworkNameMax + NetworkId::kSize + 1 +
                                       kNetworkSecretsMax * Secret::kSize + kInvitationSize +
                                       kTokenChecksum;

// Past "ESC [ ... letter", what terminals are told and put around what is pasted.
std::size_t end_of_escape(std::string_view text, std::size_t at) {
    if (at + 1 >= text.size() || text[at + 1] != '[') return at;
    for (at += 2; at < text.size(); ++at)
        if (text[at] >= '@' && text[at] <= '~') break;
    return at;
}

// What a token could be made of, in small letters: base32 has no case. Line ends, quote signs,
// quotation marks, dashes and all bytes of other scripts and encodings are no part of any.
std::string letters_and_digits(std::string_view text) {
    std::string result;
    result.reserve(text.size());  // growing would leave unwiped copies of the secrets behind
    for (std::size_t i = 0; i < text.size(); ++i) {
        const char c = text[i];
        if (c == '\x1b') i = end_of_escape(text, i);
        if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9')) result += c;
        if (c >= 'A' && c <= 'Z') result += static_cast<char>(c - 'A' + 'a');
    }
    return result;
}

Hash derive_open(std::uint8_t purpose, std::string_view name) {
    return blake2b({kOpenNetworkLabel.view(), ByteView(&purpose, 1), bytes_of(name)});
}

bool follows_from_name(const Network& network) {
    if (network.secrets.size() != 1) return false;
    const Network open = Network::open(network.name);
    return network.id == open.id && network.secrets.front().equals(open.secrets.front());
}

bool is_checksum_right(ByteView token) {
    if (token.size() <= kTokenChecksum) return false;
    const ByteView body = token.first(token.size() - kTokenChecksum);
    const Hash hash = blake2b({kTokenLabel.view(), body});
    return std::equal(hash.bytes.begin(), hash.bytes.begin() + kTokenChecksum,
                      token.end() - kTokenChecksum);
}

// How many characters a token of this version has that begins with these; nullopt when they end
// before they say so. Whole groups of eight decode whatever follows them.
std::optional<std::size_t> characters_promised(std::string_view characters) {
    std::optional<Bytes> start = from_base32(characters.substr(0, characters.size() / 8 * 8));
    if (!start) return std::nullopt;
    ByteReader reader(*start);
    const std::size_t inviting = reader.u8() == kInvitingVersion ? kInvitationSize : 0;
    reader.bytes(kHead - 2);
    reader.bytes(reader.u8());
    reader.bytes(NetworkId::kSize);
    const std::size_t secrets = reader.u8();
    const std::size_t bytes =
        start->size() - reader.rest().size() + secrets * Secret::kSize + inviting + kTokenChecksum;
    const bool is_told = reader.ok();
    wipe(*start);
    return is_told ? std::optional((bytes * 8 + 4) / 5) : std::nullopt;
}

// The part in front whose checksum holds: all, or as much as it says it has when other words stand
// behind it. Empty: none does.
std::string_view whole_token(std::string_view characters) {
    for (const std::size_t size :
         {characters.size(), characters_promised(characters).value_or(characters.size())}) {
        if (size > characters.size()) continue;
        std::optional<Bytes> bytes = from_base32(characters.substr(0, size));
        const bool is_whole = bytes && is_checksum_right(*bytes);
        if (bytes) wipe(*bytes);
        if (is_whole) return characters.substr(0, size);
    }
    return {};
}

// What went wrong with a token whose checksum does not hold: the end missing, or a character
// changed.
TokenError blame(std::string_view characters) {
    const std::optional<std::size_t> promised = characters_promised(characters);
    const bool is_short = !promised || characters.size() < *promised;
    return is_short ? TokenError::truncated : TokenError::bad_checksum;
}

// The one whole token in a text of letters and digits.
Result<std::string_view, TokenError> find_token(std::string_view text) {
    TokenError error = !text.empty() && kTokenMark.starts_with(text) ? TokenError::truncated
                                                                     : TokenError::not_a_token;
    std::string_view found;
    for (auto at = text.find(kTokenMark); at != text.npos; at = text.find(kTokenMark)) {
        text.remove_prefix(at + kTokenMark.size());
        const std::size_t end = text.find_first_not_of(kTokenCharacters);
        const std::string_view characters = text.substr(0, end);
        const std::string_view whole = whole_token(characters);
        if (whole.empty() && error == TokenError::not_a_token) error = blame(characters);
        if (!found.empty() && !whole.empty() && whole != found) return TokenError::several;
        if (!whole.empty()) found = whole;
    }
    if (found.empty()) return error;
    return found;
}

Result<Token, TokenError> parse_token(ByteView token) {
    ByteReader reader(token.first(token.size() - kTokenChecksum));
    const std::uint8_t version = reader.u8();
    const std::uint8_t flags = reader.u8();
    const bool is_inviting = version == kInvitingVersion;
    if ((version != kVersion && !is_inviting) || (flags & ~kOpenFlag) != 0)
        return TokenError::bad_version;
    Token result;
    Network& network = result.network;
    network.is_open = (flags & kOpenFlag) != 0;
    network.name = std::string(text_of(reader.bytes(reader.u8())));
    network.id = reader.fixed<NetworkId>();
    const std::size_t count = reader.u8();
    if (!reader.ok() || !is_valid_network_name(network.name)) return TokenError::not_a_token;
    if (count == 0 || count > kNetworkSecretsMax) return TokenError::not_a_token;
    const std::size_t inviting = is_inviting ? kInvitationSize : 0;
    if (reader.rest().size() != count * Secret::kSize + inviting) return TokenError::not_a_token;
    for (std::size_t i = 0; i < count; ++i)
        network.secrets.emplace_back(reader.bytes(Secret::kSize));
    if (is_inviting) {
        Secret seed(reader.bytes(Secret::kSize));
        result.invitation = Invitation{std::move(seed), reader.fixed<NodeId>()};
    }
    if (network.is_open != follows_from_name(network)) return TokenError::not_a_token;
    return result;
}

std::string write_token(const Network& network, const Invitation* invitation) {
    INSIST(is_valid_network_name(network.name));
    INSIST(!network.secrets.empty() && network.secrets.size() <= kNetworkSecretsMax);
    Bytes token;
    token.reserve(kTokenBytesMax);  // growing would leave unwiped copies of the secrets behind
    ByteWriter writer(token);
    writer.u8(invitation == nullptr ? kVersion : kInvitingVersion);
    writer.u8(network.is_open ? kOpenFlag : 0);
    writer.u8(static_cast<std::uint8_t>(network.name.size()));
    writer.bytes(bytes_of(network.name));
    writer.bytes(network.id.view());
    writer.u8(static_cast<std::uint8_t>(network.secrets.size()));
    for (const Secret& secret : network.secrets) writer.bytes(secret.view());
    if (invitation != nullptr) {
        writer.bytes(invitation->seed.view());
        writer.bytes(invitation->keeper.view());
    }
    const Hash checksum = blake2b({kTokenLabel.view(), token});
    writer.bytes(checksum.view().first(kTokenChecksum));
    std::string text(kTokenPrefix);
    text += base32(token);
    wipe(token);
    return text;
}

}  // namespace

Network Network::clone() const {
    Network copy;
    copy.name = name;
    copy.id = id;
    copy.is_open = is_open;
    for (const Secret& secret : secrets) copy.secrets.push_back(secret.clone());
    return copy;
}

Network Network::create(std::string name, Random& random) {
    INSIST(is_valid_network_name(name));
    Network network;
    network.name = std::move(name);
    random.fill(network.id.mutable_view());
    network.secrets.push_back(random.secret());
    return network;
}

Network Network::open(std::string name) {
    INSIST(is_valid_network_name(name));
    Network network;
    network.id = NetworkId::from(derive_open(0, name).view());
    network.secrets.emplace_back(derive_open(1, name).view());
    network.name = std::move(name);
    network.is_open = true;
    return network;
}

bool is_valid_network_name(std::string_view name) {
    if (name.empty() || name.size() > kNetworkNameMax) return false;
    return std::all_of(name.begin(), name.end(), [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-';
    });
}

std::string encode_token(const Network& network) { return write_token(network, nullptr); }

std::string encode_invitation(const Network& network, const Invitation& invitation) {
    return write_token(network, &invitation);
}

// Whoever asks for a network alone would not know what to do with an invitation.
Result<Network, TokenError> decode_token(std::string_view text) {
    Result<Token, TokenError> token = decode_any_token(text);
    if (!token) return token.error();
    if (token->invitation) return TokenError::bad_version;
    return std::move((*token).network);
}

Result<Token, TokenError> decode_any_token(std::string_view text) {
    std::string characters = letters_and_digits(text);
    const Result<std::string_view, TokenError> token = find_token(characters);
    Result<Token, TokenError> result = TokenError::not_a_token;
    if (token) {
        std::optional<Bytes> bytes = from_base32(*token);
        result = parse_token(*bytes);
        wipe(*bytes);
    } else {
        result = token.error();
    }
    wipe({reinterpret_cast<std::uint8_t*>(characters.data()), characters.size()});
    return result;
}

Secret invitation_seed(const Secret& keeper, std::uint64_t made_ms) {
    Bytes time;
    ByteWriter(time).u64(made_ms);
    Secret seed;
    keyed_blake2b(seed.mutable_view(), keeper.view(), {kInvitationLabel.view(), time});
    return seed;
}

NetworkId kept_network_id(const NodeId& keeper) {
    return NetworkId::from(blake2b({kKeptNetworkLabel.view(), keeper.view()}).view());
}

std::uint64_t network_tag(const NetworkId& id) {
    return ByteReader(blake2b({kNetworkTagLabel.view(), id.view()}).view()).u64();
}

std::string network_tag_text(const NetworkId& id) {
    Bytes tag;
    ByteWriter(tag).u64(network_tag(id));
    return to_hex(tag);
}

Mac network_mac(const Secret& secret, const Label& purpose, const NetworkId& id, ByteView bytes) {
    Mac mac;
    keyed_blake2b(mac.mutable_view(), secret.view(), {purpose.view(), id.view(), bytes});
    return mac;
}

}  // namespace hearsay::crypto
