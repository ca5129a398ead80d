#pragma once

#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <climits>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <initializer_list>
#include <map>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "hearsay.h"

// The library for C++: Client has all of hearsay.h, and what fails throws Error. Request and Job,
// at the end, are what a service passes to its threads.
namespace hearsay::client {

// Names are in lower case. hearsay_set_headers() has the limits.
using Headers = std::map<std::string, std::string>;

// Why a request has failed: the status codes of gRPC, with the values of hearsay_status.
enum class StatusCode {
    ok,
    cancelled,
    unknown,
    invalid_argument,
    deadline_exceeded,
    not_found,
    already_exists,
    permission_denied,
    resource_exhausted,
    failed_precondition,
    aborted,
    out_of_range,
    unimplemented,
    internal,
    unavailable,
    data_loss,
    unauthenticated
};

// Such as "NOT_FOUND".
inline const char* status_name(StatusCode status) {
    return hearsay_status_name(static_cast<hearsay_status>(status));
}

class Error : public std::runtime_error {
public:
    Error(hearsay_code code, const char* text, std::string name, std::size_t accepted = 0)
        : std::runtime_error(text), code_(code), name_(std::move(name)), accepted_(accepted) {}
    hearsay_code code() const { return code_; }
    // The code of docs/reference/API.md after HEARSAY_REFUSED, else "". See also hearsay_result.
    const std::string& name() const { return name_; }
    // After a call for many messages: how many of them are known to have been accepted.
    std::size_t accepted() const { return accepted_; }
    StatusCode status_code() const { return status_code_; }
    // Whether it is certain that nothing was done.
    bool is_retryable() const { return is_retryable_; }
    // After call(): the headers of the responder's error.
    const Headers& headers() const { return headers_; }

private:
    friend class Client;

    hearsay_code code_;
    std::string name_;
    std::size_t accepted_;
    StatusCode status_code_ =
        code_ == HEARSAY_BAD_ARGUMENT ? StatusCode::invalid_argument : StatusCode::unknown;
    bool is_retryable_ = false;
    Headers headers_;
};

// The hosts that a call is for, as words of hearsay_publish_to(). `{}` selects all hosts. An empty
// vector throws, since a list that has turned out empty must not select every host.
class HostSelection {
public:
    HostSelection() = default;
    HostSelection(std::initializer_list<std::string> words) : words_(words) {}
    HostSelection(std::vector<std::string> words) : words_(std::move(words)) {
        if (words_.empty())
            throw Error(HEARSAY_BAD_ARGUMENT, "`to` is empty; write {} for all hosts", "");
    }
    // For a list that is meant to select all hosts when it is empty.
    static HostSelection or_all(const std::vector<std::string>& words) {
        return words.empty() ? HostSelection() : HostSelection(words);
    }
    const std::vector<std::string>& words() const { return words_; }

private:
    std::vector<std::string> words_;
};

// When a call gives up: a duration, which counts from each call, or a point in time such as
// Request::deadline().
class CallDeadline {
public:
    template <typename Count, typename Period>
    CallDeadline(std::chrono::duration<Count, Period> timeout) : time_(timeout) {}
    template <typename Duration>
    CallDeadline(std::chrono::time_point<std::chrono::steady_clock, Duration> at)
        : time_(at.time_since_epoch()), is_absolute_(true) {}

    // Rounded up; 0: it has passed.
    int left_ms() const {
        Time left = time_;
        if (is_absolute_) left -= std::chrono::steady_clock::now().time_since_epoch();
        return static_cast<int>(std::clamp<double>(left.count() + 0.999, 0, INT_MAX));
    }

private:
    using Time = std::chrono::duration<double, std::milli>;  // no duration overflows it

    Time time_;
    bool is_absolute_ = false;
};

// hearsay_call() and the flags of hearsay_ask_one() explain these.
struct CallOptions {
    CallDeadline deadline = std::chrono::seconds(10);
    Headers headers = {};
    HostSelection to = {};
    bool wait_for_responder = false;
    bool retry = false;
    bool sealed = false;
};

struct Reply {
    std::string payload;
    Headers headers;
    std::string host;  // the key of the responder's host
    std::string label;
};

class Request;
class Job;

// Threads may share a client, as hearsay.h says at its top. Each member takes the lock itself. A
// thread that reads what its last call has left, as with is_duplicate(), holds the lock over both:
// std::scoped_lock lock(client).
class Client {
    // Holds the lock. As a temporary it does so to the end of the statement, so that check() reads
    // the error of its own call.
    class Locked {
    public:
        explicit Locked(hearsay_client* handle) : handle_(handle) { hearsay_lock(handle_); }
        ~Locked() { hearsay_unlock(handle_); }
        Locked(const Locked&) = delete;
        Locked& operator=(const Locked&) = delete;
        operator hearsay_client*() const { return handle_; }

