// Questions, answers, values and kept messages: the C side, thin as that in hearsay.cc.
#include <algorithm>
#include <cstring>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "api/kept.h"
#include "api/values.h"
#include "base/utf8.h"
#include "client/call.h"
#include "client/replies.h"
#include "client/requests.h"

namespace api = hearsay::api;
using hearsay::append_json_string;
using hearsay::is_utf8;
using hearsay::json_member;
using hearsay::json_number;
using hearsay::json_text;
using hearsay::JsonWriter;
using hearsay::client::copy_id;
using hearsay::client::guarded;
using hearsay::client::is_safe_topic;
using hearsay::client::is_text;
using hearsay::client::list_member;
using hearsay::client::operation_member;
using hearsay::client::read_reply;
using hearsay::client::refuse_topic;
using hearsay::client::seconds_text;
using hearsay::client::Secrecy;

namespace {

// The daemon reads no longer line. It judges words, keys and values itself.
constexpr std::size_t kTextSizeMax = 1024;
constexpr std::size_t kTextsMax = 256;
// The daemon's limit for a sealed message.
constexpr std::size_t kRecipientsMax = 700;

bool are_texts(const char* const* texts, std::size_t count) {
    return count == 0 ||
           (texts != nullptr && count <= kTextsMax && std::all_of(texts, texts + count, is_text));
}

std::string text_member(const char* name, const char* text) {
    std::string member = std::string(",\"") + name + "\":";
    append_json_string(member, text);
    return member;
}

// `request` with its payload, to those of `to`. What the daemon says of them is kept.
hearsay_code send_to(hearsay_client* handle, std::string request, const char* const* to,
                     std::size_t count, const void* payload, std::size_t size, Secrecy secrecy) {
    request += hearsay::client::address_members(to, count, secrecy) +
               hearsay::client::size_member({payload, size});
    handle->reached = 0;
    handle->away.clear();
    const hearsay_code code = handle->ask(request, {static_cast<const char*>(payload), size});
    if (code == HEARSAY_OK) hearsay::client::note_reach(handle);
    return code;
}

hearsay_code publish_letter(hearsay_client* handle, const char* const* to, std::size_t count,
                            const char* topic, const void* payload, std::size_t size,
                            const hearsay_publish_options* options, char* message_id,
                            Secrecy secrecy) {
    return guarded(handle, [&] {
        if (!is_safe_topic(topic)) return refuse_topic(handle);
        if (count == 0) return handle->fail(HEARSAY_BAD_ARGUMENT, "`to` needs a word");
        const hearsay_code code =
            send_to(handle, hearsay::client::publish_request(topic, options, secrecy), to, count,
                    payload, size, secrecy);
        return code == HEARSAY_OK ? copy_id(handle, "message", message_id) : code;
    });
}

hearsay_code post_question(hearsay_client* handle, const std::string& request,
                           std::string_view payload, char* question_id) {
    hearsay::client::note_poster(handle);
    const hearsay_code code = handle->post_request(request, payload);
    if (code != HEARSAY_OK) return code;
    const std::string id = handle->posted_questions.add(handle->last_id);
    handle->questions.insert(id);
    if (question_id != nullptr) std::memcpy(question_id, id.c_str(), id.size() + 1);
    return HEARSAY_OK;
}

hearsay_code put_question(hearsay_client* handle, const char* const* to, std::size_t count,
                          const char* topic, const void* payload, std::size_t size,
                          std::uint32_t timeout_ms, char* question_id, unsigned flags,
                          bool is_for_one = false) {
    return guarded(handle, [&] {
        std::string request =
            hearsay::client::ask_request(topic, flags & ~HEARSAY_ASK_POST, is_for_one);
        if (timeout_ms > 0)
            request += hearsay::client::timeout_member(std::chrono::milliseconds(timeout_ms));
        else if (hearsay::client::has_no_time_left)
            return handle->fail(HEARSAY_TIMEOUT, hearsay::client::kDeadlinePassed);
        if (handle->cancels_on_close) request += R"(,"while_connected":true)";
        const Secrecy secrecy = hearsay::client::secrecy_of(flags);
        if ((flags & HEARSAY_ASK_POST) != 0) {
            request += hearsay::client::address_members(to, count, secrecy) +
                       hearsay::client::size_member({payload, size});
            return post_question(handle, request, {static_cast<const char*>(payload), size},
                                 question_id);
        }
        const hearsay_code code =
            send_to(handle, std::move(request), to, count, payload, size, secrecy);
        if (code != HEARSAY_OK) return code;
        handle->questions.insert(hearsay::text_at(handle->reply, "question"));
        return copy_id(handle, "question", question_id);
    });
}

std::string labels_in(std::string_view reply, const char* member) {
    std::string text;
    hearsay::ListScanner labels(json_member(reply, member));
    for (std::string_view label; labels.next(label);)
        text += (text.empty() ? "" : ", ") + json_text(label).value_or("");
    return text;
}

}  // namespace

