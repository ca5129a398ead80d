#include "daemon/api/publishing/job_publish.h"

#include <algorithm>

#include "api/names.h"
#include "daemon/messaging/hosts/labels.h"
#include "daemon/messaging/queues/job_batch.h"

namespace hearsay::host {
namespace {

constexpr std::size_t kJobKeySizeMax = 200;

bool is_of_queue(const gossip::Headers::value_type& header) {
    constexpr std::array kNames{api::kDelayHeader,  api::kJobIdHeader,    api::kExpiresHeader,
                                api::kJobKeyHeader, api::kJobStampHeader, kFormerIdsHeader};
    return std::ranges::count(kNames, header.first) > 0;
}

std::optional<ApiError> refuse_key(const JobOptions& options, bool has_queue) {
    const std::string& key = *options.job_key;
    if (key.empty() || key.size() > kJobKeySizeMax)
        return ApiError{"bad_request", R"("job_key" has 1 to 200 bytes, and this one has )" +
                                           std::to_string(key.size())};
    if (key.find('\t') != std::string::npos || !gossip::encode_headers({{api::kJobKeyHeader, key}}))
        return ApiError{"bad_request", R"("job_key" is UTF-8 text without control characters)"};
    if (options.delay.value_or(Duration{}) != Duration{})
        return ApiError{"bad_request",
                        R"("job_key" cannot have a "delay", which would hold up the later jobs )"
                        "of its key"};
    if (!has_queue)
        return ApiError{"no_queue",
                        R"("job_key" needs a keyed queue, and no queue has this topic: )"
                        "see `hearsay queue create --keyed`"};
    return std::nullopt;
}

std::optional<ApiError> refuse_job_options(const JobOptions& options, bool has_queue,
                                           std::optional<Duration> lifetime) {
    const ApiRequest& request = options;
    if (const auto* const topic = request.find<std::string>("topic");
        !has_queue && topic != nullptr && topic->starts_with(api::kJobTopicPrefix))
        return ApiError{"no_queue", "the topics under " + std::string(api::kJobTopicPrefix) +
                                        " are for jobs, and no queue has this one: see `hearsay "
                                        "queue list`"};
    if (options.copies && (*options.copies < 1 || *options.copies > 2))
        return ApiError{"bad_request", R"("copies" is 1 or 2)"};
    if (options.copies && !has_queue)
        return ApiError{"no_queue", "no queue has this topic: see `hearsay queue create`"};
    if (options.job_id && (options.job_id->empty() || options.job_id->size() > api::kJobIdSizeMax ||
                           request.sizes.size() > 1))
        return ApiError{"bad_request", R"("job_id" has 1 to 200 bytes, and is for one payload)"};
    // A topic without a queue ignores any delay.
    if (has_queue && options.delay &&
        (*options.delay < Duration::zero() || *options.delay > QueueGroups::kJobTimeMax))
        return ApiError{"bad_request", R"("delay" is from 0 seconds to 30 days)"};
    if (has_queue && options.delay && lifetime && *options.delay >= *lifetime)
        return ApiError{"bad_request",
                        R"(the job would expire before it is due: its "lifetime" includes its )"
                        R"("delay", so it has to be longer)"};
    return options.job_key ? refuse_key(options, has_queue) : std::nullopt;
}

// With the name in the place of each `*`, so `jobs/*` gives `jobs/resize`.
std::string topic_within(const std::string& pattern, const std::string& name) {
    std::string topic;
    for (const char& letter : pattern)
        topic += letter == '*' ? std::string_view(name) : std::string_view(&letter, 1);
    return topic;
}

std::optional<ApiError> choose_topic(DurableQueues& queues, const std::string& name,
                                     std::string& topic) {
    topic = std::string(api::kJobTopicPrefix) + name;
    auto error = queues.refuse_topic(name, topic);
    if (!error || !queues.exists(name)) return error;
    const api::Texts patterns = queues.topics_of(name);
    for (const std::string& pattern : patterns) {
        // Workers tell jobs apart by such topics, so the choice among them is not the daemon's.
        if (patterns.size() > 1 && pattern.find('*') == std::string::npos) continue;
        topic = topic_within(pattern, name);
        if (queues.queues_of(topic) == api::Texts{name}) return std::nullopt;
    }
    if (patterns.size() == 1 && patterns.front() == topic) return std::nullopt;  // it is shared
    return ApiError{"needs_topic", "the queue " + name + " takes " + some_of(patterns) +
                                       ", and has several topics or shares them with another "
                                       "queue: give the job's topic, as with --topic"};
}

}  // namespace

std::optional<ApiError> address_job(DurableQueues& queues, JobOptions& job, std::string& topic) {
    const std::string& name = *job.to_queue;
    const bool is_chosen = topic.empty();
    if (auto error =
            is_chosen ? choose_topic(queues, name, topic) : queues.refuse_topic(name, topic))
        return error;
    api::Texts others = queues.queues_of(topic);
    std::erase(others, name);
    if (!others.empty())
        return ApiError{"shared_topic",
                        "a job on " + topic + " would also run in the queue " + some_of(others) +
                            ". For a job in each, publish it without naming a queue; otherwise use "
                            "a topic that only " +
                            name + " has"};
    if (!is_chosen || !job.job_id) return std::nullopt;
    for (const std::string& pattern : queues.all_patterns_of(name))
        if (std::string other = topic_within(pattern, name); other != topic)
            job.former_topics.push_back(std::move(other));
    return std::nullopt;
}

std::optional<ApiError> JobPublish::begin(const JobOptions& options, bool has_queue,
                                          std::optional<Duration>& lifetime,
                                          std::vector<std::string>& warnings) {
    if (auto error = refuse_job_options(options, has_queue, lifetime)) return error;
    if (!has_queue && (options.delay || options.job_id))
        warnings.emplace_back(R"("delay" and "job_id" are ignored: no queue has this topic)");
    if (!has_queue) return std::nullopt;
    is_job = true;
    queue = options.to_queue;
    copies_wanted = options.copies.value_or(1);

    gossip::Headers all = gossip::decode_headers(static_cast<const ApiRequest&>(options).headers);
    // A worker may pass on the headers of its job, and the next one would be taken for a duplicate.
    std::erase_if(all, is_of_queue);
    const auto seconds = [](Duration duration) {
        std::string text;
        append_seconds(text, duration);
        return text;
    };
    if (options.delay) all.emplace_back(api::kDelayHeader, seconds(*options.delay));
    if (options.job_id) all.emplace_back(api::kJobIdHeader, *options.job_id);
    if (options.job_id && !options.former_topics.empty())
        all.emplace_back(kFormerIdsHeader, former_ids_text(options.former_topics, *options.job_id));
    if (lifetime && *lifetime <= QueueGroups::kJobTimeMax) {
        all.emplace_back(api::kExpiresHeader, seconds(*lifetime));
        if (gossip::is_kept(*lifetime))
            warnings.emplace_back(
                "a queue has this topic, so it keeps the job; other subscribers get the message "
                "for an hour");
        lifetime = std::min<Duration>(*lifetime, std::chrono::milliseconds(wire::kLifetimeMsMax));
    }
    if (options.job_key) {
        all.emplace_back(api::kJobKeyHeader, *options.job_key);
        all.emplace_back(api::kJobStampHeader, "");
        keyed_headers = all;
    }
    return encode(std::move(all));
}

std::optional<ApiError> JobPublish::set_stamp(JobStamp stamp) {
    is_unordered |= !stamp.is_assured;
    keyed_headers.back().second = std::move(stamp.text);
    return encode(keyed_headers);
}

std::optional<ApiError> JobPublish::encode(gossip::Headers all) {
    const auto encoded = gossip::encode_headers(all);
    if (!encoded) return error_of(encoded.error());
    headers = *encoded;
    std::erase_if(all, std::not_fn(is_of_queue));
    open_headers = *gossip::encode_headers(all);
    return std::nullopt;
}

std::optional<ApiError> JobPublish::note_stored(const StoredJobs& batch) {
    if (queue && std::ranges::count(batch.queues, *queue) == 0)
        return ApiError{"no_queue", "the queue " + *queue + " has just been deleted or changed"};
    if (batch.copies == 0)
        return ApiError{"cannot_write_state", "the job is on no disk: " + batch.problem};
    const bool may_die_here = needs_other_host && batch.is_only_here && batch.has_company;
    if (batch.copies < copies_wanted || may_die_here)
        return ApiError{"too_few_copies",
                        std::string(may_die_here ? "only this ephemeral host" : "only one disk") +
                            " has the job. It may be done all the same: give it a \"job_id\" if it "
                            "is to be published again"};
    if (batch.copies < stored.copies) stored = batch;
    is_unordered |= has_key() && batch.is_unordered;
    return std::nullopt;
}

void JobPublish::write(JsonWriter& json, const std::optional<JobId>& first,
                       std::vector<std::string>& warnings) const {
    if (stored.queues.empty()) return;
    write_texts(json, "queues", stored.queues);
    json.key("copies").number(std::min<std::uint64_t>(stored.copies, 2));
    if (std::ranges::any_of(stored.duplicates, [&](const auto& dropped) {
            return dropped.second == first && (!queue || dropped.first == queue);
        }))
        json.key("duplicate").flag(true);
    if (is_unordered) {
        json.key("unordered").flag(true);
        warnings.emplace_back(
            "the job is stored, but its order among the jobs of its key is not assured: the "
            "queue's holders did not answer in time");
    }
    if (stored.lacks_copy && stored.has_company)
        warnings.emplace_back(
            "one disk has the only copy of the job, until another holder of the "
            "queue can take it");
}

}  // namespace hearsay::host
