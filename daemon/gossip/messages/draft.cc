#include "daemon/gossip/messages/draft.h"

namespace hearsay::gossip {

void Draft::add(ByteView payload) {
    bytes.insert(bytes.end(), payload.begin(), payload.end());
    sizes.push_back(payload.size());
}

void Draft::add(Draft other) {
    if (other.topic != (more_topics.empty() ? topic : more_topics.back().name))
        more_topics.push_back({std::move(other.topic), sizes.size()});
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
    if (more_topics.empty()) return build_batch(all, topic.size());
    std::vector<ByteView> parts{bytes_of(topic)};
    std::vector<PartType> types{PartType::topic};
    auto next = more_topics.begin();
    for (std::size_t i = 0; i < all.size(); ++i) {
        if (next != more_topics.end() && next->begin == i) {
            parts.push_back(bytes_of((next++)->name));
            types.push_back(PartType::topic);
        }
        parts.push_back(all[i]);
        types.push_back(PartType::payload);
    }
    return build_batch(parts, topic.size(), types);
}

}  // namespace hearsay::gossip