bool hearsay::client::is_text(const char* text) {
    return text != nullptr && strnlen(text, kTextSizeMax + 1) <= kTextSizeMax && is_utf8(text);
}

void hearsay::client::note_reach(hearsay_client* handle) {
    // Searched first: to scan the ids of a thousand messages takes longer.
    if (handle->reply.find("hosts") == std::string::npos) return;
    const auto hosts = json_number(json_member(handle->reply, "hosts"));
    if (!hosts) return;
    handle->reached = *hosts;
    handle->away = labels_in(handle->reply, "away");
}

std::string hearsay::client::ask_request(const char* topic, unsigned flags, bool is_for_one) {
    if (!is_safe_topic(topic)) throw Error(HEARSAY_BAD_ARGUMENT, kTopicRule, "");
    if ((flags & ~(HEARSAY_ASK_RETRY | HEARSAY_ASK_SEALED | HEARSAY_ASK_WAIT_FOR_RESPONDER)) != 0)
        throw Error(HEARSAY_BAD_ARGUMENT, "unknown flags", "");
    std::string request =
        secrecy_of(flags) == Secrecy::sealed ? R"("op":"ask.sealed")" : R"("op":"ask")";
    request += text_member("topic", topic);
    if (is_for_one) request += R"(,"one":true)";
    if ((flags & HEARSAY_ASK_RETRY) != 0) request += R"(,"retry":true)";
    if ((flags & HEARSAY_ASK_WAIT_FOR_RESPONDER) != 0) request += R"(,"wait_for_responder":true)";
    return request;
}

std::string hearsay::client::address_members(const char* const* to, std::size_t count,
                                             Secrecy secrecy) {
    const auto members = selection_members(to, count);
    if (secrecy == Secrecy::sealed && (count == 0 || count > kRecipientsMax || !members))
        throw Error(
            HEARSAY_BAD_ARGUMENT,
            "sealing needs 1 to 700 recipients in `to`, of at most 60 KiB of UTF-8 together", "");
    if (!members) throw Error(HEARSAY_BAD_ARGUMENT, kSelectionLimits, "");
    if (count == 0 && to != nullptr) throw Error(HEARSAY_BAD_ARGUMENT, kEmptySelection, "");
    return count == 0 ? "" : "," + *members;
}

std::string hearsay::client::size_member(const hearsay_bytes& payload) {
    if (payload.data == nullptr && payload.size > 0)
        throw Error(HEARSAY_BAD_ARGUMENT, "a payload is needed", "");
    return R"(,"size":)" + std::to_string(payload.size);
}

hearsay_job_options hearsay::client::whole_job_options(const hearsay_job_options* given,
                                                       const char* queue, const char* job_key) {
    if (queue != nullptr && !is_safe_topic(queue))
        throw Error(HEARSAY_BAD_ARGUMENT, "a name has 1 to 64 characters", "");
    if (job_key != nullptr && !is_text(job_key))
        throw Error(HEARSAY_BAD_ARGUMENT, "a job's key has 1 to 200 bytes of UTF-8", "");
    if (given == nullptr) return {};
    const hearsay_job_options options = whole_of(given, "hearsay_job_options");
    if (options.job_id != nullptr && !is_text(options.job_id))
        throw Error(HEARSAY_BAD_ARGUMENT, "a job's id has 1 to 200 bytes of UTF-8", "");
    return options;
}

std::string hearsay::client::publish_members(const char* topic,
                                             const hearsay_post_options& options) {
    if (options.queue != nullptr && topic == nullptr) topic = "";
    if (!is_safe_topic(topic)) throw Error(HEARSAY_BAD_ARGUMENT, kTopicRule, "");
    const Secrecy secrecy = options.sealed != 0 ? Secrecy::sealed : Secrecy::plain;
    std::string members = publish_request(topic, &options.options, secrecy) +
                          address_members(options.to, options.to_count, secrecy);
    if (options.queue == nullptr && options.job_key == nullptr && options.job_id == nullptr &&
        options.delay_ms == 0 && options.copies == 0)
        return members;
    const hearsay_job_options job{
        sizeof job, {}, options.delay_ms, options.copies, options.job_id, nullptr, 0, 0};
    return members + job_members(whole_job_options(&job, options.queue, options.job_key),
                                 options.queue, options.job_key);
}

