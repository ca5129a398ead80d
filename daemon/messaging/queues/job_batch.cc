#include "daemon/messaging/queues/job_batch.h"

#include <charconv>

#include "api/names.h"
#include "crypto/hash.h"
#include "daemon/gossip/types/headers.h"
#include "daemon/gossip/types/kept.h"

namespace hearsay::host {
namespace {

constexpr std::size_t kFormerIdsMax = 8;  // they take 256 of the 2,048 bytes of a message's headers
constexpr std::size_t kKeySize = sizeof(crypto::Uid);

// So many seconds after the message was published; 0 if that is no such number.
std::uint64_t time_after(const gossip::Delivery& message, std::string_view seconds) {
    double number = 0;
    const char* const end = seconds.data() + seconds.size();
    if (std::from_chars(seconds.data(), end, number).ptr != end || !(number > 0)) return 0;
    const double ms = std::min<double>(number * 1000, gossip::KeptMessage::kLifetimeMsMax);
    return std::min(message.created.ms, kNever / 2) + static_cast<std::uint64_t>(ms);
}

// Holders need not be among the recipients of a sealed job, so they go by its open headers.
gossip::Headers job_headers_of(const gossip::Delivery& message) {
    const bool is_sealed = message.letter != nullptr && message.letter->is_sealed;
    return gossip::decode_headers(is_sealed ? message.letter->job_headers : message.headers());
}

std::string_view header_in(const gossip::Headers& headers, std::string_view name) {
    const auto found = std::ranges::find(headers, name, &gossip::Headers::value_type::first);
    return found == headers.end() ? std::string_view() : std::string_view(found->second);
}

std::optional<JobLine> line_in(const gossip::Headers& headers, const gossip::Delivery& message) {
    const std::string_view key = header_in(headers, api::kJobKeyHeader);
    if (key.empty()) return std::nullopt;
    const std::string_view text = header_in(headers, api::kJobStampHeader);
    std::uint64_t stamp = 0;
    std::from_chars(text.data(), text.data() + text.size(), stamp);
    if (!text.starts_with(stamp_text(stamp, message.publisher, {}))) return std::nullopt;
    const gossip::Letter* const letter = message.letter;
    return JobLine{std::string(key), std::min(stamp, JobLine::kStampMax),
                   letter != nullptr && (letter->is_sealed || !letter->to.empty())};
}

void read_job_headers(const gossip::Delivery& message, StoredJob& job) {
    const gossip::Headers headers = job_headers_of(message);
    job.line = line_in(headers, message);
    for (const auto& [name, value] : headers) {
        if (name == api::kDelayHeader) job.state.due_ms = time_after(message, value);
        if (name == api::kExpiresHeader) job.expires_ms = time_after(message, value);
        if (name == api::kJobIdHeader && !value.empty()) job.key = key_of_job_id(job.topic, value);
        if (name != kFormerIdsHeader) continue;
        const Bytes keys = crypto::from_hex(value).value_or(Bytes());
        ByteReader reader(keys);
        while (job.former_keys.size() < std::min(keys.size() / kKeySize, kFormerIdsMax))
            job.former_keys.push_back(reader.fixed<crypto::Uid>());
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

std::string stamp_text(std::uint64_t stamp, const crypto::NodeId& publisher,
                       const api::Texts& queues) {
    std::string text =
        std::to_string(stamp) + ' ' + gossip::key_prefix_text(gossip::first_bytes_of(publisher));
    for (const std::string& queue : queues) text += ',' + queue;
    return text;
}

bool is_stamped_for(const gossip::Delivery& message, const std::string& queue) {
    const std::string text(header_in(job_headers_of(message), api::kJobStampHeader));
    return (text + ',').find(',' + queue + ',') != std::string::npos;
}

std::optional<JobLine> line_of(const gossip::Delivery& message) {
    return line_in(job_headers_of(message), message);
}

std::uint64_t line_hash(std::string_view key) {
    return JobRange::kLineMin | ByteReader(crypto::blake2b({bytes_of(key)}).view()).u64() >> 3;
}

crypto::Uid key_of_job_id(std::string_view topic, std::string_view job_id) {
    return crypto::uid_of(bytes_of(std::string(topic) + '\0' + std::string(job_id)));
}

std::string former_ids_text(const api::Texts& topics, std::string_view job_id) {
    std::string text;
    for (const std::string& topic : std::span(topics).first(std::min(topics.size(), kFormerIdsMax)))
        text += crypto::to_hex(key_of_job_id(topic, job_id).view());
    return text;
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
