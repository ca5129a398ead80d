// Queue groups: the C side. The daemon keeps all state; a handle only remembers how to join again.
#include <algorithm>
#include <cstring>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "client/call.h"
#include "client/requests.h"

using hearsay::client::guarded;
using hearsay::client::is_safe_topic;
using hearsay::client::seconds_text;

namespace {

constexpr std::size_t kIdsPerRequest = 1024;  // the daemon's most

hearsay_code ask_about_job(hearsay_client* handle, const char* op, const char* id,
                           const std::string& more = "") {
    if (!handle->is_worker)
        return handle->fail(HEARSAY_BAD_ARGUMENT, "hearsay_join_group() comes before");
    if (!is_safe_topic(id)) return handle->fail(HEARSAY_BAD_ARGUMENT, "the id of a job is needed");
    return handle->ask(R"("op":)" + hearsay::json_of(op) + R"(,"message":)" + hearsay::json_of(id) +
                       more);
}

}  // namespace

hearsay_code hearsay::client::confirm_job(hearsay_client* handle, const char* id) {
    return ask_about_job(handle, "confirm", id);
}

hearsay_code hearsay_join_group(hearsay_client* handle, const char* group,
                                const char* const* topics, std::size_t count,
                                const hearsay_group_options* options) {
    return guarded(handle, [&] {
        if (topics == nullptr || count == 0 || !std::all_of(topics, topics + count, is_safe_topic))
            return hearsay::client::refuse_topic(handle);
        if (!is_safe_topic(group))
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a name has 1 to 64 characters");
        if (handle->listening.has_topics() || handle->following.is_on() || handle->is_worker)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "this handle listens to topics already");
        const hearsay_group_options chosen =
            options == nullptr ? hearsay_group_options{} : *options;
        std::string request = hearsay::client::topics_request("subscribe", topics, count) +
                              R"(,"group":)" + hearsay::json_of(group) + R"(,"limit":)" +
                              std::to_string(std::max(chosen.limit, 1U));
        if (chosen.timeout_ms > 0) request += R"(,"timeout":)" + seconds_text(chosen.timeout_ms);
        if (chosen.attempts > 0) request += R"(,"attempts":)" + std::to_string(chosen.attempts);
        if (chosen.since_ms > 0) request += R"(,"since":)" + seconds_text(chosen.since_ms);
        handle->reconnects = true;
        const hearsay_code code = handle->ask_newer(request);
        if (code != HEARSAY_OK) return code;
        handle->is_worker = true;
        handle->group_request = std::move(request);
        return code;
    });
}

hearsay_code hearsay_release(hearsay_client* handle, const char* job_id, std::uint32_t delay_ms,
                             int failed) {
    return guarded(handle, [&] {
        std::string more = failed != 0 ? R"(,"failed":true)" : R"(,"failed":false)";
        if (delay_ms > 0) more += R"(,"delay":)" + seconds_text(delay_ms);
        return ask_about_job(handle, "release", job_id, more);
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
