// A request that waits for its reply: the C side. It uses the handle without its lock.
#include <algorithm>
#include <thread>

#include "api/json/reader.h"
#include "client/call.h"
#include "client/requests.h"
#include "client/status.h"

namespace hearsay::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

// The daemon knows better why a request has had no reply by its deadline, and counts that outcome.
// So a call waits this much longer for the daemon's word before it cancels the request.
constexpr milliseconds kVerdictGrace{500};

// A hearsay_result with the strings that it points to.
struct CallResult : hearsay_result {
    std::string name;
    std::string text;
    std::string host_key;
    std::string host_label;
    HeaderList header_list;
    std::vector<hearsay_header_view> header_views;

    void fail(hearsay_code failure, std::string why, std::string its_name = "") {
        code = failure;
        text = std::move(why);
        name = std::move(its_name);
        status_code = status_of_failure(code, name);
    }
    void read(Caller::Response&& response);
    void point();
};

void CallResult::read(Caller::Response&& response) {
    *this = {};
    const std::string& line = response.frame.line;
    if (const hearsay_code failure = response.failure.code; failure != HEARSAY_OK) {
        is_retryable = response.is_unsent && failure != HEARSAY_BAD_ARGUMENT ? 1 : 0;
        return fail(failure, response.failure.text, failure == HEARSAY_TIMEOUT ? "silent" : "");
    }
    if (!flag_at(line, "ok")) {
        is_retryable = is_transient(line) ? 1 : 0;
        return fail(HEARSAY_REFUSED, refusal_text(line),
                    text_at(json_member(line, "error"), "code"));
    }
    is_retryable = flag_at(line, "retryable") ? 1 : 0;
    host_key = text_at(response.peer, "host");
    host_label = text_at(response.peer, "label");
    if (!response.frame.payloads.empty()) text = std::move(response.frame.payloads.front());
    const std::string status = text_at(line, "status");
    if (status == "silent")
        fail(HEARSAY_TIMEOUT, "no reply came in time from " + host_label, status);
    else if (status == "gone")
        fail(HEARSAY_REFUSED, host_label + " failed or left before replying", status);
    else if (status == "nobody")
        fail(HEARSAY_REFUSED, "nobody answers this topic", "no_responders");
    else if (status != "ok")
        fail(HEARSAY_REFUSED, std::move(text), status);
    header_list = read_headers(json_member(line, "headers"));
    status_code = take_status(line, header_list);
}

void CallResult::point() {
    for (const auto& [key, value] : header_list)
        header_views.push_back({key.c_str(), value.c_str()});
    error_code = name.c_str();
    payload = text.c_str();
    payload_size = text.size();
    headers = header_views.data();
    header_count = header_views.size();
    host = host_key.c_str();
    label = host_label.c_str();
}

// All but the timeout. Throws Error.
std::string call_members(const char* topic, const hearsay_bytes& payload,
                         const hearsay_call_options& options) {
    const std::string headers = headers_object(options.headers, options.header_count);
    // A call ends with its process, since nobody else could take the reply.
    std::string members = ask_request(topic, options.flags, true) + R"(,"while_connected":true)" +
                          address_members(options.to, options.to_count, secrecy_of(options.flags)) +
                          size_member(payload) +
                          (headers.empty() ? "" : R"(,"headers":)" + headers);
    constexpr std::size_t kIdAndTimeoutSize = 64;
    if (members.size() + kIdAndTimeoutSize > kRequestSizeMax)
        throw Error(HEARSAY_BAD_ARGUMENT, kRequestLimits, "");
    return members;
}

bool may_repeat(const CallResult& result, const hearsay_client& handle, unsigned flags) {
    if (result.is_retryable == 0) return false;
    if (result.code == HEARSAY_TIMEOUT) return true;  // the daemon is slow to accept connections
    const bool is_daemon_away = result.code != HEARSAY_REFUSED || result.name == "leaving";
    return (flags & HEARSAY_ASK_WAIT_FOR_RESPONDER) != 0 ||
           (is_daemon_away && handle.calls_wait_for_daemon);
}

void make_call(hearsay_client& handle, const char* topic, const hearsay_bytes& payload,
               milliseconds timeout, const hearsay_call_options& options, CallResult& result) {
    const auto deadline = steady_clock::now() + std::min(timeout, kAskTimeoutMax);
    const std::string members = call_members(topic, payload, options);
    if (!handle.is_connected) return result.fail(HEARSAY_CLOSED, "not connected");
    result.fail(HEARSAY_TIMEOUT, kDeadlinePassed, "silent");
    for (milliseconds left{}; (left = milliseconds(poll_ms(deadline))).count() > 0;) {
        result.read(
            handle.caller->ask({handle.path,
                                handle.naming,
                                members + timeout_member(left),
                                {static_cast<const char*>(payload.data), payload.size},
                                left < kAskTimeoutMin ? deadline : deadline + kVerdictGrace}));
        if (!may_repeat(result, handle, options.flags)) return;
        std::this_thread::sleep_until(
            std::min(deadline, steady_clock::now() + milliseconds(Reconnect::kPauseMs)));
    }
}

}  // namespace
}  // namespace hearsay::client

hearsay_result* hearsay_call(hearsay_client* handle, const char* topic, const void* payload,
                             std::size_t size, int timeout_ms,
                             const hearsay_call_options* options) try {
    using namespace hearsay::client;
    auto result = std::make_unique<CallResult>();
    try {
        if (handle == nullptr) throw Error(HEARSAY_BAD_ARGUMENT, "a handle is needed", "");
        make_call(
            *handle, topic, {payload, size}, std::chrono::milliseconds(timeout_ms),
            options == nullptr ? hearsay_call_options{} : whole_of(options, "hearsay_call_options"),
            *result);
    } catch (const Error& error) {
        result->fail(error.code(), error.what());
    }
    result->point();
    return result.release();
} catch (const std::exception&) {  // no memory, or a size that no memory has
    if (handle != nullptr) handle->caller->disconnect();
    return nullptr;
}

void hearsay_free_result(hearsay_result* result) {
    delete static_cast<hearsay::client::CallResult*>(result);
}
