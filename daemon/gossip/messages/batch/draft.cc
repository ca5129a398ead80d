#include "daemon/gossip/messages/batch/draft.h"

#include <algorithm>

#include "base/byte_io.h"

namespace hearsay::gossip {

bool Draft::ends_with(std::string_view name, ByteView headers) const {
    if (more_topics.empty()) return headers.empty() && name == topic;
    return name == more_topics.back().name &&
           std::ranges::equal(headers, more_topics.back().headers);
}

void Draft::begin_section(const std::string& name, std::size_t begin, ByteView headers) {
    if (ends_with(name, headers)) return;
    more_topics.push_back({name, begin, Bytes(headers.begin(), headers.end())});
    header_bytes += headers.size();
}

// The first section makes the batch mixed, and then the messages before it need their topic too.
std::size_t Draft::cost_of(ByteView headers) const {
    if (more_topics.empty() ? headers.empty() : ends_with(topic, headers)) return 0;
    const std::size_t topics = more_topics.empty() ? 2 : 1;
    return topics * (wire::kMessageOverhead + topic.size()) + wire::kMessageOverhead +
           headers.size();
}

std::size_t Draft::mixed_size() const {
    return size() + topic.size() * (1 + more_topics.size()) +
           wire::kMessageOverhead * (1 + sizes.size() + 2 * more_topics.size());
}

void Draft::add(ByteView payload, ByteView headers) {
    if (!headers.empty() || !more_topics.empty()) begin_section(topic, sizes.size(), headers);
    bytes.insert(bytes.end(), payload.begin(), payload.end());
    sizes.push_back(payload.size());
}

void Draft::add(const Draft& other) {
    if (other.begins_bare()) begin_section(other.topic, sizes.size(), {});
    for (const Topic& next : other.more_topics)
        begin_section(next.name, sizes.size() + next.begin, next.headers);
    bytes.insert(bytes.end(), other.bytes.begin(), other.bytes.end());
    sizes.insert(sizes.end(), other.sizes.begin(), other.sizes.end());
    tickets.insert(tickets.end(), other.tickets.begin(), other.tickets.end());
}

std::vector<ByteView> Draft::payloads() const {
    std::vector<ByteView> result;
    result.reserve(sizes.size() + 1);
    ByteView rest = bytes;
    for (const std::size_t size : sizes) {
        result.push_back(rest.first(size));
        rest = rest.subspan(size);
    }
    return result;
}

BuiltBatch Draft::build() const {
    std::vector<ByteView> all = payloads();
    if (!letter.empty()) all.emplace_back(letter);
    if (!is_mixed()) return build_batch(all, topic.size());
    std::vector<ByteView> parts;
    std::vector<PartType> types;
    const auto put = [&](PartType type, ByteView part) {
        types.push_back(type);
        parts.push_back(part);
    };
    if (begins_bare()) put(PartType::topic, bytes_of(topic));
    auto next = more_topics.begin();
    for (std::size_t i = 0; i < all.size(); ++i) {
        if (next != more_topics.end() && next->begin == i) {
            put(PartType::topic, bytes_of(next->name));
            if (!next->headers.empty()) put(PartType::headers, next->headers);
            ++next;
        }
        put(PartType::payload, all[i]);
    }
    const auto put_behind_topic = [&](PartType type, ByteView part) {
        if (part.empty()) return;
        types.insert(types.begin() + 1, type);
        parts.insert(parts.begin() + 1, part);
    };
    Bytes number;
    if (run_seq != 0) ByteWriter(number).u64(run_seq);
    put_behind_topic(PartType::run_seq, number);
    put_behind_topic(PartType::follows, follows);
    return build_batch(parts, topic.size(), types);
}

}  // namespace hearsay::gossip