    private:
        hearsay_client* handle_;
    };

public:
    Client() : handle_(hearsay_new(), hearsay_free) {
        if (!handle_) throw std::bad_alloc();
    }
    Client(Client&&) = default;
    Client& operator=(Client&&) = default;

    void lock() { hearsay_lock(get()); }
    void unlock() { hearsay_unlock(get()); }

    // Empty: the usual one, see hearsay_connect().
    void connect(const std::string& path = {}) {
        check(hearsay_connect(locked(), path.empty() ? nullptr : path.c_str()));
    }
    // Waits for a daemon that went away, and goes on: see hearsay_set_reconnect().
    void set_reconnect(bool on = true) { hearsay_set_reconnect(locked(), on ? 1 : 0); }
    void set_timeout(int timeout_ms) { hearsay_set_timeout(locked(), timeout_ms); }
    // As `hearsay clients` lists it: see hearsay_set_program_name().
    void set_program_name(const std::string& name) {
        check(hearsay_set_program_name(locked(), name.c_str()));
    }
    std::string socket_path() const { return hearsay_socket_path(locked()); }
    // Readable whenever next() has something: see hearsay_fd().
    int fd() const { return hearsay_fd(locked()); }
    bool is_connected() const { return hearsay_is_connected(locked()) != 0; }

    std::string version() {
        const Locked handle = locked();
        const char* version = nullptr;
        check(hearsay_version(handle, &version, nullptr));
        return version;
    }
    // The reply line.
    std::string request(const std::string& request) {
        const Locked handle = locked();
        const char* reply = nullptr;
        check(hearsay_request(handle, request.c_str(), &reply));
        return reply;
    }
    // Of the last reply, as a JSON array: see hearsay_warnings().
    std::string warnings() const { return hearsay_warnings(locked()); }
    // The id of the message.
    std::string publish(const std::string& topic, std::string_view payload,
                        const hearsay_publish_options& options = {}) {
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(
            hearsay_publish(locked(), topic.c_str(), payload.data(), payload.size(), &options, id));
        return id;
    }
    // Waits for no answer: see hearsay_post(). A refusal reaches flush(), or else the exit code.
    void post(const std::string& topic, std::string_view payload,
              const hearsay_publish_options& options = {}) {
        check(hearsay_post(locked(), topic.c_str(), payload.data(), payload.size(), &options));
    }
    // It sets `options.size`.
    void post_with(const std::string& topic, std::string_view payload,
                   hearsay_post_options options) {
        options.size = sizeof options;
        check(hearsay_post_with(locked(), topic.c_str(), payload.data(), payload.size(), &options));
    }
    void flush() { check(hearsay_flush(locked(), nullptr)); }
    // Returns payloads.size(). If any is refused it throws, and Error::accepted() has the count.
    std::size_t publish_many(const std::string& topic, const std::vector<std::string>& payloads,
                             const hearsay_publish_options& options = {}) {
        return publish_with(hearsay_publish_many, topic, payloads, options);
    }
    // Both set `options.size`: see hearsay_publish_job(), and publish_many() for the second.
    std::string publish_job(const std::string& topic, std::string_view payload,
                            hearsay_job_options options = {}, const HostSelection& to = {}) {
        return store_job(nullptr, topic, payload, options, to.words());
    }
    std::size_t publish_jobs(const std::string& topic, const std::vector<std::string>& payloads,
                             hearsay_job_options options = {}) {
        options.size = sizeof options;
        return publish_with(hearsay_publish_jobs, topic, payloads, options);
    }
    // Stores a job in a queue, or throws: see hearsay_enqueue().
    std::string enqueue(const std::string& queue, std::string_view payload,
                        const hearsay_job_options& options = {}) {
        return store_job(queue.c_str(), "", payload, options, {});
    }
    // One job or many, on a topic that the queue's patterns match. An empty `topic` means none.
    std::string enqueue(const std::string& queue, const std::string& topic,
                        std::string_view payload, const hearsay_job_options& options = {},
                        const HostSelection& to = {}) {
        return store_job(queue.c_str(), topic, payload, options, to.words());
    }
    std::size_t enqueue_many(const std::string& queue, const std::string& topic,
                             const std::vector<std::string>& payloads,
                             hearsay_job_options options = {}) {
        options.size = sizeof options;
        const auto into_queue = [&queue](hearsay_client* handle, auto... rest) {
            return hearsay_enqueue_many(handle, queue.c_str(), rest...);
        };
        return publish_with(into_queue, topic, payloads, options);
    }
    // The same two with a key: see hearsay_enqueue_keyed(). Without a `queue`, any may take it.
    std::string enqueue_keyed(const std::optional<std::string>& queue, const std::string& topic,
                              const std::string& job_key, std::string_view payload,
                              const hearsay_job_options& options = {},
                              const HostSelection& to = {}) {
        return store_job(queue ? queue->c_str() : nullptr, topic, payload, options, to.words(),
                         job_key.c_str());
    }
    std::size_t enqueue_keyed_many(const std::optional<std::string>& queue,
                                   const std::string& topic, const std::string& job_key,
                                   const std::vector<std::string>& payloads,
                                   hearsay_job_options options = {}) {
        options.size = sizeof options;
        const auto with_key = [&](hearsay_client* handle, const char* to_topic, auto... rest) {
            return hearsay_enqueue_keyed_many(handle, queue ? queue->c_str() : nullptr, to_topic,
                                              job_key.c_str(), rest...);
        };
        return publish_with(with_key, topic, payloads, options);
    }
    int copies() const { return hearsay_copies(locked()); }
    bool is_duplicate() const { return hearsay_is_duplicate(locked()) != 0; }
    // Which host has slowed the last publish: see hearsay_slowed().
    std::string slowed() const { return hearsay_slowed(locked()); }
    // To some hosts only: see hearsay_publish_to().
    std::string publish_to(const std::vector<std::string>& to, const std::string& topic,
                           std::string_view payload, const hearsay_publish_options& options = {}) {
        const std::vector<const char*> words = views_of(to);
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_publish_to(locked(), words.data(), words.size(), topic.c_str(),
                                 payload.data(), payload.size(), &options, id));
        return id;
    }
    // How many living hosts that, or a question, was for. `too_old` is always set to "".
    std::size_t reached(std::string* too_old = nullptr) const {
        const Locked handle = locked();
        const char* labels = "";
        const std::size_t hosts = hearsay_reached(handle, &labels);
        if (too_old != nullptr) *too_old = labels;
        return hosts;
    }

