#include "daemon/messaging/queues/job_batch.h"

#include <charconv>

#include "api/names.h"
#include "crypto/hash.h"
#include "daemon/gossip/types/headers.h"
#include "daemon/gossip/types/kept.h"

namespace hearsay::host {
namespace {

// So many seconds after the message was published; 0 if that is no such number.
std::uint64_t time_after(const gossip::Delivery& message, std::string_view seconds) {
    double number = 0;
    const char* const end = seconds.data() + seconds.size();
    if (std::from_chars(seconds.data(), end, number).ptr != end || !(number > 0)) return 0;
    const double ms = std::min<double>(number * 1000, gossip::KeptMessage::kLifetimeMsMax);
    return std::min(message.created.ms, kNever / 2) + static_cast<std::uint64_t>(ms);
}

// Holders need not be among the recipients of a sealed job, so they go by its open headers.
void read_job_headers(const gossip::Delivery& message, StoredJob& job) {
    const bool is_sealed = message.letter != nullptr && message.letter->is_sealed;
    for (const auto& [name, value] :
         gossip::decode_headers(is_sealed ? message.letter->job_headers : message.headers())) {
        if (name == api::kDelayHeader) job.state.due_ms = time_after(message, value);
        if (name == api::kExpiresHeader) job.expires_ms = time_after(message, value);
        if (name == api::kJobIdHeader && !value.empty())
            job.key = crypto::uid_of(bytes_of(job.topic + '\0' + std::string(value)));
    }
}

}  // namespace

std::uint64_t job_stream_of(const crypto::NodeId& publisher, std::uint64_t epoch, bool is_kept,
                            std::string_view topic) {
    Bytes run;
    ByteWriter(run).u64(epoch);
    run.push_back(is_kept ? 1 : 0);
    const auto bits_of = [](const crypto::Hash& hash, unsigned count) {
        return ByteReader(hash.view()).u64() >> (64 - count);
    };
    return bits_of(crypto::blake2b({publisher.view(), run}), 63 - kStreamTopicBits)
               << kStreamTopicBits |
           bits_of(crypto::blake2b({bytes_of(topic)}), kStreamTopicBits);
}

std::optional<JobBatch> jobs_in(const gossip::OpenedBatch& batch,
                                const std::function<bool(const gossip::Delivery&)>& is_job) {
    const gossip::Delivery& first = batch.messages.front();
    if (first.seq == 0 || first.seq >= kJobSeqEnd || batch.messages.size() > JobRange::kIndexEnd)
        return std::nullopt;
    std::vector<StoredJob> jobs;
    for (const gossip::Delivery& message : batch.messages) {
        if (!is_job(message)) continue;
        jobs.push_back({.index = message.id.index, .topic = std::string(message.topic)});
        read_job_headers(message, jobs.back());
    }
    if (jobs.empty()) return std::nullopt;
    return JobBatch{{job_stream_of(first.publisher, first.epoch, batch.is_kept, first.topic),
                     first.seq, first.seq - 1, static_cast<std::uint32_t>(batch.messages.size())},
                    batch.bytes,
                    std::move(jobs),
                    first.id.uid,
                    first.publisher,
                    std::min(first.created.ms, kNever)};
}

}  // namespace hearsay::host
