#include "daemon/messaging/queues/mail.h"

#include <algorithm>

namespace hearsay::host {
namespace {

// No request has this id, as a uid is a hash.
constexpr gossip::MessageId kQueueMailId{{}, 1};

}  // namespace

bool QueueMail::send(const crypto::NodeId& to, QueueMessage message) {
    if (to == node_.identity().id) {
        incoming_.push_back({to, 0, std::move(message)});
        return true;
    }
    const Bytes bytes = encode_queue_message(message);
    gossip::PublishOptions options{kLifetime, gossip::Letter{}};
    options.letter->kind = gossip::Letter::Kind::answer;
    options.letter->asker = to;
    options.letter->question = kQueueMailId;
    options.recipients = {&to, 1};
    const std::size_t count = (bytes.size() + kPartSize - 1) / kPartSize;
    ++last_number_;
    for (std::size_t part = 0; part < count; ++part) {
        const ByteView rest = ByteView(bytes).subspan(part * kPartSize);
        Bytes payload;
        ByteWriter writer(payload);
        writer.u32(last_number_);
        writer.u8(static_cast<std::uint8_t>(count));
        writer.u8(static_cast<std::uint8_t>(part));
        writer.bytes(rest.first(std::min(rest.size(), kPartSize)));
        gossip::PublishTicket ticket = 0;
        if (node_.publish("", payload, options, ticket)) return false;
    }
    return true;
}

bool QueueMail::take(const gossip::Delivery& delivery) {
    if (delivery.letter == nullptr || delivery.letter->kind != gossip::Letter::Kind::answer ||
        delivery.letter->question != kQueueMailId)
        return false;
    ByteReader reader(delivery.payload);
    const std::uint32_t number = reader.u32();
    const std::size_t count = reader.u8();
    const std::size_t part = reader.u8();
    const ByteView bytes = reader.rest();
    if (bytes.empty() || bytes.size() > kPartSize || part >= count || count > kPartsMax)
        return true;
    if (count == 1) return receive(delivery, bytes), true;

    auto partial = std::ranges::find_if(partial_, [&](const Partial& one) {
        return one.sender == delivery.publisher && one.epoch == delivery.epoch &&
               one.number == number && one.parts.size() == count;
    });
    if (partial == partial_.end()) {
        if (partial_.size() == kPartialMax) partial_.pop_front();
        partial = partial_.insert(partial_.end(), {delivery.publisher, delivery.epoch, number,
                                                   std::vector<Bytes>(count)});
    }
    partial->parts[part].assign(bytes.begin(), bytes.end());
    if (std::ranges::any_of(partial->parts, &Bytes::empty)) return true;
    Bytes whole;
    for (const Bytes& one : partial->parts) ByteWriter(whole).bytes(one);
    partial_.erase(partial);
    receive(delivery, whole);
    return true;
}

void QueueMail::receive(const gossip::Delivery& last_part, ByteView bytes) {
    if (auto message = decode_queue_message(bytes))
        incoming_.push_back(
            {last_part.publisher, wire::run_of(last_part.epoch), std::move(*message)});
}

}  // namespace hearsay::host
