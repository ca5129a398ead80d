#include "daemon/gossip/messages/delivery/retained_batches.h"

#include <utility>

namespace hearsay::gossip {

void RetainedBatches::Table::erase(const crypto::Uid& uid) {
    const auto found = by_uid.extract(uid);
    if (!found) return;
    found.mapped()->leaving->is_lost = true;
    bytes -= found.mapped()->batch.byte_count;
    batches.erase(found.mapped());
}

void RetainedBatches::add(StoredBatch& batch, LeavingBatch leaving) {
    if (find(batch.uid) != nullptr) return;
    // A batch that was lost may have been fetched and retained again, for other holders.
    const auto release = [table = std::weak_ptr(table_)](LeavingBatch* one) {
        if (const auto all = table.lock(); all && !one->is_lost) all->erase(one->uid);
        delete one;
    };
    const std::shared_ptr<LeavingBatch> held(new LeavingBatch(std::move(leaving)), release);
    std::vector<StoredChunk> chunks = std::exchange(batch.chunks, {});
    StoredBatch& copy = table_->batches.emplace_back(Retained{batch, held.get()}).batch;
    copy.chunks = std::move(chunks);
    copy.header.topic = copy.topic;
    table_->by_uid[copy.uid] = std::prev(table_->batches.end());
    table_->bytes += copy.byte_count;
    new_.push_back(held);
}

LeavingBatches RetainedBatches::take_new(bool retains) {
    is_on_ = retains;
    for (auto one = table_->batches.rbegin(); one != table_->batches.rend() && one->is_new; ++one)
        one->is_new = false;
    return std::exchange(new_, {});
}

void RetainedBatches::note_ordered(const crypto::Uid& uid, const Position& position) {
    if (find(uid) != nullptr) table_->by_uid.at(uid)->leaving->ordered = position;
}

const StoredBatch* RetainedBatches::find(const crypto::Uid& uid) const {
    if (table_->batches.empty()) return nullptr;
    const auto found = table_->by_uid.find(uid);
    return found == table_->by_uid.end() ? nullptr : &found->second->batch;
}

bool RetainedBatches::is_held_over(const crypto::Uid& uid) const {
    if (find(uid) == nullptr) return false;
    const Retained& retained = *table_->by_uid.at(uid);
    return retained.leaving->is_expired && !retained.is_new;
}

// Those that nobody has looked at yet are spared, as they are the work of one turn.
void RetainedBatches::keep_bound() {
    const std::uint64_t limit = core_.config.limits.store;
    while (!table_->batches.empty() && !table_->batches.front().is_new &&
           table_->bytes + store_.bytes() > limit + limit / 4)
        table_->erase(crypto::Uid(table_->batches.front().batch.uid));
}

}  // namespace hearsay::gossip
