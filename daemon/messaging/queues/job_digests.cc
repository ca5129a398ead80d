#include "daemon/messaging/queues/job_digests.h"

#include "crypto/hash.h"

namespace hearsay::host {

Bytes encode_excerpt(const gossip::Delivery& message) {
    Bytes bytes;
    ByteWriter writer(bytes);
    writer.u8(static_cast<std::uint8_t>(message.topic.size()));
    writer.bytes(bytes_of(message.topic));
    writer.u32(static_cast<std::uint32_t>(message.headers().size()));
    writer.bytes(message.headers());
    writer.bytes(message.payload);
    return bytes;
}

void JobDigests::add(const gossip::OpenedBatch& batch) {
    const gossip::Delivery& first = batch.messages.front();
    if (first.letter != nullptr || contains(first.id.uid)) return;
    Batch& known = batches_[first.id.uid];
    known.model = first;
    known.model.topic = {};
    known.model.payload = known.model.body_headers = {};
    if (gossip::former_network_of(batch.bytes))
        known.prefix.assign(batch.bytes.begin(),
                            batch.bytes.begin() + 1 + crypto::NetworkId::kSize);
    known.digests.reserve(batch.messages.size());
    for (const gossip::Delivery& message : batch.messages)
        known.digests.push_back(crypto::uid_of(encode_excerpt(message)));
    const std::size_t size = 2 * sizeof(Batch) + known.digests.size() * sizeof(crypto::Uid);
    sizes_.emplace_back(first.id.uid, size);
    bytes_ += size;
    all_bytes_ += size;
    while (bytes_ > kBytesMin && all_bytes_ > kBytesMax) forget_oldest();
}

std::unique_ptr<gossip::OpenedBatch> JobDigests::open(const gossip::MessageId& job,
                                                      ByteView excerpt) const {
    const auto found = batches_.find(job.uid);
    if (found == batches_.end() || job.index >= found->second.digests.size() ||
        found->second.digests[job.index] != crypto::uid_of(excerpt))
        return nullptr;
    auto batch = std::make_unique<gossip::OpenedBatch>();
    batch->bytes = found->second.prefix;
    batch->text.assign(excerpt.begin(), excerpt.end());
    batch->is_readable = true;
    gossip::Delivery& message = batch->messages.emplace_back(found->second.model);
    ByteReader reader(batch->text);
    message.id = job;
    message.topic = text_of(reader.bytes(reader.u8()));
    message.body_headers = reader.bytes(reader.u32());
    message.payload = reader.rest();
    return batch;
}

void JobDigests::forget_oldest() {
    const auto& [uid, size] = sizes_.front();
    batches_.erase(uid);
    bytes_ -= size;
    all_bytes_ -= size;
    sizes_.pop_front();
}

void JobDigests::clear() {
    while (!sizes_.empty()) forget_oldest();
}

}  // namespace hearsay::host
