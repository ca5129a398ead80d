// A responder: the C side.
#include <algorithm>

#include "api/json/writer.h"
#include "client/call.h"
#include "client/requests.h"
#include "client/status.h"

using hearsay::client::guarded;
using hearsay::client::is_safe_topic;

namespace {

bool is_daemon_away(const hearsay_client& handle, hearsay_code code) {
    return code == HEARSAY_CLOSED && handle.reconnects && handle.is_connected;
}

// A daemon that is away has forgotten this responder, and is not waited for.
hearsay_code stop_answering(hearsay_client* handle) {
    handle->listening.repeat("answer", "");
    handle->keep_connection();
    const hearsay_code code = handle->ask(R"("op":"answer","topics":[])");
    return is_daemon_away(*handle, code) ? HEARSAY_OK : code;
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

// The question has ended with its connection, so a daemon that is away is not waited for.
hearsay_code send_answer(hearsay_client* handle, const char* question, const hearsay_bytes& payload,
                         bool has_failed, bool is_posted = false) {
    if (!hearsay::client::is_text(question) || (payload.data == nullptr && payload.size > 0))
        return handle->fail(HEARSAY_BAD_ARGUMENT, "the id of a question and an answer are needed");
    const std::string request = hearsay::client::reply_request(question, has_failed, payload.size);
    hearsay::client::has_no_time_left = false;
    handle->deadlines.erase(question);
    const std::string_view bytes{static_cast<const char*>(payload.data), payload.size};
    if (is_posted) hearsay::client::note_poster(handle);
    handle->keep_connection();
    const hearsay_code code =
        is_posted ? handle->post_request(request, bytes) : handle->ask(request, bytes);
    handle->headers.note_reply();
    if (!is_daemon_away(*handle, code)) return code;
    return handle->fail({HEARSAY_REFUSED, "the question has ended with hearsayd"},
                        "no_such_question");
}

hearsay_code send_status(hearsay_client* handle, const char* question, const hearsay_bytes& payload,
                         hearsay_status status, bool is_posted) {
    if (status == HEARSAY_STATUS_OK)
        return send_answer(handle, question, payload, false, is_posted);
    auto before = std::exchange(
        handle->lock->headers, hearsay::client::with_status(handle->current_headers(true), status));
    const hearsay_code code = send_answer(handle, question, payload, true, is_posted);
    handle->lock->headers = std::move(before);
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
    hearsay::client::has_no_time_left = left_ms == 0;
    return left_ms;
}

int hearsay_is_cancelled(hearsay_client* handle, const char* question_id) {
    bool is_cancelled = false;
    guarded(handle, [&] {
        is_cancelled = question_id != nullptr && handle->has_answer_limit &&
                       handle->time_left_ms(question_id) == 0;
        return HEARSAY_OK;
    });
    return is_cancelled ? 1 : 0;
}

hearsay_code hearsay_reply(hearsay_client* handle, const char* question_id, const void* payload,
                           std::size_t size, int failed) {
    return guarded(handle, [&] {
        return send_answer(handle, question_id, {payload, size}, failed != 0);
    });
}

hearsay_code hearsay_reply_with_status(hearsay_client* handle, const char* question_id,
                                       const void* payload, std::size_t size,
                                       hearsay_status status) {
    return guarded(handle, [&] {
        return send_status(handle, question_id, {payload, size}, status, false);
    });
}

hearsay_code hearsay_post_reply(hearsay_client* handle, const char* question_id,
                                const void* payload, std::size_t size, hearsay_status status) {
    return guarded(handle, [&] {
        return send_status(handle, question_id, {payload, size}, status, true);
    });
}