    // "NAME=VALUE", for all that is sent from now on: see hearsay_set_headers().
    void set_headers(const std::vector<std::string>& headers) {
        const std::vector<const char*> views = views_of(headers);
        check(hearsay_set_headers(locked(), views.data(), views.size()));
    }
    class WithHeaders {
    public:
        Client* operator->() const { return client_; }

    private:
        friend class Client;
        WithHeaders(Client& client, const Headers& headers)
            : client_(&client), handle_(client.get()) {
            const std::vector<std::string> texts = texts_of(headers);
            const std::vector<const char*> views = views_of(texts);
            client.check(hearsay_override_headers(handle_, views.data(), views.size()));
        }

        Client* client_;
        Locked handle_;
    };
    // Gives one call these headers and no others. call() has them in its options instead.
    //
    //     client.with_headers({{"traceparent", trace}})->enqueue("mail", text);
    WithHeaders with_headers(const Headers& headers) { return {*this, headers}; }
    // Of the item that next() gave last: one of its headers, and all as a JSON object.
    std::optional<std::string> header(const std::string& name) const {
        const Locked handle = locked();
        const char* const value = hearsay_header(handle, name.c_str());
        return value == nullptr ? std::nullopt : std::optional<std::string>(value);
    }
    std::string headers() const { return hearsay_headers(locked()); }

    // Messages that live for more than an hour: see hearsay_away() and what follows it.
    std::string away() const { return hearsay_away(locked()); }
    std::string kept(const std::vector<std::string>& topics = {}) {
        const std::vector<const char*> views = views_of(topics);
        const Locked handle = locked();
        const char* list = "";
        check(hearsay_kept(handle, views.data(), views.size(), &list));
        return list;
    }
    void withdraw(const std::string& message) {
        check(hearsay_withdraw(locked(), message.c_str()));
    }

