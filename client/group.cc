// Workers of groups and queues. The daemon keeps all state; a handle remembers how to join again.
#include <algorithm>
#include <cstring>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "client/call.h"
#include "client/requests.h"

using hearsay::client::guarded;
using hearsay::client::is_safe_topic;
using hearsay::client::seconds_text;
using hearsay::client::with_limit;

namespace {

constexpr std::size_t kIdsPerRequest = 1024;  // the daemon's most
// More than the daemon keeps, so that a character which is cut here is not among that.
constexpr std::size_t kErrorSizeMax = 256;

hearsay_code ask_about_job(hearsay_client* handle, const char* op, const char* id,
                           const std::string& more = "") {
    if (!handle->is_worker)
        return handle->fail(HEARSAY_BAD_ARGUMENT, "hearsay_join_group() comes before");
    if (!is_safe_topic(id)) return handle->fail(HEARSAY_BAD_ARGUMENT, "the id of a job is needed");
    return handle->ask(R"("op":)" + hearsay::json_of(op) + R"(,"message":)" + hearsay::json_of(id) +
                       more);
}

hearsay_code join_as_worker(hearsay_client* handle, bool is_queue, const char* name,
                            const char* const* topics, std::size_t count,
                            const hearsay_group_options* options) {
    if (topics == nullptr || count == 0 || !std::all_of(topics, topics + count, is_safe_topic))
        return hearsay::client::refuse_topic(handle);
    if (!is_safe_topic(name))
        return handle->fail(HEARSAY_BAD_ARGUMENT, "a name has 1 to 64 characters");
    if (handle->listening.has_topics() || handle->following.is_on() || handle->is_worker)
        return handle->fail(HEARSAY_BAD_ARGUMENT, "this handle listens to topics already");
    const hearsay_group_options chosen = options == nullptr ? hearsay_group_options{} : *options;
    std::string request = hearsay::client::topics_request("subscribe", topics, count) +
                          (is_queue ? R"(,"queue":)" : R"(,"group":)") + hearsay::json_of(name);
    if (chosen.timeout_ms > 0) request += R"(,"timeout":)" + seconds_text(chosen.timeout_ms);
    if (chosen.attempts > 0) request += R"(,"attempts":)" + std::to_string(chosen.attempts);
    if (chosen.since_ms > 0) request += R"(,"since":)" + seconds_text(chosen.since_ms);
    handle->reconnects = true;
    const hearsay_code code = handle->ask_newer(with_limit(request, chosen.limit));
    if (code != HEARSAY_OK) return code;
    handle->is_worker = true;
    handle->is_in_queue = is_queue;
    handle->group_request = std::move(request);
    handle->job_limit = chosen.limit;
    return code;
}

std::string release_members(std::uint32_t delay_ms, bool has_failed) {
    std::string members = has_failed ? R"(,"failed":true)" : R"(,"failed":false)";
    if (delay_ms > 0) members += R"(,"delay":)" + seconds_text(delay_ms);
    return members;
}

}  // namespace

hearsay_code hearsay::client::confirm_job(hearsay_client* handle, const char* id) {
    return ask_about_job(handle, "confirm", id);
}

hearsay_code hearsay_join_group(hearsay_client* handle, const char* group,
                                const char* const* topics, std::size_t count,
                                const hearsay_group_options* options) {
    return guarded(handle,
                   [&] { return join_as_worker(handle, false, group, topics, count, options); });
}

hearsay_code hearsay_join_queue(hearsay_client* handle, const char* queue,
                                const char* const* topics, std::size_t count,
                                const hearsay_group_options* options) {
    return guarded(handle,
                   [&] { return join_as_worker(handle, true, queue, topics, count, options); });
}

hearsay_code hearsay_set_job_limit(hearsay_client* handle, std::uint32_t limit) {
    return guarded(handle, [&] {
        if (handle->group_request.empty())
            return handle->fail(HEARSAY_BAD_ARGUMENT, "this handle is no worker, or has left");
        const hearsay_code code = handle->ask(with_limit(handle->group_request, limit));
        if (code == HEARSAY_OK) handle->job_limit = limit;
        return code;
    });
}

hearsay_code hearsay_release(hearsay_client* handle, const char* job_id, std::uint32_t delay_ms,
                             int failed) {
    return guarded(handle, [&] {
        return ask_about_job(handle, "release", job_id, release_members(delay_ms, failed != 0));
    });
}

hearsay_code hearsay_fail_job(hearsay_client* handle, const char* job_id, std::uint32_t delay_ms,
                              const char* error) {
    return guarded(handle, [&] {
        std::string members = release_members(delay_ms, true);
        // A daemon before 0.4.0, which has only groups, refuses the key.
        if (handle->is_in_queue && error != nullptr)
            members += R"(,"error":)" + hearsay::json_of({error, strnlen(error, kErrorSizeMax)});
        return ask_about_job(handle, "release", job_id, members);
    });
}

hearsay_code hearsay_extend(hearsay_client* handle, const char* job_id) {
    return guarded(handle, [&] { return ask_about_job(handle, "extend", job_id); });
}

hearsay_code hearsay_leave_group(hearsay_client* handle) {
    return guarded(handle, [&] {
        if (!handle->is_worker)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "hearsay_join_group() comes before");
        handle->group_request.clear();
        // A daemon that is away has taken the jobs back, and is not waited for.
        const bool reconnects = std::exchange(handle->reconnects, false);
        hearsay_code code = handle->ask(R"("op":"unsubscribe")");
        const std::vector<std::string> ids = handle->drop_messages();
        for (auto id = ids.begin(); id != ids.end() && code == HEARSAY_OK;) {
            const auto first = id;
            id += std::min<std::ptrdiff_t>(kIdsPerRequest, ids.end() - id);
            code = handle->ask(R"("op":"release","failed":false,"messages":)" +
                               hearsay::json_list_of({first, id}));
            if (code == HEARSAY_REFUSED && handle->error_code == "no_such_message")
                code = HEARSAY_OK;  // its time was over
        }
        handle->reconnects = reconnects;
        return code == HEARSAY_CLOSED ? HEARSAY_OK : code;
    });
}

int hearsay_attempt(const hearsay_client* handle) {
    return static_cast<int>(hearsay::number_at(handle->item.line, "attempt"));
}