hearsay_code hearsay_publish_job(hearsay_client* handle, const char* topic, const void* payload,
                                 std::size_t size, const hearsay_job_options* options,
                                 char* message_id) {
    return hearsay_enqueue(handle, nullptr, topic, payload, size, options, message_id);
}

hearsay_code hearsay_enqueue(hearsay_client* handle, const char* queue, const char* topic,
                             const void* payload, std::size_t size,
                             const hearsay_job_options* options, char* message_id) {
    return hearsay_enqueue_keyed(handle, queue, topic, nullptr, payload, size, options, message_id);
}

hearsay_code hearsay_enqueue_keyed(hearsay_client* handle, const char* queue, const char* topic,
                                   const char* job_key, const void* payload, std::size_t size,
                                   const hearsay_job_options* options, char* message_id) {
    return guarded(handle, [&] {
        if (queue != nullptr && topic == nullptr) topic = "";
        if (!is_safe_topic(topic)) return refuse_topic(handle);
        const hearsay_job_options job = hearsay::client::whole_job_options(options, queue, job_key);
        const Secrecy secrecy = job.sealed != 0 ? Secrecy::sealed : Secrecy::plain;
        const hearsay_code code =
            send_to(handle,
                    hearsay::client::publish_request(topic, &job.options, secrecy) +
                        hearsay::client::job_members(job, queue, job_key),
                    job.to, job.to_count, payload, size, secrecy);
        return code == HEARSAY_OK ? copy_id(handle, "message", message_id) : code;
    });
}

hearsay_code hearsay_publish_to(hearsay_client* handle, const char* const* to, std::size_t count,
                                const char* topic, const void* payload, std::size_t size,
                                const hearsay_publish_options* options, char* message_id) {
    return publish_letter(handle, to, count, topic, payload, size, options, message_id,
                          Secrecy::plain);
}

hearsay_code hearsay_publish_sealed(hearsay_client* handle, const char* const* to,
                                    std::size_t count, const char* topic, const void* payload,
                                    std::size_t size, const hearsay_publish_options* options,
                                    char* message_id) {
    return publish_letter(handle, to, count, topic, payload, size, options, message_id,
                          Secrecy::sealed);
}

int hearsay_is_sealed(const hearsay_client* handle) { return handle->item.is_sealed ? 1 : 0; }

int hearsay_is_out_of_order(const hearsay_client* handle) {
    return handle->item.is_out_of_order ? 1 : 0;
}
const char* hearsay_user(const hearsay_client* handle) { return handle->item.user.c_str(); }

const char* hearsay_role(const hearsay_client* handle, std::size_t index) {
    return index < handle->item.roles.size() ? handle->item.roles[index].c_str() : nullptr;
}

std::size_t hearsay_reached(const hearsay_client* handle, const char** too_old) {
    if (too_old != nullptr) *too_old = "";
    return handle->reached;
}

const char* hearsay_away(const hearsay_client* handle) { return handle->away.c_str(); }

hearsay_code hearsay_kept(hearsay_client* handle, const char* const* topics, std::size_t count,
                          const char** list) {
    return guarded(handle, [&] {
        if (!are_texts(topics, count) || list == nullptr)
            return handle->fail(HEARSAY_BAD_ARGUMENT,
                                "topics of UTF-8 and a place for the list are needed");
        const hearsay_code code =
            handle->ask(operation_member<api::Kept>() + "," + list_member("topics", topics, count));
        handle->value.clear();
        JsonWriter json(handle->value);
        json.begin_array();
        if (code == HEARSAY_OK)
            for (const api::KeptMessage& kept : read_reply<api::Kept>(handle->reply).messages)
                json.raw(kept.json);
        json.end_array();
        *list = handle->value.c_str();
        return code;
    });
}

hearsay_code hearsay_withdraw(hearsay_client* handle, const char* message_id) {
    return guarded(handle, [&] {
        if (!is_text(message_id))
            return handle->fail(HEARSAY_BAD_ARGUMENT, "the id of a message is needed");
        return handle->ask(R"("op":"withdraw")" + text_member("message", message_id));
    });
}

hearsay_code hearsay_ask(hearsay_client* handle, const char* const* to, std::size_t count,
                         const char* topic, const void* payload, std::size_t size,
                         std::uint32_t timeout_ms, char* question_id) {
    return put_question(handle, to, count, topic, payload, size, timeout_ms, question_id, 0);
}

