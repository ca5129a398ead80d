// The C side of the library: checks arguments, keeps exceptions in, and is otherwise thin.
#include "client/hearsay.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <mutex>
#include <new>

#include "api/json/reader.h"
#include "base/installation.h"
#include "base/utf8.h"
#include "client/call.h"
#include "client/following.h"
#include "client/requests.h"
#include "config/version.h"

using hearsay::json_member;
using hearsay::json_number;
using hearsay::json_text;
using hearsay::client::Call;
using hearsay::client::copy_id;
using hearsay::client::guarded;
using hearsay::client::is_safe_topic;
using hearsay::client::publish_request;
using hearsay::client::refuse_topic;
using hearsay::client::topics_request;

namespace {

constexpr std::size_t kBytesPerRequest = std::size_t{4} << 20;

std::string_view view_of(const hearsay_bytes& bytes) {
    return {static_cast<const char*>(bytes.data), bytes.size};
}

hearsay_code refuse_worker(hearsay_client* handle) {
    return handle->fail(HEARSAY_BAD_ARGUMENT,
                        "the topics of a worker are fixed; hearsay_leave_group() ends them");
}

// How many of the payloads go into one request.
std::size_t request_size(const hearsay_bytes* payloads, std::size_t count) {
    std::size_t bytes = 0;
    std::size_t taken = 0;
    while (taken < count && taken < hearsay::client::kMessagesPerRequest) {
        bytes += payloads[taken].size;
        if (taken > 0 && bytes > kBytesPerRequest) break;
        ++taken;
    }
    return taken;
}

hearsay_code publish_some(hearsay_client* handle, const std::string& head,
                          const hearsay_bytes* payloads, std::size_t count) {
    std::string members = head + R"(,"sizes":[)";
    std::string bytes;
    for (std::size_t i = 0; i < count; ++i) {
        if (i > 0) members += ',';
        members += std::to_string(payloads[i].size);
        bytes += view_of(payloads[i]);
    }
    return handle->ask(members + "]", bytes);
}

// `more` are further members of each request.
hearsay_code publish_many(hearsay_client* handle, const char* topic, const hearsay_bytes* payloads,
                          std::size_t count, const hearsay_publish_options* options,
                          const std::string& more, std::size_t* accepted,
                          bool ends_at_refusal = false) {
    if (accepted != nullptr) *accepted = 0;
    if (!is_safe_topic(topic)) return refuse_topic(handle);
    const auto is_missing = [](const hearsay_bytes& payload) {
        return payload.data == nullptr && payload.size > 0;
    };
    if (count > 0 && (payloads == nullptr || std::any_of(payloads, payloads + count, is_missing)))
        return handle->fail(HEARSAY_BAD_ARGUMENT, "payloads are needed");
    return hearsay::client::publish_all(handle, publish_request(topic, options) + more,
                                        {payloads, count}, accepted, ends_at_refusal);
}

}  // namespace

hearsay_code hearsay::client::publish_all(hearsay_client* handle, const std::string& members,
                                          std::span<const hearsay_bytes> payloads,
                                          std::size_t* accepted, bool ends_at_refusal) {
    hearsay_code result = HEARSAY_OK;
    while (!payloads.empty() && !(ends_at_refusal && result == HEARSAY_REFUSED)) {
        const std::size_t taken = request_size(payloads.data(), payloads.size());
        const hearsay_code code = publish_some(handle, members, payloads.data(), taken);
        if (code == HEARSAY_OK) note_reach(handle);
        if (code != HEARSAY_OK && code != HEARSAY_REFUSED) return code;
        if (code == HEARSAY_REFUSED) result = code;
        if (accepted != nullptr)
            *accepted += json_number(json_member(handle->reply, "accepted")).value_or(0);
        payloads = payloads.subspan(taken);
    }
    return result;
}

bool hearsay::client::is_safe_topic(const char* topic) {
    constexpr std::size_t kTopicSizeMax = 255;
    return topic != nullptr && std::strlen(topic) <= kTopicSizeMax && is_utf8(topic);
}

hearsay_code hearsay::client::refuse_topic(hearsay_client* handle) {
    return handle->fail(HEARSAY_BAD_ARGUMENT, kTopicRule);
}