    // Asks one responder of many, and returns its reply. Any number of threads may do so at once.
    // A responder's error is thrown with its status code, text and headers. See hearsay_call().
    Reply call(const std::string& topic, std::string_view payload = {},
               const CallOptions& options = {}) {
        const std::vector<std::string> texts = texts_of(options.headers);
        const std::vector<const char*> headers = views_of(texts);
        const std::vector<const char*> to = views_of(options.to.words());
        const unsigned flags = (options.retry ? HEARSAY_ASK_RETRY : 0) |
                               (options.sealed ? HEARSAY_ASK_SEALED : 0) |
                               (options.wait_for_responder ? HEARSAY_ASK_WAIT_FOR_RESPONDER : 0);
        const hearsay_call_options all{sizeof all, flags,          to.data(),
                                       to.size(),  headers.data(), headers.size()};
        const std::unique_ptr<hearsay_result, decltype(&hearsay_free_result)> result(
            hearsay_call(get(), topic.c_str(), payload.data(), payload.size(),
                         options.deadline.left_ms(), &all),
            hearsay_free_result);
        if (!result) throw std::bad_alloc();
        Reply answer{{result->payload, result->payload_size}, {}, result->host, result->label};
        for (std::size_t i = 0; i < result->header_count; ++i)
            answer.headers.emplace(result->headers[i].name, result->headers[i].value);
        if (result->code == HEARSAY_OK) return answer;
        Error error(result->code, result->payload, result->error_code);
        error.status_code_ = static_cast<StatusCode>(result->status_code);
        error.is_retryable_ = result->is_retryable != 0;
        error.headers_ = std::move(answer.headers);
        throw error;
    }

