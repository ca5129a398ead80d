#include "daemon/gossip/messages/flood/rates.h"

namespace hearsay::gossip {
namespace {

// Batches a second that all publishers without a presence here share: enough for the first
// messages of somebody whose presence is still on its way, too few to matter in a flood.
constexpr double kStrangerRate = 1000;
constexpr std::size_t kPublisherSharesMax = 8192;
constexpr Duration kForgetSharesEvery = std::chrono::seconds(10);

// Of kinds that only later versions know one has to be charged for a whole batch.
bool is_charged_by_chunk(wire::Kind kind) {
    return wire::is_known(kind) || kind == wire::Kind::answer;
}

}  // namespace

FloodRates::FloodRates(Core& core, const Membership& membership)
    : core_(core),
      membership_(membership),
      publishers_(16, KeyedHash{core.hash_key}),
      strangers_(kStrangerRate, kStrangerRate) {}

void FloodRates::configure() {
    publishers_.clear();
    for (auto& bucket : links_) bucket.reset();
}

bool FloodRates::take(const Link& from, const wire::BatchHeader& header, Instant now) {
    auto& link = links_[from.slot()];
    const double rate = core_.config.limits.publisher_rate;
    if (!link) link.emplace(rate, rate);
    if (!link->take(1, now)) {
        core_.count(Counter::refused_link_rate);
        return false;
    }
    if (now - forgotten_at_ >= kForgetSharesEvery) forget_full_shares(now);
    if (is_charged_by_chunk(header.kind) && !bucket_of(header).take(1, now)) {
        core_.count(Counter::refused_publisher_rate);
        return false;
    }
    return true;
}

void FloodRates::give_back(const wire::BatchHeader& header) {
    if (is_charged_by_chunk(header.kind)) bucket_of(header).give_back(1);
}

bool FloodRates::take_later(const wire::BatchHeader& header, Instant now) {
    if (is_charged_by_chunk(header.kind)) return true;
    constexpr auto kChunksCounted = static_cast<unsigned>(wire::kFloodedChunksMax);
    const unsigned weight = (header.chunk_count + kChunksCounted - 1) / kChunksCounted;
    if (bucket_of(header).take(weight, now)) return true;
    core_.count(Counter::refused_publisher_rate);
    return false;
}

TokenBucket& FloodRates::bucket_of(const wire::BatchHeader& header) {
    if (membership_.find(header.publisher) == nullptr) return strangers_;
    if (publishers_.size() >= kPublisherSharesMax) publishers_.clear();
    const double rate = core_.config.limits.publisher_rate;
    PublisherShare& share =
        publishers_
            .try_emplace(header.publisher,
                         PublisherShare{
                             {rate, rate}, {kRecordRate, kRecordBurst}, {kLaterRate, kLaterBurst}})
            .first->second;
    if (!is_charged_by_chunk(header.kind)) return share.later;
    return wire::is_record(header.kind) ? share.records : share.messages;
}

// A share that is full again is as one that never was; most members speak once in minutes.
void FloodRates::forget_full_shares(Instant now) {
    forgotten_at_ = now;
    std::erase_if(publishers_, [&](const auto& entry) {
        return entry.second.records.can_take(kRecordBurst, now) &&
               entry.second.later.can_take(kLaterBurst, now) &&
               entry.second.messages.can_take(core_.config.limits.publisher_rate, now);
    });
}

}  // namespace hearsay::gossip