hearsay_code hearsay::client::copy_id(hearsay_client* handle, const char* member, char* id) {
    if (id == nullptr) return HEARSAY_OK;
    const std::string text = json_text(json_member(handle->reply, member)).value_or("");
    if (text.size() >= HEARSAY_MESSAGE_ID_SIZE)
        return handle->fail(HEARSAY_PROTOCOL, "hearsayd gave an id that is too long");
    std::memcpy(id, text.c_str(), text.size() + 1);
    return HEARSAY_OK;
}

const char* hearsay_library_version(void) { return hearsay::config::kVersion; }

hearsay_client* hearsay_new(void) { return new (std::nothrow) hearsay_client; }

void hearsay_free(hearsay_client* handle) {
    if (handle != nullptr) hearsay::client::settle_posts(handle);
    delete handle;
}

void hearsay_lock(hearsay_client* handle) {
    if (handle != nullptr) handle->lock->lock();
}

void hearsay_unlock(hearsay_client* handle) {
    if (handle != nullptr) handle->lock->unlock();
}

void hearsay_set_timeout(hearsay_client* handle, int timeout_ms) {
    const Call call(handle);
    handle->timeout_ms = timeout_ms;
    handle->is_timeout_chosen = true;
}

hearsay_code hearsay_connect(hearsay_client* handle, const char* path) {
    return guarded(handle, [&] {
        if (path == nullptr)
            handle->path = hearsay::usual_socket();
        else
            handle->path = *path == '\0' ? hearsay::Installation::found().socket() : path;
        return handle->connect();
    });
}

void hearsay_set_reconnect(hearsay_client* handle, int on) {
    const Call call(handle);
    handle->calls_wait_for_daemon = handle->reconnects = on != 0;
}

hearsay_code hearsay_set_program_name(hearsay_client* handle, const char* name) {
    return guarded(handle, [&] {
        constexpr std::size_t kNameSizeMax = 64;
        const std::string_view text = name == nullptr ? "" : name;
        const auto is_control = [](unsigned char c) { return c < ' ' || c == 0x7f; };
        if (text.empty() || text.size() > kNameSizeMax || !hearsay::is_utf8(text) ||
            std::ranges::any_of(text, is_control))
            return handle->fail(HEARSAY_BAD_ARGUMENT,
                                "a name has 1 to 64 bytes of UTF-8 without control characters");
        handle->naming = R"("op":"client.name","name":)" + hearsay::json_of(text);
        handle->send_name();
        return HEARSAY_OK;
    });
}

void hearsay_close(hearsay_client* handle) {
    const std::scoped_lock lock(*handle->lock);
    guarded(handle, [&] { return handle->await_posted(); });
    handle->is_connected = false;
    handle->connection.close();
    handle->readiness.close();
    handle->forget();
    handle->end_call();
}

const char* hearsay_socket_path(const hearsay_client* handle) { return handle->path.c_str(); }

int hearsay_is_connected(const hearsay_client* handle) {
    const std::scoped_lock lock(*handle->lock);
    return handle->connection.fd() >= 0 ? 1 : 0;
}

int hearsay_fd(const hearsay_client* handle) {
    const std::scoped_lock lock(*handle->lock);
    const int socket = handle->connection.fd();
    if (socket < 0 && !(handle->is_connected && handle->reconnects)) return -1;
    // The descriptor is made on demand, since most handles need none.
    auto& changed = const_cast<hearsay_client&>(*handle);
    if (handle->readiness.fd() < 0) changed.readiness.open();
    changed.update_readiness();
    return handle->readiness.fd() >= 0 ? handle->readiness.fd() : socket;
}

const char* hearsay_error_text(const hearsay_client* handle) {
    if (Call::is_under_way(*handle)) return "another call with this handle is under way";
    return handle->error_text.c_str();
}

const char* hearsay_error_code(const hearsay_client* handle) {
    return Call::is_under_way(*handle) ? "" : handle->error_code.c_str();
}

hearsay_code hearsay_version(hearsay_client* handle, const char** version, int* api) {
    return guarded(handle, [&] {
        const hearsay_code code = handle->ask(R"("op":"version")");
        if (code != HEARSAY_OK) return code;
        handle->version = json_text(json_member(handle->reply, "version")).value_or("");
        if (version != nullptr) *version = handle->version.c_str();
        if (api != nullptr)
            *api = static_cast<int>(json_number(json_member(handle->reply, "api")).value_or(0));
        return HEARSAY_OK;
    });
}