    // Puts a question to all hosts, or to those of `to`; returns its id. The answers come from
    // next(): see hearsay_ask().
    //
    //     client.ask("load");
    //     while (const auto item = client.next()) {
    //         if (item->kind == HEARSAY_ASKED) break;
    //         if (item->kind == HEARSAY_ANSWER) std::cout << item->label << ' ' << item->event;
    //     }
    std::string ask(const std::string& topic, std::string_view payload = {},
                    const HostSelection& to = {}, std::uint32_t timeout_ms = 0) {
        const std::vector<const char*> words = views_of(to.words());
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_ask(locked(), words.data(), words.size(), topic.c_str(), payload.data(),
                          payload.size(), timeout_ms, id));
        return id;
    }
    // For one responder of many: see hearsay_ask_one().
    std::string ask_one(const std::string& topic, std::string_view payload = {},
                        const HostSelection& to = {}, std::uint32_t timeout_ms = 0,
                        unsigned flags = 0) {
        const std::vector<const char*> words = views_of(to.words());
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_ask_one(locked(), words.data(), words.size(), topic.c_str(), payload.data(),
                              payload.size(), timeout_ms, flags, id));
        return id;
    }
    // See hearsay_cancel() and what follows it.
    void cancel(const std::string& question) { check(hearsay_cancel(locked(), question.c_str())); }
    void set_cancel_on_close(bool on = true) { hearsay_set_cancel_on_close(locked(), on ? 1 : 0); }
    // Of the last Error or answer: see hearsay_is_retryable().
    bool is_retryable() const { return hearsay_is_retryable(locked()) != 0; }
    StatusCode status_code() const {
        return static_cast<StatusCode>(hearsay_status_code(locked()));
    }
    // From now on next() gives questions of these topics, each for a reply(). Without topics it
    // drains. See hearsay_answer().
    void answer(const std::vector<std::string>& topics) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_answer(locked(), views.data(), views.size()));
    }
    // At most `limit` at once: see hearsay_answer_limited() and hearsay_time_left().
    void answer_limited(const std::vector<std::string>& topics, std::uint32_t limit) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_answer_limited(locked(), views.data(), views.size(), limit));
    }
    int time_left_ms(const std::string& question) {
        const Locked handle = locked();
        const int left_ms = hearsay_time_left(handle, question.c_str());
        if (left_ms < 0) check(HEARSAY_BAD_ARGUMENT);
        return left_ms;
    }
    // False: it came too late, or there was one already.
    bool reply(const std::string& question, std::string_view payload, bool has_failed = false) {
        return check_unless("no_such_question",
                            hearsay_reply(locked(), question.c_str(), payload.data(),
                                          payload.size(), has_failed ? 1 : 0));
    }
    bool reply(const std::string& question, std::string_view payload, StatusCode status) {
        return check_unless(
            "no_such_question",
            hearsay_reply_with_status(locked(), question.c_str(), payload.data(), payload.size(),
                                      static_cast<hearsay_status>(status)));
    }

    // Only the hosts of `to` can read it: see hearsay_publish_sealed().
    std::string publish_sealed(const std::vector<std::string>& to, const std::string& topic,
                               std::string_view payload,
                               const hearsay_publish_options& options = {}) {
        const std::vector<const char*> words = views_of(to);
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_publish_sealed(locked(), words.data(), words.size(), topic.c_str(),
                                     payload.data(), payload.size(), &options, id));
        return id;
    }
    std::string ask_sealed(const std::string& topic, std::string_view payload,
                           const std::vector<std::string>& to, std::uint32_t timeout_ms = 0) {
        const std::vector<const char*> words = views_of(to);
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_ask_sealed(locked(), words.data(), words.size(), topic.c_str(),
                                 payload.data(), payload.size(), timeout_ms, id));
        return id;
    }
    // Of the message or question that next() gave last: see hearsay_is_sealed(), hearsay_user().
    bool is_sealed() const { return hearsay_is_sealed(locked()) != 0; }
    bool is_out_of_order() const { return hearsay_is_out_of_order(locked()) != 0; }
    std::string user() const { return hearsay_user(locked()); }

    // A command on all hosts, or on those of `to`; returns the id of the run. See hearsay_run().
    std::string run(const std::vector<std::string>& command, const HostSelection& to = {},
                    hearsay_run_options options = {}) {
        return run_with(hearsay_run, command, to.words(), options);
    }
    std::string run_sealed(const std::vector<std::string>& command,
                           const std::vector<std::string>& to, hearsay_run_options options = {}) {
        return run_with(hearsay_run_sealed, command, to, options);
    }
    // See hearsay_run_planned(). This sets `plan.size`.
    std::string run_planned(const std::vector<std::string>& command, const HostSelection& to,
                            hearsay_run_plan plan) {
        const std::vector<const char*> words = views_of(command);
        const std::vector<const char*> hosts = views_of(to.words());
        plan.size = sizeof plan;
        if (!hosts.empty()) {
            plan.options.to = hosts.data();
            plan.options.to_count = hosts.size();
        }
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_run_planned(locked(), words.data(), words.size(), &plan, id));
        return id;
    }
    // See hearsay_run_with_files(). This sets `plan.size`.
    std::string run_with_files(const std::vector<std::string>& command, const HostSelection& to,
                               hearsay_run_plan plan, const std::vector<std::string>& files) {
        const std::vector<const char*> words = views_of(command);
        const std::vector<const char*> hosts = views_of(to.words());
        const std::vector<const char*> names = views_of(files);
        plan.size = sizeof plan;
        if (!hosts.empty()) {
            plan.options.to = hosts.data();
            plan.options.to_count = hosts.size();
        }
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_run_with_files(locked(), words.data(), words.size(), &plan, names.data(),
                                     names.size(), id));
        return id;
    }
    void run_results(const std::string& id, const std::vector<std::string>& to = {}) {
        const std::vector<const char*> hosts = views_of(to);
        const hearsay_run_options options{hosts.data(), hosts.size(), 0, 0, 0};
        check(hearsay_run_results(locked(), id.c_str(), &options));
    }
    void run_results_sealed(const std::string& id, const std::vector<std::string>& to = {}) {
        const std::vector<const char*> hosts = views_of(to);
        const hearsay_run_options options{hosts.data(), hosts.size(), 0, 0, 0};
        check(hearsay_run_results_sealed(locked(), id.c_str(), &options));
    }
    // nullopt: nothing has changed in time. One without `host`: all are accounted for.
    std::optional<hearsay_run_host> run_next(int wait_ms = -1) {
        const Locked handle = locked();
        hearsay_run_host host{};
        const hearsay_code code = hearsay_run_next(handle, &host, wait_ms);
        if (code == HEARSAY_TIMEOUT) return std::nullopt;
        check(code);
        return host;
    }
    // Of that host, as JSON: see hearsay_run_details().
    std::string run_details() const { return hearsay_run_details(locked()); }
    void run_stop() { check(hearsay_run_stop(locked())); }

    // What this host says to all: see hearsay_set().
    void set(const std::string& key, const std::string& value,
             const hearsay_set_options& options = {}) {
        check(hearsay_set(locked(), key.c_str(), value.c_str(), &options));
    }
    void unset(const std::string& key) { check(hearsay_unset(locked(), key.c_str())); }
    // What any host has said last; nullopt: none says anything.
    std::optional<std::string> get(const std::string& key) {
        const Locked handle = locked();
        const char* value = nullptr;
        check(hearsay_get(handle, key.c_str(), &value));
        return value == nullptr ? std::nullopt : std::optional<std::string>(value);
    }
    // next() gives what hosts say of these keys, and each change: see hearsay_watch().
    void watch(const std::vector<std::string>& keys) {
        const std::vector<const char*> views = views_of(keys);
        check(hearsay_watch(locked(), views.data(), views.size()));
    }

    std::string last_error() const { return hearsay_error_text(locked()); }
    std::string last_code() const { return hearsay_error_code(locked()); }

    void subscribe(const std::vector<std::string>& topics) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_subscribe(locked(), views.data(), views.size()));
    }
    // For the first topics of a connection; see hearsay_subscribe_with().
    void subscribe(const std::vector<std::string>& topics,
                   const hearsay_subscribe_options& options) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_subscribe_with(locked(), views.data(), views.size(), &options));
    }
    // The ordinary way to subscribe in a service: see hearsay_follow().
    void follow(const std::vector<std::string>& topics,
                const hearsay_follow_options& options = {}) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_follow(locked(), views.data(), views.size(), &options));
    }
    // Patterns outside this leaf's filter, as a JSON array: see hearsay_uncovered().
    std::string uncovered() const { return hearsay_uncovered(locked()); }
    // A message that is finished; empty: all that were given out. See hearsay_confirm().
    void confirm(const std::string& message_id = {}) {
        check(hearsay_confirm(locked(), message_id.empty() ? nullptr : message_id.c_str()));
    }
    // next() gives jobs, each for a confirm() or release(): see hearsay_join_group().
    void join_group(const std::string& group, const std::vector<std::string>& topics,
                    const hearsay_group_options& options = {}) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_join_group(locked(), group.c_str(), views.data(), views.size(), &options));
    }
    // Likewise for a durable queue: see hearsay_join_queue().
    void join_queue(const std::string& queue, const std::vector<std::string>& topics = {},
                    const hearsay_group_options& options = {}) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_join_queue(locked(), queue.c_str(), views.data(), views.size(), &options));
    }
    // See hearsay_join_queue_with(). This sets `options.size`.
    void join_queue_with(const std::string& queue, const std::vector<std::string>& topics,
                         hearsay_queue_options options) {
        const std::vector<const char*> views = views_of(topics);
        options.size = sizeof options;
        check(
            hearsay_join_queue_with(locked(), queue.c_str(), views.data(), views.size(), &options));
    }
    bool is_job_cancelled(const std::string& job) {
        const Locked handle = locked();
        const int result = hearsay_is_job_cancelled(handle, job.c_str());
        if (result < 0) check(HEARSAY_BAD_ARGUMENT);
        return result != 0;
    }
    void set_job_limit(std::uint32_t limit) { check(hearsay_set_job_limit(locked(), limit)); }
    // These four return false if the job is no longer this worker's.
    bool fail_job(const std::string& job, const std::string& error, std::uint32_t delay_ms = 0) {
        return check_held(hearsay_fail_job(locked(), job.c_str(), delay_ms, error.c_str()));
    }
    bool fail_job_permanently(const std::string& job, const std::string& error) {
        return check_held(hearsay_fail_job_permanently(locked(), job.c_str(), error.c_str()));
    }
    bool release(const std::string& job, std::uint32_t delay_ms = 0, bool has_failed = false) {
        return check_held(hearsay_release(locked(), job.c_str(), delay_ms, has_failed ? 1 : 0));
    }
    bool extend(const std::string& job) {
        return check_held(hearsay_extend(locked(), job.c_str()));
    }
    void leave_group() { check(hearsay_leave_group(locked())); }
    int attempt() const { return hearsay_attempt(locked()); }

    void events(bool on = true) { check(hearsay_events(locked(), on ? 1 : 0)); }
    // nullopt: nothing came in time, or interrupt() was called. What the item points to is good
    // until the next call.
    std::optional<hearsay_item> next(int wait_ms = -1) {
        const Locked handle = locked();
        hearsay_item item{};
        const hearsay_code code = hearsay_next(handle, &item, wait_ms);
        if (code == HEARSAY_TIMEOUT) return std::nullopt;
        check(code);
        return item;
    }
    // next() for a client that only answers, or only works. Signals do not end the wait. Events and
    // gaps are printed on standard error, and any other item throws.
    std::optional<Request> next_request(int wait_ms = -1);
    std::optional<Job> next_job(int wait_ms = -1);
    // For other clients: the object for the question or job that next() has just given.
    Request take_request(const hearsay_item& item);
    Job take_job(const hearsay_item& item);
    // Ends next(), from a signal handler or another thread: see hearsay_interrupt().
    void interrupt() noexcept { hearsay_interrupt(get()); }

    // For what has no member here.
    hearsay_client* get() { return handle_.get(); }

