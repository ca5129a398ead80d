#include "daemon/gossip/types/letter.h"

#include <algorithm>

#include "base/byte_io.h"
#include "crypto/sealed.h"
#include "daemon/gossip/types/user_name.h"
#include "wire/limits.h"

namespace hearsay::gossip {
namespace {

constexpr std::uint8_t kLetterFlagSealed = 1;
constexpr std::uint8_t kLetterFlagMoreHosts = 2;
constexpr std::uint8_t kLetterFlagSharedKey = 2;  // in a sealed letter, which has no more_hosts
constexpr std::uint8_t kLetterFlagNamed = 4;
constexpr std::uint8_t kLetterFlagHeaders = 8;
constexpr std::uint8_t kLetterFlagForOne = 16;  // of an answer: is_unstarted
// `is_again` of a question: its asker has sent it to this host before. An answer has a byte for it.
constexpr std::uint8_t kLetterFlagAgain = 32;
constexpr std::uint8_t kLetterFlagEpoch = 64;
constexpr std::uint8_t kLetterFlagResent = 128;

void write_letter_hosts(ByteWriter& writer, const std::vector<std::uint64_t>& hosts) {
    writer.u16(static_cast<std::uint16_t>(hosts.size()));
    for (const std::uint64_t host : hosts) writer.u64(host);
}

// False: damaged, and `hosts` stays empty.
bool read_letter_hosts(ByteReader& reader, std::size_t count_max,
                       std::vector<std::uint64_t>& hosts) {
    const std::size_t count = reader.u16();
    if (count > count_max || reader.rest().size() < count * sizeof(std::uint64_t)) return false;
    for (std::size_t i = 0; i < count; ++i) hosts.push_back(reader.u64());
    return true;
}

void write_letter_names(ByteWriter& writer, const std::vector<Letter::Named>& named) {
    writer.u16(static_cast<std::uint16_t>(named.size()));
    for (const auto& [key, name] : named) {
        writer.bytes(key.view());
        writer.u8(static_cast<std::uint8_t>(name.size()));
        writer.bytes(bytes_of(name));
    }
}

void write_letter_tail(ByteWriter& writer, const Letter& letter) {
    const bool is_asked_again = letter.kind == Letter::Kind::question && letter.is_again;
    const int flags = (letter.is_sealed ? kLetterFlagSealed : 0) |
                      (letter.more_hosts.empty() ? 0 : kLetterFlagMoreHosts) |
                      (letter.has_shared_key() ? kLetterFlagSharedKey : 0) |
                      (letter.named.empty() ? 0 : kLetterFlagNamed) |
                      (letter.headers.empty() ? 0 : kLetterFlagHeaders) |
                      (letter.is_for_one || letter.is_unstarted ? kLetterFlagForOne : 0) |
                      (is_asked_again ? kLetterFlagAgain : 0) |
                      (letter.epoch != 0 ? kLetterFlagEpoch : 0) |
                      (letter.resent ? kLetterFlagResent : 0);
    if (flags == 0 && letter.user.empty()) return;
    writer.u8(static_cast<std::uint8_t>(flags));
    write_user_name(writer, letter.user);
    if (letter.is_sealed) write_letter_hosts(writer, letter.recipients);
    if (!letter.more_hosts.empty()) write_letter_hosts(writer, letter.more_hosts);
    if (!letter.named.empty()) write_letter_names(writer, letter.named);
    if (!letter.headers.empty()) {
        writer.u16(static_cast<std::uint16_t>(letter.headers.size()));
        writer.bytes(letter.headers);
    }
    if (letter.is_sealed && letter.kind == Letter::Kind::message &&
        (!letter.job_headers.empty() || letter.has_shared_key())) {
        writer.u16(static_cast<std::uint16_t>(letter.job_headers.size()));
        writer.bytes(letter.job_headers);
    }
    if (letter.epoch != 0) writer.u64(letter.epoch);
    if (letter.resent) {
        writer.u64(letter.resent->host);
        writer.u64(letter.resent->session);
        writer.u32(letter.resent->batch);
        writer.u64(letter.resent->nonce);
    }
    writer.bytes(letter.shared_head);
}

// False: it is not known where they end.
bool read_letter_names(ByteReader& reader, std::vector<Letter::Named>& named) {
    const std::size_t count = reader.u16();
    for (std::size_t i = 0; i < std::min(count, Letter::kNamedMax); ++i) {
        const auto key = reader.fixed<crypto::NodeId>();
        const std::string_view name = text_of(reader.bytes(reader.u8()));
        if (!reader.ok()) return false;
        named.push_back({key, std::string(name)});
    }
    return count <= Letter::kNamedMax;
}

// A damaged tail does not make a letter invalid, or this host would refuse kept messages that older
// ones hold. If it is sealed it is then for nobody.
void read_letter_tail(ByteReader reader, Letter& letter) {
    const std::uint8_t flags = reader.u8();
    const bool has_flag = (flags & kLetterFlagSealed) != 0;
    letter.user = read_user_name(reader);
    letter.is_sealed = has_flag && reader.ok() &&
                       (letter.kind == Letter::Kind::answer || letter.to == sealed_words());
    (letter.kind == Letter::Kind::answer ? letter.is_unstarted : letter.is_for_one) =
        (flags & kLetterFlagForOne) != 0 && reader.ok();
    if (letter.kind == Letter::Kind::question)
        letter.is_again = letter.is_for_one && (flags & kLetterFlagAgain) != 0;
    if (has_flag) {
        if (!letter.is_sealed ||
            !read_letter_hosts(reader, kSealedRecipientsMax, letter.recipients))
            return;
    } else {
        if ((flags & kLetterFlagMoreHosts) != 0 &&
            !read_letter_hosts(reader, Letter::kMoreHostsMax, letter.more_hosts))
            return;
        std::ranges::sort(letter.more_hosts);
        if ((flags & kLetterFlagNamed) != 0 && !read_letter_names(reader, letter.named)) return;
    }
    if ((flags & kLetterFlagHeaders) != 0) {
        const ByteView headers = reader.bytes(reader.u16());
        letter.headers.assign(headers.begin(), headers.end());
    }
    if (letter.is_sealed && letter.kind == Letter::Kind::message) {
        const ByteView headers = reader.bytes(reader.u16());
        letter.job_headers.assign(headers.begin(), headers.end());
    }
    const bool is_question = letter.kind == Letter::Kind::question;
    if (is_question && (flags & kLetterFlagEpoch) != 0) letter.epoch = reader.u64();
    if (is_question && (flags & kLetterFlagResent) != 0) {
        const Letter::Resent resent{reader.u64(), reader.u64(), reader.u32(), reader.u64()};
        if (reader.ok()) letter.resent = resent;
    }
    if (!letter.is_sealed || (flags & kLetterFlagSharedKey) == 0) return;
    const ByteView head = reader.bytes(crypto::sealed_head_size(letter.recipients.size()));
    if (reader.ok()) letter.shared_head.assign(head.begin(), head.end());
}

}  // namespace

const crypto::NodeId* Letter::key_named(std::string_view name) const {
    const auto found = std::ranges::find(named, name, &Named::name);
    return name.empty() || found == named.end() ? nullptr : &found->key;
}

std::uint64_t first_bytes_of(const crypto::NodeId& host) { return ByteReader(host.view()).u64(); }

std::string key_prefix_text(std::uint64_t first_bytes) {
    constexpr std::size_t kWholeCharacters = 64 / 5;  // of base32
    Bytes key;
    ByteWriter(key).u64(first_bytes);
    key.resize(crypto::NodeId::kSize);
    return crypto::to_text(crypto::NodeId::from(key)).substr(0, kWholeCharacters);
}

const std::vector<std::string>& sealed_words() {
    static const std::vector<std::string> kWords{"!sealed"};
    return kWords;
}

Bytes encode_letter(const Letter& letter) {
    Bytes bytes;
    encode_letter(letter, letter.patience_ms, bytes);
    return bytes;
}

void encode_letter(const Letter& letter, std::uint32_t patience_ms, Bytes& out) {
    out.clear();
    ByteWriter writer(out);
    writer.u8(static_cast<std::uint8_t>(letter.kind));
    if (letter.kind == Letter::Kind::answer) {
        writer.bytes(letter.asker.view());
        writer.bytes(letter.question.uid.view());
        writer.u32(letter.question.index);
        writer.u8(static_cast<std::uint8_t>(letter.outcome));
        writer.u8(letter.is_again ? 1 : 0);
        return write_letter_tail(writer, letter);
    }
    if (letter.kind == Letter::Kind::reminder) {
        writer.bytes(letter.question.uid.view());
        writer.u32(letter.question.index);
        writer.u8(static_cast<std::uint8_t>(letter.silent.size()));
        for (const std::uint64_t host : letter.silent) writer.u64(host);
        if (letter.is_cancel) writer.u8(1);
        return;
    }
    writer.u32(patience_ms);
    const std::vector<std::string>& words = letter.is_sealed ? sealed_words() : letter.to;
    writer.u8(static_cast<std::uint8_t>(words.size()));
    for (const std::string& word : words) {
        writer.u8(static_cast<std::uint8_t>(word.size()));
        writer.bytes(bytes_of(word));
    }
    write_letter_tail(writer, letter);
}

std::optional<Letter> decode_letter(ByteView bytes) {
    ByteReader reader(bytes);
    Letter letter;
    letter.kind = Letter::Kind{reader.u8()};
    if (letter.kind == Letter::Kind::answer) {
        letter.asker = reader.fixed<crypto::NodeId>();
        letter.question.uid = reader.fixed<crypto::Uid>();
        letter.question.index = reader.u32();
        letter.outcome = Letter::Outcome{reader.u8()};
        letter.is_again = reader.u8() != 0;
        if (!reader.ok() || letter.outcome > Letter::Outcome::nobody) return std::nullopt;
        read_letter_tail(reader, letter);
        return letter;
    }
    if (letter.kind == Letter::Kind::reminder) {
        letter.question.uid = reader.fixed<crypto::Uid>();
        letter.question.index = reader.u32();
        const std::size_t count = reader.u8();
        for (std::size_t i = 0; i < count; ++i) letter.silent.push_back(reader.u64());
        if (!reader.ok()) return std::nullopt;
        letter.is_cancel = reader.u8() == 1;
        return letter;
    }
    if (letter.kind != Letter::Kind::message && letter.kind != Letter::Kind::question)
        return std::nullopt;
    letter.patience_ms = reader.u32();
    const std::size_t count = reader.u8();
    if (count > Letter::kWordsMax) return std::nullopt;
    for (std::size_t i = 0; i < count; ++i) {
        const std::size_t size = reader.u8();
        letter.to.emplace_back(text_of(reader.bytes(size)));
    }
    if (!reader.ok()) return std::nullopt;
    read_letter_tail(reader, letter);
    return letter;
}

bool is_long_answer(const Letter& letter, std::size_t payload_size) {
    // The rest of a sealed answer's letter has 69 bytes, and the sizes in a body take a few more.
    constexpr std::size_t kOverheadMax = 96;
    return payload_size + letter.bulk() + kOverheadMax > wire::kChunkBudget;
}

bool is_for(const Addressee& host, const Letter& letter) {
    if (letter.kind == Letter::Kind::answer) return letter.asker == host.id;
    if (letter.kind == Letter::Kind::reminder)
        return (letter.is_cancel && letter.silent.empty()) ||
               std::ranges::count(letter.silent, first_bytes_of(host.id)) > 0;
    if (letter.resent && letter.resent->host != first_bytes_of(host.id)) return false;
    if (letter.is_sealed) return std::ranges::count(letter.recipients, first_bytes_of(host.id)) > 0;
    return is_meant(host, letter.to) ||
           std::ranges::binary_search(letter.more_hosts, first_bytes_of(host.id));
}

bool is_meant(const Addressee& host, std::span<const std::string> to) {
    if (to.empty()) return true;
    const std::string key = crypto::to_text(host.id);
    return std::any_of(to.begin(), to.end(), [&](const std::string& word) {
        if (word.starts_with('@'))
            return std::find(host.roles.begin(), host.roles.end(), word.substr(1)) !=
                   host.roles.end();
        const std::size_t equals = word.find('=');
        if (equals == std::string::npos) return word == key;
        return std::any_of(host.tags.begin(), host.tags.end(), [&](const config::Tag& tag) {
            return word.compare(0, equals, tag.key) == 0 &&
                   word.compare(equals + 1, std::string::npos, tag.value) == 0;
        });
    });
}

}  // namespace hearsay::gossip
