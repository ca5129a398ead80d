#include "daemon/gossip/store/topic_summary.h"

#include <algorithm>

#include "base/byte_io.h"

namespace hearsay::gossip {
namespace {

std::size_t common_size(std::string_view one, std::string_view other) {
    return static_cast<std::size_t>(std::ranges::mismatch(one, other).in1 - one.begin());
}

// Topics of one family differ behind a separator, or else in a number. Cutting there covers the
// whole family at once, and never splits a character.
std::string widened(std::string_view beginning) {
    std::size_t size = beginning.find_last_of("/.:-_") + 1;
    if (size == 0)
        while (size < beginning.size() && beginning[size] >= 'A' && beginning[size] <= 'z') ++size;
    return std::string(beginning.substr(0, size)) + '*';
}

void absorb(TopicSummary::Item& item, std::uint64_t number, Instant deadline) {
    item.number = std::max(item.number, number);
    item.deadline = std::max(item.deadline, deadline);
}

}  // namespace

bool TopicSummary::covers(std::string_view pattern, std::string_view topic) {
    return pattern.ends_with('*') ? topic.starts_with(pattern.substr(0, pattern.size() - 1))
                                  : topic == pattern;
}

void TopicSummary::add(std::string_view topic, std::size_t count_max, std::uint64_t number) {
    for (Item& item : items_)
        if (covers(item.pattern, topic)) return absorb(item, number, Instant::min());
    append(topic, number, Instant::min());
    if (items_.size() > count_max) merge(closest_pattern());
}

void TopicSummary::add_aging(std::string_view topic, std::size_t count_max, std::uint64_t number,
                             Instant deadline) {
    for (Item& item : items_)
        if (item.pattern == "*" ? topic == "*" : covers(item.pattern, topic))
            return absorb(item, number, deadline);
    append(topic, number, deadline);
    if (items_.size() <= count_max) return;
    if (std::string pattern = closest_pattern(); pattern != "*") return merge(std::move(pattern));
    std::ranges::sort(items_, {},
                      [](const Item& item) { return std::pair(item.pattern != "*", item.number); });
    items_[1].pattern = "*";
    absorb(items_[1], items_[0].number, items_[0].deadline);
    items_.erase(items_.begin());
}

void TopicSummary::append(std::string_view topic, std::uint64_t number, Instant deadline) {
    items_.push_back({topic.size() <= kPatternSizeMax
                          ? std::string(topic)
                          : widened(topic.substr(0, kPatternSizeMax - 1)),
                      number, deadline});
}

// The narrowest that covers two of them. Precondition: there are two.
std::string TopicSummary::closest_pattern() {
    std::ranges::sort(items_, {}, &Item::pattern);
    std::string closest;
    for (std::size_t i = 1; i < items_.size(); ++i) {
        const std::string_view pattern = items_[i].pattern;
        std::string wider = widened(pattern.substr(0, common_size(pattern, items_[i - 1].pattern)));
        if (wider.size() > closest.size()) closest = std::move(wider);
    }
    return closest;
}

void TopicSummary::merge(std::string pattern) {
    Item merged{std::move(pattern)};
    std::erase_if(items_, [&](const Item& item) {
        if (!covers(merged.pattern, item.pattern)) return false;
        absorb(merged, item.number, item.deadline);
        return true;
    });
    items_.push_back(std::move(merged));
}

PackedTopics::PackedTopics(const TopicSummary& summary) {
    Bytes bytes;
    ByteWriter writer(bytes);
    for (const TopicSummary::Item& item : summary.items()) {
        writer.u8(static_cast<std::uint8_t>(item.pattern.size()));
        writer.bytes(bytes_of(item.pattern));
        writer.u16(static_cast<std::uint16_t>(std::min<std::uint64_t>(item.number, UINT16_MAX)));
    }
    bytes_ = text_of(bytes);
}

PackedTopics::PackedTopics(std::string_view topic) {
    TopicSummary summary;
    summary.add(topic, 1, UINT16_MAX);
    *this = PackedTopics(summary);
}

std::vector<TopicSummary::Item> PackedTopics::items() const {
    std::vector<TopicSummary::Item> items;
    for (ByteReader reader(bytes_of(bytes_)); !reader.rest().empty();) {
        const std::string_view pattern = text_of(reader.bytes(reader.u8()));
        items.push_back({std::string(pattern), reader.u16()});
    }
    return items;
}

}  // namespace hearsay::gossip