private:
    friend class WorkItem;
    Client(const Client&) = default;

    Locked locked() const { return Locked(handle_.get()); }

    std::optional<hearsay_item> next_work(int wait_ms) {
        const CallDeadline end =
            std::chrono::steady_clock::now() + std::chrono::milliseconds(wait_ms);
        while (const auto item = next(wait_ms < 0 ? -1 : end.left_ms())) {
            const std::string_view event = item->event;
            if (item->kind == HEARSAY_SIGNAL || event == "cancelled" || event == "job_cancelled")
                continue;  // is_cancelled() tells of the last two
            if (item->kind != HEARSAY_EVENT && item->kind != HEARSAY_GAP &&
                item->kind != HEARSAY_LAGGED)
                return item;
            std::fprintf(stderr, "hearsay: %s\n", item->line);
        }
        return std::nullopt;
    }

    static std::vector<std::string> texts_of(const Headers& headers) {
        std::vector<std::string> texts;
        for (const auto& [name, value] : headers) {
            std::string& text = texts.emplace_back(name).append("=").append(value);
            if (text.find('=') != name.size() || text.find('\0') != std::string::npos)
                throw Error(HEARSAY_BAD_ARGUMENT, "a header has a zero byte, or = in its name", "");
        }
        return texts;
    }

    static std::vector<const char*> views_of(const std::vector<std::string>& texts) {
        std::vector<const char*> views;
        for (const std::string& text : texts) views.push_back(text.c_str());
        return views;
    }

    std::string store_job(const char* queue, const std::string& topic, std::string_view payload,
                          hearsay_job_options options, const std::vector<std::string>& to,
                          const char* job_key = nullptr) {
        const std::vector<const char*> words = views_of(to);
        options.size = sizeof options;
        if (!to.empty()) {
            options.to = words.data();
            options.to_count = words.size();
        }
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_enqueue_keyed(locked(), queue, topic.c_str(), job_key, payload.data(),
                                    payload.size(), &options, id));
        return id;
    }

    template <typename Publish, typename Options>
    std::size_t publish_with(Publish publish_all, const std::string& topic,
                             const std::vector<std::string>& payloads, const Options& options) {
        std::vector<hearsay_bytes> views;
        for (const std::string& payload : payloads)
            views.push_back({payload.data(), payload.size()});
        const Locked handle = locked();
        std::size_t accepted = 0;
        const hearsay_code code =
            publish_all(handle, topic.c_str(), views.data(), views.size(), &options, &accepted);
        check(code, accepted);
        return accepted;
    }

    std::string run_with(decltype(&hearsay_run) start, const std::vector<std::string>& command,
                         const std::vector<std::string>& to, hearsay_run_options options) {
        const std::vector<const char*> words = views_of(command);
        const std::vector<const char*> hosts = views_of(to);
        if (!to.empty()) {
            options.to = hosts.data();
            options.to_count = hosts.size();
        }
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(start(locked(), words.data(), words.size(), &options, id));
        return id;
    }

    bool check_unless(std::string_view refusal, hearsay_code code) const {
        if (code == HEARSAY_REFUSED && last_code() == refusal) return false;
        check(code);
        return true;
    }
    bool check_held(hearsay_code code) const { return check_unless("no_such_message", code); }

    void check(hearsay_code code, std::size_t accepted = 0) const {
        if (code == HEARSAY_OK) return;
        Error error(code, last_error().c_str(), last_code(), accepted);
        error.status_code_ = status_code();
        error.is_retryable_ = is_retryable();
        throw error;
    }

    std::shared_ptr<hearsay_client> handle_;  // requests and jobs share it
};