hearsay_code hearsay_request(hearsay_client* handle, const char* request, const char** reply) {
    return guarded(handle, [&] {
        const std::string_view text = request == nullptr ? "" : request;
        const auto begin = text.find_first_not_of(" \t");
        const auto end = text.find_last_of('}');
        if (begin == std::string_view::npos || text[begin] != '{' ||
            end == std::string_view::npos || text.find('\n') != std::string_view::npos ||
            !json_member(text, "size").empty() || !json_member(text, "sizes").empty())
            return handle->fail(HEARSAY_BAD_ARGUMENT,
                                "a request is one JSON object on one line, without payload");
        const hearsay_code code = handle->ask(text.substr(begin + 1, end - begin - 1));
        if (reply != nullptr) *reply = handle->reply.c_str();
        return code;
    });
}

hearsay_code hearsay_publish(hearsay_client* handle, const char* topic, const void* payload,
                             std::size_t size, const hearsay_publish_options* options,
                             char* message_id) {
    return guarded(handle, [&] {
        if (!is_safe_topic(topic)) return refuse_topic(handle);
        if (payload == nullptr && size > 0)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a payload is needed");
        const hearsay_bytes bytes{payload, size};
        const hearsay_code code = handle->ask(
            publish_request(topic, options) + R"(,"size":)" + std::to_string(size), view_of(bytes));
        if (code == HEARSAY_OK && options != nullptr &&
            options->lifetime_ms > HEARSAY_KEPT_ABOVE_MS)
            hearsay::client::note_reach(handle);
        return code == HEARSAY_OK ? copy_id(handle, "message", message_id) : code;
    });
}

hearsay_code hearsay_publish_many(hearsay_client* handle, const char* topic,
                                  const hearsay_bytes* payloads, std::size_t count,
                                  const hearsay_publish_options* options, std::size_t* accepted) {
    return guarded(handle, [&] {
        return publish_many(handle, topic, payloads, count, options, "", accepted);
    });
}

hearsay_code hearsay_publish_jobs(hearsay_client* handle, const char* topic,
                                  const hearsay_bytes* payloads, std::size_t count,
                                  const hearsay_job_options* options, std::size_t* accepted) {
    return hearsay_enqueue_many(handle, nullptr, topic, payloads, count, options, accepted);
}

hearsay_code hearsay_enqueue_many(hearsay_client* handle, const char* queue, const char* topic,
                                  const hearsay_bytes* payloads, std::size_t count,
                                  const hearsay_job_options* options, std::size_t* accepted) {
    return hearsay_enqueue_keyed_many(handle, queue, topic, nullptr, payloads, count, options,
                                      accepted);
}

hearsay_code hearsay_enqueue_keyed_many(hearsay_client* handle, const char* queue,
                                        const char* topic, const char* job_key,
                                        const hearsay_bytes* payloads, std::size_t count,
                                        const hearsay_job_options* options, std::size_t* accepted) {
    return guarded(handle, [&] {
        if (accepted != nullptr) *accepted = 0;
        const hearsay_job_options job = hearsay::client::whole_job_options(options, queue, job_key);
        if (job.job_id != nullptr || job.to_count != 0 || job.sealed != 0)
            return handle->fail(HEARSAY_BAD_ARGUMENT,
                                "job_id, to and sealed are for hearsay_publish_job()");
        if (queue != nullptr && topic == nullptr) topic = "";
        return publish_many(handle, topic, payloads, count, &job.options,
                            hearsay::client::job_members(job, queue, job_key), accepted,
                            job_key != nullptr);
    });
}

int hearsay_copies(const hearsay_client* handle) {
    return static_cast<int>(json_number(json_member(handle->reply, "copies")).value_or(0));
}

int hearsay_is_duplicate(const hearsay_client* handle) {
    return hearsay::flag_at(handle->reply, "duplicate") ? 1 : 0;
}

