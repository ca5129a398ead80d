// A responder: the C side.
#include <algorithm>

#include "api/json/writer.h"
#include "client/call.h"
#include "client/requests.h"

using hearsay::client::guarded;
using hearsay::client::is_safe_topic;

namespace {

// A daemon that is away has forgotten this responder, and is not waited for.
hearsay_code stop_answering(hearsay_client* handle) {
    handle->listening.repeat("answer", "");
    const bool reconnects = std::exchange(handle->reconnects, false);
    const hearsay_code code = handle->ask(R"("op":"answer","topics":[])");
    handle->reconnects = reconnects;
    return reconnects && handle->is_connected && code == HEARSAY_CLOSED ? HEARSAY_OK : code;
}

// `limit` 0: none.
hearsay_code begin_answering(hearsay_client* handle, const char* const* topics, std::size_t count,
                             std::uint32_t limit) {
    if (count == 0) return stop_answering(handle);
    if (topics == nullptr || !std::all_of(topics, topics + count, is_safe_topic))
        return hearsay::client::refuse_topic(handle);
    std::string request = hearsay::client::topics_request("answer", topics, count);
    if (limit > 0) request += R"(,"limit":)" + std::to_string(limit);
    // A question may come before the reply.
    const bool had_limit = std::exchange(handle->has_answer_limit, limit > 0);
    const hearsay_code code = handle->ask(request);
    if (code == HEARSAY_OK)
        handle->listening.repeat("answer", request);
    else
        handle->has_answer_limit = had_limit;
    return code;
}

}  // namespace

hearsay_code hearsay_answer(hearsay_client* handle, const char* const* topics, std::size_t count) {
    return guarded(handle, [&] { return begin_answering(handle, topics, count, 0); });
}

hearsay_code hearsay_answer_limited(hearsay_client* handle, const char* const* topics,
                                    std::size_t count, std::uint32_t limit) {
    return guarded(handle, [&] {
        if (limit == 0 || limit > HEARSAY_ANSWER_LIMIT_MAX)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a limit is from 1 to 16384");
        return begin_answering(handle, topics, count, limit);
    });
}

int hearsay_time_left(hearsay_client* handle, const char* question_id) {
    int left_ms = -1;
    guarded(handle, [&] {
        if (question_id == nullptr || !handle->has_answer_limit)
            return handle->fail(HEARSAY_BAD_ARGUMENT,
                                "a question of hearsay_answer_limited() is needed");
        left_ms = handle->time_left_ms(question_id);
        return HEARSAY_OK;
    });
    return left_ms;
}

hearsay_code hearsay_reply(hearsay_client* handle, const char* question_id, const void* payload,
                           std::size_t size, int failed) {
    return guarded(handle, [&] {
        if (!hearsay::client::is_text(question_id) || (payload == nullptr && size > 0))
            return handle->fail(HEARSAY_BAD_ARGUMENT,
                                "the id of a question and an answer are needed");
        handle->deadlines.erase(question_id);
        return handle->ask(hearsay::client::reply_request(question_id, failed != 0, size),
                           {static_cast<const char*>(payload), size});
    });
}
