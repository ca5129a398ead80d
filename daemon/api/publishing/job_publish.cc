#include "daemon/api/publishing/job_publish.h"

#include <algorithm>

#include "daemon/gossip/types/headers.h"

namespace hearsay::host {
namespace {

std::optional<ApiError> refuse_job_options(const JobOptions& options, bool has_queue) {
    const ApiRequest& request = options;
    if (options.copies && (*options.copies < 1 || *options.copies > 2))
        return ApiError{"bad_request", R"("copies" is 1 or 2)"};
    if (options.copies && !has_queue)
        return ApiError{"no_queue", "no queue has this topic: see `hearsay queue create`"};
    if (options.job_id && (options.job_id->empty() || options.job_id->size() > api::kJobIdSizeMax ||
                           request.sizes.size() > 1))
        return ApiError{"bad_request", R"("job_id" has 1 to 200 bytes, and is for one payload)"};
    // Releases up to 0.3.0 ignored any delay, and so does a topic without a queue.
    if (has_queue && options.delay &&
        (*options.delay < Duration::zero() || *options.delay > QueueGroups::kJobTimeMax))
        return ApiError{"bad_request", R"("delay" is from 0 seconds to 30 days)"};
    return std::nullopt;
}

}  // namespace

std::optional<ApiError> JobPublish::begin(const JobOptions& options, bool has_queue,
                                          std::optional<Duration>& lifetime,
                                          std::vector<std::string>& warnings) {
    if (auto error = refuse_job_options(options, has_queue)) return error;
    if (!has_queue && (options.delay || options.job_id))
        warnings.emplace_back(R"("delay" and "job_id" are ignored: no queue has this topic)");
    if (!has_queue) return std::nullopt;
    is_job = true;
    queue = options.to_queue;
    copies_wanted = options.copies.value_or(1);

    gossip::Headers all = gossip::decode_headers(static_cast<const ApiRequest&>(options).headers);
    const auto is_of_queue = [](const auto& header) {
        return header.first == api::kDelayHeader || header.first == api::kJobIdHeader ||
               header.first == api::kExpiresHeader;
    };
    // A worker may pass on the headers of its job, and the next one would be taken for a duplicate.
    std::erase_if(all, is_of_queue);
    const auto seconds = [](Duration duration) {
        std::string text;
        append_seconds(text, duration);
        return text;
    };
    if (options.delay) all.emplace_back(api::kDelayHeader, seconds(*options.delay));
    if (options.job_id) all.emplace_back(api::kJobIdHeader, *options.job_id);
    if (lifetime && *lifetime <= QueueGroups::kJobTimeMax) {
        all.emplace_back(api::kExpiresHeader, seconds(*lifetime));
        if (gossip::is_kept(*lifetime))
            warnings.emplace_back(
                "a queue has this topic, so it keeps the job; other subscribers get the message "
                "for an hour");
        lifetime = std::min<Duration>(*lifetime, std::chrono::milliseconds(wire::kLifetimeMsMax));
    }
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
    if (batch.copies < copies_wanted)
        return ApiError{"too_few_copies",
                        "only one disk has the job. It may be done all the same: give it a "
                        "\"job_id\" if it is to be published again"};
    if (batch.copies < stored.copies) stored = batch;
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
    if (stored.lacks_copy && stored.has_company)
        warnings.emplace_back(
            "one disk has the only copy of the job, until another holder of the "
            "queue can take it");
}

}  // namespace hearsay::host
