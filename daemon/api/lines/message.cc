#include "daemon/api/lines/message.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

#include "api/json/writer.h"
#include "daemon/gossip/types/headers.h"

namespace hearsay::host {
namespace {

constexpr std::string_view kHead = R"({"event":"message",)";

void append_hex(std::string& out, ByteView bytes) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    out.resize(out.size() + 2 * bytes.size());
    char* next = out.data() + out.size() - 2 * bytes.size();
    for (const std::uint8_t byte : bytes) {
        *next++ = kDigits[byte >> 4];
        *next++ = kDigits[byte & 15];
    }
}

void append_field(std::string& out, std::string_view name, std::uint64_t value) {
    out += name;
    append_number(out, value);
}

void write_shared(const gossip::Delivery& delivery, ApiMessage& out) {
    const ApiMessage::Shared shared{
        delivery.publisher,   delivery.created, delivery.lifetime_ms, delivery.shown_epoch(),
        delivery.shown_seq(), delivery.hops,    delivery.may_repeat,  delivery.is_out_of_order};
    const auto before = std::exchange(out.shared, shared);
    if (before == shared) return;
    if (!before || before->publisher != shared.publisher)
        out.publisher_text = crypto::to_text(delivery.publisher);
    std::string& keys = out.last_keys;
    keys = R"(,"created":)";
    append_time(keys, delivery.created);
    keys += R"(,"lifetime":)";
    append_seconds(keys, std::chrono::milliseconds(delivery.lifetime_ms));
    append_field(keys, R"(,"epoch":)", shared.epoch);
    append_field(keys, R"(,"seq":)", shared.seq);
    append_field(keys, R"(,"hops":)", delivery.hops);
    keys += delivery.may_repeat ? R"(,"repeat":true)" : R"(,"repeat":false)";
    if (delivery.is_out_of_order) keys += R"(,"out_of_order":true)";
}

}  // namespace

void append_message_id(std::string& out, const gossip::MessageId& id) {
    append_hex(out, id.uid.view());
    out += '/';
    append_number(out, std::uint64_t{id.index});
}

std::string message_id_text(const gossip::MessageId& id) {
    std::string text;
    text.reserve(2 * id.uid.bytes.size() + 8);
    append_message_id(text, id);
    return text;
}

std::string_view MessageIdWriter::quoted(const gossip::MessageId& id) {
    constexpr std::size_t kIndexAt = 2 * crypto::Uid::kSize + 2;
    if (text_.empty() || id.uid != uid_) {
        uid_ = id.uid;
        text_ = '"' + message_id_text(id);
    }
    text_.resize(kIndexAt);
    append_number(text_, std::uint64_t{id.index});
    return text_ += '"';
}

std::optional<gossip::MessageId> message_id_from(std::string_view text) {
    const auto slash = text.find('/');
    if (slash != 2 * crypto::Uid::kSize) return std::nullopt;
    gossip::MessageId id;
    for (std::size_t at = 0; at < slash; at += 8) {
        std::uint32_t part = 0;
        const char* const digits = text.data() + at;
        if (std::from_chars(digits, digits + 8, part, 16).ptr != digits + 8) return std::nullopt;
        for (std::size_t i = 0; i < 4; ++i)
            id.uid.bytes[at / 2 + i] = static_cast<std::uint8_t>(part >> (24 - 8 * i));
    }
    const std::string_view index = text.substr(slash + 1);
    const char* const end = index.data() + index.size();
    const auto [stop, error] = std::from_chars(index.data(), end, id.index);
    if (error != std::errc() || stop != end) return std::nullopt;
    return id;
}

std::string headers_json(ByteView headers) {
    std::string text;
    for (const auto& [name, value] : gossip::decode_headers(headers)) {
        text += text.empty() ? '{' : ',';
        append_json_string(text, name);
        text += ':';
        append_json_string(text, value);
    }
    if (!text.empty()) text += '}';
    return text;
}

