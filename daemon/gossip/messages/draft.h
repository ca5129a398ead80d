#pragma once

#include <string>
#include <vector>

#include "daemon/gossip/messages/batch_body.h"
#include "daemon/gossip/told/outputs.h"

namespace hearsay::gossip {

// A batch that this node has yet to sign.
struct Draft {
    struct Topic {
        std::string name;
        std::size_t begin = 0;  // index of its first message
    };

    std::string topic;  // of its first message
    std::uint32_t lifetime_ms = 0;
    // Of its first message: a clock that steps while they wait must not date them.
    Now created;
    Bytes letter{};  // encoded; none: for everybody
    Bytes bytes{};   // of all payloads, one after the other
    std::vector<std::size_t> sizes{};
    std::vector<PublishTicket> tickets{};
    std::vector<Topic> more_topics{};  // with any, it is mixed
    bool is_urgent = false;            // it left out of turn
    bool is_copy = false;              // wire::kFlagCopy

    void add(ByteView payload);
    // Its messages follow, under their own topic. Precondition: it is not mixed.
    void add(Draft other);
    std::vector<ByteView> payloads() const;
    // What its messages and their topic would take in the body of a mixed batch.
    std::size_t mixed_size() const {
        return topic.size() + bytes.size() + wire::kMessageOverhead * (1 + sizes.size());
    }
    BuiltBatch build() const;
};

}  // namespace hearsay::gossip
