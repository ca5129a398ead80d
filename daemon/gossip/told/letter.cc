#include "daemon/gossip/told/letter.h"

#include <algorithm>

#include "base/byte_io.h"

namespace hearsay::gossip {

std::uint64_t first_bytes_of(const crypto::NodeId& host) { return ByteReader(host.view()).u64(); }

Bytes encode_letter(const Letter& letter) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.u8(static_cast<std::uint8_t>(letter.kind));
    if (letter.kind == Letter::Kind::answer) {
        writer.bytes(letter.asker.view());
        writer.bytes(letter.question.uid.view());
        writer.u32(letter.question.index);
        writer.u8(static_cast<std::uint8_t>(letter.outcome));
        writer.u8(letter.is_again ? 1 : 0);
        return bytes;
    }
    if (letter.kind == Letter::Kind::reminder) {
        writer.bytes(letter.question.uid.view());
        writer.u32(letter.question.index);
        writer.u8(static_cast<std::uint8_t>(letter.silent.size()));
        for (const std::uint64_t host : letter.silent) writer.u64(host);
        return bytes;
    }
    writer.u32(letter.patience_ms);
    writer.u8(static_cast<std::uint8_t>(letter.to.size()));
    for (const std::string& word : letter.to) {
        writer.u8(static_cast<std::uint8_t>(word.size()));
        writer.bytes(bytes_of(word));
    }
    return bytes;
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
        return letter;
    }
    if (letter.kind == Letter::Kind::reminder) {
        letter.question.uid = reader.fixed<crypto::Uid>();
        letter.question.index = reader.u32();
        const std::size_t count = reader.u8();
        for (std::size_t i = 0; i < count; ++i) letter.silent.push_back(reader.u64());
        return reader.ok() ? std::optional(std::move(letter)) : std::nullopt;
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
    return letter;
}

bool is_for(const Addressee& host, const Letter& letter) {
    if (letter.kind == Letter::Kind::answer) return letter.asker == host.id;
    if (letter.kind == Letter::Kind::reminder)
        return std::ranges::find(letter.silent, first_bytes_of(host.id)) != letter.silent.end();
    return is_meant(host, letter.to);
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
