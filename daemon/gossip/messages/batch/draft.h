#pragma once

#include <string>
#include <vector>

#include "daemon/gossip/messages/batch/batch_body.h"
#include "daemon/gossip/types/outputs.h"

namespace hearsay::gossip {

// A batch that this node has yet to sign.
struct Draft {
    // Where the topic or the headers change.
    struct Topic {
        std::string name;
        std::size_t begin = 0;  // index of its first message; 0 if the draft's first has headers
        Bytes headers{};
    };

    std::string topic;  // of its first message
    std::uint32_t lifetime_ms = 0;
    // Of its first message: a clock that steps while they wait must not date them.
    Now created;
    Bytes letter{};  // encoded; none: for everybody
    Bytes bytes{};   // of all payloads, one after the other
    std::vector<std::size_t> sizes{};
    // In place of a ticket, for each of the FurtherPayloads.
    static constexpr PublishTicket kFurther = UINT64_MAX;
    std::vector<PublishTicket> tickets{};
    std::vector<Topic> more_topics{};  // with any, it is mixed
    std::size_t header_bytes = 0;      // of those
    bool is_urgent = false;            // it left out of turn
    bool has_jobs = false;             // PublishOptions::is_job
    std::uint64_t route = 0;           // wire::route_of()
    Bytes follows{};                   // PartType::follows; with any, it is mixed
    std::uint64_t job_group = 0;       // PublishOptions::job_group
    std::uint64_t run_seq = 0;         // PartType::run_seq; with one, it is mixed
    bool has_default_lifetime = false;  // wire::kFlagDefaultLifetime
    bool is_wide = false;               // wire::kFlagWide

    bool is_mixed() const { return !more_topics.empty() || !follows.empty() || run_seq != 0; }

    // Precondition of these three: all its messages have one topic.
    void add(ByteView payload, ByteView headers = {});
    // The most that a further message's headers, or their absence, add to the body.
    std::size_t cost_of(ByteView headers) const;
    // The most that it would take in the body of a mixed batch.
    std::size_t mixed_size() const;

    // Its messages follow, under their own topics and headers.
    void add(const Draft& other);
    std::size_t size() const { return bytes.size() + header_bytes; }
    std::vector<ByteView> payloads() const;
    BuiltBatch build() const;

private:
    bool ends_with(std::string_view name, ByteView headers) const;
    bool begins_bare() const { return more_topics.empty() || more_topics.front().begin > 0; }
    void begin_section(const std::string& name, std::size_t begin, ByteView headers);
};

}  // namespace hearsay::gossip