// What a Request and a Job have in common. Any thread may use one, also while another waits in
// next(). Copies stand for the same request or job, and only the first outcome counts. When the
// last copy is destroyed without an outcome, as by an exception, the request or job fails. The
// connection stays open until then, even if the Client has gone.
class WorkItem {
public:
    const std::string& id() const { return state_->id; }
    const std::string& topic() const { return state_->topic; }
    const std::string& payload() const { return state_->payload; }
    const Headers& headers() const { return state_->headers; }
    // The key and the label of the sender's host.
    const std::string& host() const { return state_->host; }
    const std::string& label() const { return state_->label; }
    // The sender's Unix user as its daemon says, or "": see hearsay_user().
    const std::string& user() const { return state_->user; }
    bool is_sealed() const { return state_->is_sealed; }

protected:
    using Abandon = void (*)(Client&, const std::string& id);

    WorkItem(const Client& client, const hearsay_item& item, Abandon abandon)
        : state_(new State{client,
                           abandon,
                           item.id,
                           item.topic,
                           {static_cast<const char*>(item.payload), item.payload_size},
                           item.publisher,
                           item.label,
                           client.user(),
                           client.is_sealed()}) {
        hearsay_header_view header{};
        for (std::size_t i = 0; (header = hearsay_header_at(client.locked(), i)).name; ++i)
            state_->headers.emplace(header.name, header.value);
    }
    Client& client() const { return state_->client; }
    // Returns whether the caller is the first to give an outcome.
    bool claim() const { return !state_->has_outcome.exchange(true); }
    void unclaim() const { state_->has_outcome = false; }

private:
    struct State {
        Client client;
        Abandon abandon;
        std::string id, topic, payload, host, label, user;
        bool is_sealed;
        Headers headers = {};
        std::atomic<bool> has_outcome = false;
        pid_t process =
            getpid();  // the copy in the child of a fork must not fail the parent's work

