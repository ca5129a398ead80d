// Workers of groups and queues. client/work.h has what they keep between connections.
#include <algorithm>
#include <cstring>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "client/call.h"
#include "client/requests.h"

using hearsay::client::guarded;
using hearsay::client::is_safe_topic;
using hearsay::client::seconds_text;
using hearsay::client::Work;

namespace {

// More than the daemon keeps, so that a character which is cut here is not among that.
constexpr std::size_t kErrorSizeMax = 256;

hearsay_code ask_about_job(hearsay_client* handle, const char* op, const char* id,
                           const std::string& more = "", bool is_posted = false) {
    if (!handle->work)
        return handle->fail(HEARSAY_BAD_ARGUMENT, "hearsay_join_group() comes before");
    if (!is_safe_topic(id)) return handle->fail(HEARSAY_BAD_ARGUMENT, "the id of a job is needed");
    const std::string request = hearsay::client::job_request(op, id) + more;
    return std::string_view(op) == "extend" ? handle->ask_as_worker(request)
                                            : handle->settle_job(id, request, is_posted);
}

std::string lease_members(const hearsay_queue_options& options) {
    std::string members;
    if (options.grace_ms > 0) members += R"(,"grace":)" + seconds_text(options.grace_ms);
    if (const std::uint32_t ms = options.cut_off_wait_ms; ms > 0)
        members +=
            R"(,"cut_off_wait":)" + (ms == HEARSAY_FOREVER ? R"("forever")" : seconds_text(ms));
    return members;
}

hearsay_code join_as_worker(hearsay_client* handle, bool is_queue, const char* name,
                            const char* const* topics, std::size_t count,
                            const hearsay_group_options* options, const std::string& more = "") {
    if (count == 0 ? !is_queue
                   : topics == nullptr || !std::all_of(topics, topics + count, is_safe_topic))
        return hearsay::client::refuse_topic(handle);
    if (!is_safe_topic(name))
        return handle->fail(HEARSAY_BAD_ARGUMENT, "a name has 1 to 64 characters");
    const hearsay_group_options chosen = options == nullptr ? hearsay_group_options{} : *options;
    Work work;
    std::string& request = work.request;
    request = count == 0 ? R"("op":"subscribe")"
                         : hearsay::client::topics_request("subscribe", topics, count);
    request += (is_queue ? R"(,"queue":)" : R"(,"group":)") + hearsay::json_of(name);
    if (chosen.timeout_ms > 0) request += R"(,"timeout":)" + seconds_text(chosen.timeout_ms);
    if (chosen.attempts > 0) request += R"(,"attempts":)" + std::to_string(chosen.attempts);
    if (chosen.since_ms > 0) request += R"(,"since":)" + seconds_text(chosen.since_ms);
    request += more;
    work.limit = chosen.limit;
    work.is_queue = is_queue;
    return handle->join(std::move(work));
}

std::string release_members(std::uint32_t delay_ms, bool has_failed) {
    std::string members = has_failed ? R"(,"failed":true)" : R"(,"failed":false)";
    if (delay_ms > 0) members += R"(,"delay":)" + seconds_text(delay_ms);
    return members;
}

std::string failure_members(std::uint32_t delay_ms, const char* error) {
    std::string members = release_members(delay_ms, true);
    if (error != nullptr)
        members += R"(,"error":)" + hearsay::json_of({error, strnlen(error, kErrorSizeMax)});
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

hearsay_code hearsay_join_queue_with(hearsay_client* handle, const char* queue,
                                     const char* const* topics, std::size_t count,
                                     const hearsay_queue_options* options) {
    return guarded(handle, [&] {
        const auto chosen = hearsay::client::whole_of(options, "hearsay_queue_options");
        return join_as_worker(handle, true, queue, topics, count, &chosen.options,
                              lease_members(chosen));
    });
}

int hearsay_is_job_cancelled(hearsay_client* handle, const char* job_id) {
    int result = -1;
    guarded(handle, [&] {
        if (!handle->work || job_id == nullptr)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a worker and the id of a job are needed");
        result = handle->is_job_cancelled(job_id) ? 1 : 0;
        return HEARSAY_OK;
    });
    return result;
}

hearsay_code hearsay_set_job_limit(hearsay_client* handle, std::uint32_t limit) {
    return guarded(handle, [&] {
        if (!handle->work || handle->work->has_left)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "this handle is no worker, or has left");
        hearsay_code code = handle->await_joined(hearsay::client::deadline_in(handle->timeout_ms));
        if (code != HEARSAY_OK) return code;
        const std::uint32_t before = std::exchange(handle->work->limit, limit);
        code = handle->ask(handle->work->join_request());
        if (code != HEARSAY_OK) handle->work->limit = before;
        return code;
    });
}

hearsay_code hearsay_post_confirm(hearsay_client* handle, const char* job_id) {
    return guarded(handle, [&] {
        hearsay::client::note_poster(handle);
        return ask_about_job(handle, "confirm", job_id, "", true);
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
        return ask_about_job(handle, "release", job_id, failure_members(delay_ms, error));
    });
}

hearsay_code hearsay_fail_job_permanently(hearsay_client* handle, const char* job_id,
                                          const char* error) {
    return guarded(handle, [&] {
        return ask_about_job(handle, "release", job_id,
                             failure_members(0, error) + R"(,"final":true)");
    });
}

hearsay_code hearsay_extend(hearsay_client* handle, const char* job_id) {
    return guarded(handle, [&] { return ask_about_job(handle, "extend", job_id); });
}

hearsay_code hearsay_leave_group(hearsay_client* handle) {
    return guarded(handle, [&] {
        if (!handle->work)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "hearsay_join_group() comes before");
        // A daemon that is away is not waited for. One that has yet to answer a new connection is
        // told when it has.
        const bool reconnects = std::exchange(handle->reconnects, false);
        const bool is_joining = handle->listening_request != 0 && handle->work->is_queue;
        hearsay_code code = is_joining ? HEARSAY_CLOSED : handle->ask(R"("op":"unsubscribe")");
        handle->work->has_left = true;
        const std::vector<std::string> ids = handle->drop_messages();
        for (auto id = ids.begin(); id != ids.end() && code == HEARSAY_OK;) {
            const auto first = id;
            id += std::min<std::ptrdiff_t>(Work::kIdsPerRequest, ids.end() - id);
            code = handle->ask(R"("op":"release","failed":false,"messages":)" +
                               hearsay::json_list_of({first, id}));
            if (code == HEARSAY_REFUSED && handle->error_code == "no_such_message")
                code = HEARSAY_OK;  // its time was over
        }
        for (const std::string& id : ids)
            if (code == HEARSAY_OK)
                handle->work->remove_job(id);
            else
                handle->work->owe(id, hearsay::client::job_request("release", id));
        handle->reconnects = reconnects;
        return code == HEARSAY_CLOSED ? HEARSAY_OK : code;
    });
}

int hearsay_attempt(const hearsay_client* handle) {
    return static_cast<int>(hearsay::number_at(handle->item.line, "attempt"));
}