// The keys in docs/reference/API.md's order: clients may rely on a line being quick to scan.
void write_message(const gossip::Delivery& delivery, std::string_view name, std::string_view label,
                   ApiMessage& out) {
    write_shared(delivery, out);
    std::string& line = out.line;
    line.assign(kHead);
    line += R"("id":")";
    append_message_id(line, delivery.id);
    line += R"(","topic":)";
    append_json_string(line, delivery.topic);
    line += R"(,"publisher":")";
    line += out.publisher_text;
    line += R"(","name":)";
    append_json_string(line, name);
    line += R"(,"label":)";
    append_json_string(line, label);
    if (delivery.letter != nullptr && !delivery.letter->to.empty()) {
        line += R"(,"to":)";
        JsonWriter json(line);
        json.begin_array();
        for (const std::string& word : delivery.letter->to) json.text(word);
        json.end_array();
    }
    if (delivery.letter != nullptr && delivery.letter->is_sealed) line += R"(,"sealed":true)";
    if (delivery.letter != nullptr && !delivery.letter->user.empty()) {
        line += R"(,"user":)";
        append_json_string(line, delivery.letter->user);
    }
    if (const ByteView headers = delivery.headers(); !headers.empty())
        if (const std::string json = headers_json(headers); !json.empty())
            line.append(R"(,"headers":)").append(json);
    line += out.last_keys;
    out.entry_end = line.size();
    append_field(line, R"(,"size":)", delivery.payload.size());
    line += "}\n";
    out.payload = delivery.payload;
}

std::string_view ApiMessage::entry() const {
    return std::string_view(line).substr(kHead.size(), entry_end - kHead.size());
}

bool ApiBatch::continues(const gossip::Delivery& delivery) const {
    return run_size_ > 0 && !delivery.changes_topic && delivery.id.uid == last_.id.uid &&
           delivery.id.index == last_.id.index + 1 && delivery.hops == last_.hops &&
           delivery.may_repeat == last_.may_repeat &&
           delivery.is_out_of_order == last_.is_out_of_order;
}

void ApiBatch::add_to_run(gossip::DeliveryRun run) {
    for (const gossip::Delivery& one : run) {
        sizes_.push_back(one.payload.size());
        payloads_ += text_of(one.payload);
    }
    run_size_ += run.size();
    last_ = {run.back().id, run.back().hops, run.back().may_repeat, run.back().is_out_of_order};
}

std::pair<std::size_t, std::size_t> ApiBatch::part_until_full(gossip::DeliveryRun run) const {
    const std::size_t count_max = std::min(run.size(), kCountMax - sizes_.size());
    std::size_t count = 0;
    std::size_t added = 0;
    while (count < count_max && bytes() + added < kBytesMax)
        added += run[count++].payload.size() + kSizeBytes;
    return {count, added};
}

void ApiBatch::add(const gossip::Delivery& delivery, const ApiMessage& message) {
    begin_entry(message);
    add_to_run(delivery);
}

void ApiBatch::write_alone(const ApiMessage& message, const Write& write) {
    begin_entry(message);
    sizes_.push_back(message.payload.size());
    run_size_ = 1;
    flush([&](std::string_view line, ByteView) { write(line, message.payload); });
}

void ApiBatch::begin_entry(const ApiMessage& message) {
    end_entry();
    entries_ += entries_.empty() ? R"({"event":"messages","messages":[{)" : ",{";
    entries_ += message.entry();
}

void ApiBatch::end_entry() {
    if (run_size_ == 0) return;
    if (run_size_ > 1) append_field(entries_, R"(,"count":)", run_size_);
    entries_ += '}';
    run_size_ = 0;
}

void ApiBatch::flush(const Write& write) {
    end_entry();
    entries_ += R"(],"sizes":[)";
    std::array<char, kCountMax * kSizeBytes> list;
    char* end = list.data();
    for (const std::size_t size : sizes_) {
        if (end != list.data()) *end++ = ',';
        end = std::to_chars(end, end + kSizeBytes - 1, size).ptr;
    }
    entries_.append(list.data(), end).append("]}\n");
    write(entries_, bytes_of(payloads_));
    entries_.clear();
    sizes_.clear();
    payloads_.clear();
}

}  // namespace hearsay::host
