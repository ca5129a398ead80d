#include "daemon/gossip/messages/batch/opening.h"

#include "base/byte_io.h"
#include "daemon/gossip/messages/batch/batch_content.h"
#include "daemon/gossip/messages/batch/portable.h"

namespace hearsay::gossip {
namespace {

Delivery first_message_of(const crypto::Uid& uid, const auto& says) {
    return {.id = {uid, 0},
            .publisher = says.publisher,
            .epoch = says.epoch,
            .seq = says.seq,
            .topic = says.topic,
            .payload = {},
            .created = {says.created_ms},
            .lifetime_ms = says.lifetime_ms};
}

// The statement has a copy of `bytes`, which the message must not point into.
void list_kept_message(const KeptStatement& kept, ByteView bytes, OpenedBatch& batch) {
    const auto own = [&](ByteView view) {
        const auto offset = static_cast<std::size_t>(view.data() - kept.bytes->data());
        return bytes.subspan(1 + offset, view.size());
    };
    Delivery& message = batch.messages.emplace_back(first_message_of(kept.says.uid, kept.says));
    message.topic = text_of(own(bytes_of(kept.says.topic)));
    message.publisher_name = text_of(own(bytes_of(kept.says.name)));
    message.payload = own(kept.says.payload);
    message.letter = &(batch.letter = kept.says.letter);
    batch.is_kept = true;
}

bool list_batch_messages(const PortableBatch& portable, OpenedBatch& batch) {
    BatchContent content;
    if (!content.read(portable.header, portable.header.topic, portable.body)) return false;
    Delivery first = first_message_of(portable.uid, portable.header);
    first.has_default_lifetime = (portable.header.flags & wire::kFlagDefaultLifetime) != 0;
    if (content.letter) first.letter = &(batch.letter = std::move(*content.letter));
    for (const Section& section : content.sections)
        for_each_message(content, first, section,
                         [&](const Delivery& one) { batch.messages.push_back(one); });
    return batch.letter.kind == Letter::Kind::message;
}

}  // namespace

std::unique_ptr<OpenedBatch> open_portable(Bytes bytes, const crypto::NetworkId& network,
                                           const crypto::Verifier* verifier) {
    auto batch = std::make_unique<OpenedBatch>();
    batch->bytes = std::move(bytes);
    const auto former = former_network_of(batch->bytes);
    const ByteView own = ByteView(batch->bytes).subspan(former ? 1 + crypto::NetworkId::kSize : 0);
    if (const auto kept = read_portable_kept(own, former.value_or(network), verifier)) {
        list_kept_message(*kept, own, *batch);
        return batch;
    }
    const auto portable = read_portable_batch(own, former.value_or(network), verifier);
    if (!portable || !list_batch_messages(*portable, *batch)) return nullptr;
    return batch;
}

Bytes from_former_network(const crypto::NetworkId& network, ByteView bytes) {
    Bytes wrapped{kPortableFormer};
    ByteWriter writer(wrapped);
    writer.bytes(network.view());
    writer.bytes(bytes);
    return wrapped;
}

}  // namespace hearsay::gossip