        ~State() {
            try {
                if (!has_outcome && process == getpid()) abandon(client, id);
            } catch (const std::exception&) {  // then the daemon fails it, at its timeout
            }
        }
    };

    std::shared_ptr<State> state_;
};

class Request : public WorkItem {
public:
    // The roles of the caller's host.
    const std::vector<std::string>& roles() const { return roles_; }
    // Hand it on to call(), so that no further request outlives this one.
    std::chrono::steady_clock::time_point deadline() const { return deadline_; }
    // Whether the deadline has passed or, after answer_limited(), the caller has given up.
    bool is_cancelled() const {
        return std::chrono::steady_clock::now() >= deadline_ ||
               hearsay_is_cancelled(client().get(), id().c_str()) != 0;
    }

    // The reply has these headers and no others. False: nobody waits for it any more. One that is
    // refused for its headers throws, and leaves the request open.
    bool reply(std::string_view payload, const Headers& headers = {}) const {
        return send(payload, StatusCode::ok, headers);
    }
    bool fail(StatusCode status, std::string_view text, const Headers& headers = {}) const {
        return send(text, status == StatusCode::ok ? StatusCode::unknown : status, headers);
    }

private:
    friend class Client;

    Request(Client& client, const hearsay_item& item)
        : WorkItem(client, item, abandon),
          deadline_(std::chrono::steady_clock::now() +
                    std::chrono::ceil<std::chrono::microseconds>(
                        std::chrono::duration<double>(item.lifetime))) {
        while (const char* const role = hearsay_role(client.get(), roles_.size()))
            roles_.emplace_back(role);
    }
    static void abandon(Client& client, const std::string& id) {
        client.with_headers({})->reply(id, "the responder dropped the request",
                                       StatusCode::internal);
    }
    bool send(std::string_view payload, StatusCode status, const Headers& headers) const try {
        return claim() && client().with_headers(headers)->reply(id(), payload, status);
    } catch (const Error& error) {
        if (error.code() == HEARSAY_CLOSED) return false;
        unclaim();
        throw;
    }

    std::chrono::steady_clock::time_point deadline_;
    std::vector<std::string> roles_;
};

// The members that change a job return false if it is no longer this worker's. An outcome that
// throws still stands, and a queue's worker sends it when the daemon is back.
class Job : public WorkItem {
public:
    // 1 for the first attempt, then 2, ...
    int attempt() const { return attempt_; }
    // See hearsay_is_job_cancelled().
    bool is_cancelled() const { return client().is_job_cancelled(id()); }
    // Starts its time to confirm again. Call it now and then during long work.
    bool extend() const { return client().extend(id()); }

    bool confirm() const try {
        if (!claim()) return false;
        client().confirm(id());
        return true;
    } catch (const Error& error) {
        if (error.name() == "no_such_message") return false;
        throw;
    }
    // Counts as an attempt: see hearsay_fail_job().
    bool fail(const std::string& error, std::uint32_t delay_ms = 0) const {
        return claim() && client().fail_job(id(), error, delay_ms);
    }
    bool fail_permanently(const std::string& error) const {
        return claim() && client().fail_job_permanently(id(), error);
    }
    // Hands it back without counting an attempt.
    bool release(std::uint32_t delay_ms = 0) const {
        return claim() && client().release(id(), delay_ms);
    }

private:
    friend class Client;

    Job(Client& client, const hearsay_item& item)
        : WorkItem(client, item, abandon), attempt_(client.attempt()) {}
    static void abandon(Client& client, const std::string& id) {
        client.fail_job(id, "the worker dropped the job");
    }

    int attempt_;
};

inline Request Client::take_request(const hearsay_item& item) {
    if (item.kind != HEARSAY_QUESTION)
        throw Error(HEARSAY_BAD_ARGUMENT, "this item is no request; read such a client with next()",
                    "");
    return {*this, item};
}

inline Job Client::take_job(const hearsay_item& item) {
    if (item.kind != HEARSAY_MESSAGE || attempt() == 0)
        throw Error(HEARSAY_BAD_ARGUMENT, "this item is no job; read such a client with next()",
                    "");
    return {*this, item};
}

inline std::optional<Request> Client::next_request(int wait_ms) {
    const Locked handle = locked();
    const auto item = next_work(wait_ms);
    return item ? std::optional(take_request(*item)) : std::nullopt;
}

inline std::optional<Job> Client::next_job(int wait_ms) {
    const Locked handle = locked();
    const auto item = next_work(wait_ms);
    return item ? std::optional(take_job(*item)) : std::nullopt;
}

}  // namespace hearsay::client