hearsay_code hearsay_ask_sealed(hearsay_client* handle, const char* const* to, std::size_t count,
                                const char* topic, const void* payload, std::size_t size,
                                std::uint32_t timeout_ms, char* question_id) {
    return put_question(handle, to, count, topic, payload, size, timeout_ms, question_id,
                        HEARSAY_ASK_SEALED);
}

hearsay_code hearsay_ask_one(hearsay_client* handle, const char* const* to, std::size_t count,
                             const char* topic, const void* payload, std::size_t size,
                             std::uint32_t timeout_ms, unsigned flags, char* question_id) {
    return put_question(handle, to, count, topic, payload, size, timeout_ms, question_id, flags,
                        true);
}

hearsay_code hearsay_cancel(hearsay_client* handle, const char* question_id) {
    return guarded(handle, [&] {
        if (!is_text(question_id))
            return handle->fail(HEARSAY_BAD_ARGUMENT, "the id of a question is needed");
        if (handle->posted_questions.is_unanswered(question_id))
            if (const hearsay_code code = handle->await_posted(); code != HEARSAY_OK) return code;
        const std::string id = handle->posted_questions.id_at_daemon(question_id);
        if (!handle->questions.contains(id)) return HEARSAY_OK;
        const std::string question = text_member("question", id.c_str());
        const hearsay_code code = handle->ask(R"("op":"cancel")" + question);
        if (code == HEARSAY_OK && handle->questions.erase(id) > 0)
            handle->keep({R"({"event":"abandoned")" + question + "}", {}});
        return code;
    });
}

void hearsay_set_cancel_on_close(hearsay_client* handle, int on) {
    const hearsay::client::Call call(handle);
    handle->cancels_on_close = on != 0;
}

int hearsay_is_retryable(const hearsay_client* handle) { return handle->is_retryable ? 1 : 0; }
hearsay_status hearsay_status_code(const hearsay_client* handle) { return handle->status_code; }

hearsay_code hearsay_set(hearsay_client* handle, const char* key, const char* value,
                         const hearsay_set_options* options) {
    return guarded(handle, [&] {
        if (!is_text(key) || !is_text(value))
            return handle->fail(HEARSAY_BAD_ARGUMENT,
                                "a key and its value are UTF-8 of at most 900 bytes together");
        std::string request =
            R"("op":"set")" + text_member("key", key) + text_member("value", value);
        const hearsay_set_options chosen = options == nullptr ? hearsay_set_options{} : *options;
        if (chosen.lifetime_ms > 0) request += R"(,"lifetime":)" + seconds_text(chosen.lifetime_ms);
        if (chosen.while_connected != 0) request += R"(,"while_connected":true)";
        const hearsay_code code = handle->ask(request);
        if (code == HEARSAY_OK)
            handle->listening.repeat(std::string("set ") + key,
                                     chosen.while_connected != 0 ? request : "");
        return code;
    });
}

hearsay_code hearsay_unset(hearsay_client* handle, const char* key) {
    return guarded(handle, [&] {
        if (!is_text(key)) return handle->fail(HEARSAY_BAD_ARGUMENT, "a key is needed");
        handle->listening.repeat(std::string("set ") + key, "");
        return handle->ask(R"("op":"unset")" + text_member("key", key));
    });
}

hearsay_code hearsay_get(hearsay_client* handle, const char* key, const char** value) {
    return guarded(handle, [&] {
        if (!is_text(key) || value == nullptr)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a key and a place for its value are needed");
        *value = nullptr;
        const hearsay_code code = hearsay::client::ask_until_synced(
            *handle, operation_member<api::Values>() + "," + list_member("keys", &key, 1));
        if (code != HEARSAY_OK) return code;
        const auto reply = read_reply<api::Values>(handle->reply);
        if (reply.values.empty() || reply.values.front().is_superseded) return code;
        handle->value = reply.values.front().text.value_or("");
        *value = handle->value.c_str();
        return code;
    });
}

hearsay_code hearsay_watch(hearsay_client* handle, const char* const* keys, std::size_t count) {
    return guarded(handle, [&] {
        if (count == 0 || !are_texts(keys, count))
            return handle->fail(HEARSAY_BAD_ARGUMENT, "keys are needed");
        const std::string request = operation_member<api::Values>() + R"(,"watch":true,)" +
                                    list_member("keys", keys, count) + R"(,"sync":true)";
        return handle->watch(request);
    });
}