const char* hearsay_slowed(const hearsay_client* handle) { return handle->slowed.c_str(); }
const char* hearsay_warnings(const hearsay_client* handle) { return handle->warnings.c_str(); }
const char* hearsay_uncovered(const hearsay_client* handle) { return handle->uncovered.c_str(); }

hearsay_code hearsay_subscribe(hearsay_client* handle, const char* const* topics,
                               std::size_t count) {
    return hearsay_subscribe_with(handle, topics, count, nullptr);
}

hearsay_code hearsay_subscribe_with(hearsay_client* handle, const char* const* topics,
                                    std::size_t count, const hearsay_subscribe_options* options) {
    return guarded(handle, [&] {
        if (topics == nullptr || count == 0 || !std::all_of(topics, topics + count, is_safe_topic))
            return refuse_topic(handle);
        if (handle->work) return refuse_worker(handle);
        const std::string request = topics_request("subscribe", topics, count) + R"(,"runs":true)";
        std::string more;
        if (options != nullptr && !hearsay::client::add_subscribe_options(*options, more))
            return handle->fail(HEARSAY_BAD_ARGUMENT,
                                "since_id is the id of a message, and excludes since_ms");
        const hearsay_code code = handle->ask(request + more);
        if (code == HEARSAY_OK && handle->following.is_on())
            handle->following.add(request);
        else if (code == HEARSAY_OK)
            handle->listening.subscribe(topics, count, options);
        return code;
    });
}

hearsay_code hearsay_follow(hearsay_client* handle, const char* const* topics, std::size_t count,
                            const hearsay_follow_options* options) {
    return guarded(handle, [&] {
        if (topics == nullptr || count == 0 || !std::all_of(topics, topics + count, is_safe_topic))
            return refuse_topic(handle);
        std::string request = topics_request("subscribe", topics, count);
        const hearsay_follow_options chosen =
            options == nullptr ? hearsay_follow_options{} : *options;
        if (!hearsay::client::add_follow_options(chosen, request))
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a name has 1 to 64 characters");
        return handle->follow(request + R"(,"runs":true)", chosen.by_hand != 0);
    });
}

hearsay_code hearsay_confirm(hearsay_client* handle, const char* message_id) {
    return guarded(handle, [&] {
        if (handle->work) return hearsay::client::confirm_job(handle, message_id);
        if (!handle->following.is_on())
            return handle->fail(HEARSAY_BAD_ARGUMENT, "call hearsay_follow() first");
        if (message_id == nullptr) {
            const hearsay_code code = handle->confirm_all();
            if (code == HEARSAY_OK) handle->confirm_gaps();
            return code;
        }
        handle->following.finish(message_id);
        return HEARSAY_OK;
    });
}

hearsay_code hearsay_unsubscribe(hearsay_client* handle, const char* const* topics,
                                 std::size_t count) {
    return guarded(handle, [&] {
        if (topics != nullptr && !std::all_of(topics, topics + count, is_safe_topic))
            return refuse_topic(handle);
        if (handle->work) return refuse_worker(handle);
        const hearsay_code code =
            handle->ask(topics == nullptr ? R"("op":"unsubscribe")"
                                          : topics_request("unsubscribe", topics, count));
        if (code == HEARSAY_OK) handle->listening.unsubscribe(topics, count);
        if (code == HEARSAY_OK && topics == nullptr) handle->following = {};
        return code;
    });
}

hearsay_code hearsay_events(hearsay_client* handle, int on) {
    return guarded(handle, [&] {
        const hearsay_code code =
            handle->ask(on != 0 ? R"("op":"events")" : R"("op":"events","on":false)");
        if (code == HEARSAY_OK) handle->listening.set_events(on != 0);
        return code;
    });
}

hearsay_code hearsay_next(hearsay_client* handle, hearsay_item* item, int wait_ms) {
    return guarded(handle, [&] {
        if (item == nullptr) return handle->fail(HEARSAY_BAD_ARGUMENT, "an item is needed");
        if (handle->lock->has_waiter)
            return handle->fail(HEARSAY_BAD_ARGUMENT,
                                "another thread waits in hearsay_next(); let one thread read");
        hearsay::client::has_no_time_left = false;
        return handle->next(item, wait_ms);
    });
}

void hearsay_interrupt(hearsay_client* handle) {
    if (handle != nullptr) handle->interrupt.raise();
}
