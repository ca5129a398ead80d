#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "hearsay.h"

// hearsay.h for C++: the handle closes itself, and what fails throws Error.
namespace hearsay::client {

class Error : public std::runtime_error {
public:
    Error(hearsay_code code, const char* text, std::string name, std::size_t accepted = 0)
        : std::runtime_error(text), code_(code), name_(std::move(name)), accepted_(accepted) {}
    hearsay_code code() const { return code_; }
    // The code of docs/reference/API.md after HEARSAY_REFUSED, else "".
    const std::string& name() const { return name_; }
    // After a call for many messages: how many of them are known to have been accepted.
    std::size_t accepted() const { return accepted_; }

private:
    hearsay_code code_;
    std::string name_;
    std::size_t accepted_;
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

class Client {
public:
    Client() : handle_(hearsay_new()) {
        if (!handle_) throw std::bad_alloc();
    }

    // Empty: the usual one, see hearsay_connect().
    void connect(const std::string& path = {}) {
        check(hearsay_connect(get(), path.empty() ? nullptr : path.c_str()));
    }
    // Waits for a daemon that went away, and goes on: see hearsay_set_reconnect().
    void set_reconnect(bool on = true) { hearsay_set_reconnect(get(), on ? 1 : 0); }
    void set_timeout(int timeout_ms) { hearsay_set_timeout(get(), timeout_ms); }
    // As `hearsay clients` lists it: see hearsay_set_program_name().
    void set_program_name(const std::string& name) {
        check(hearsay_set_program_name(get(), name.c_str()));
    }
    std::string socket_path() const { return hearsay_socket_path(handle_.get()); }
    int fd() const { return hearsay_fd(handle_.get()); }

    std::string version() {
        const char* version = nullptr;
        check(hearsay_version(get(), &version, nullptr));
        return version;
    }
    // The reply line.
    std::string request(const std::string& request) {
        const char* reply = nullptr;
        check(hearsay_request(get(), request.c_str(), &reply));
        return reply;
    }
    // Of the last reply, as a JSON array: see hearsay_warnings().
    std::string warnings() const { return hearsay_warnings(handle_.get()); }
    // The id of the message.
    std::string publish(const std::string& topic, std::string_view payload,
                        const hearsay_publish_options& options = {}) {
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_publish(get(), topic.c_str(), payload.data(), payload.size(), &options, id));
        return id;
    }
    // Waits for no answer: see hearsay_post(). A refusal reaches flush(), or else the exit code.
    void post(const std::string& topic, std::string_view payload,
              const hearsay_publish_options& options = {}) {
        check(hearsay_post(get(), topic.c_str(), payload.data(), payload.size(), &options));
    }
    void flush() { check(hearsay_flush(get(), nullptr)); }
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
    int copies() const { return hearsay_copies(handle_.get()); }
    bool is_duplicate() const { return hearsay_is_duplicate(handle_.get()) != 0; }
    // Which host has slowed the last publish: see hearsay_slowed().
    std::string slowed() const { return hearsay_slowed(handle_.get()); }
    // To some hosts only: see hearsay_publish_to().
    std::string publish_to(const std::vector<std::string>& to, const std::string& topic,
                           std::string_view payload, const hearsay_publish_options& options = {}) {
        const std::vector<const char*> words = views_of(to);
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_publish_to(get(), words.data(), words.size(), topic.c_str(), payload.data(),
                                 payload.size(), &options, id));
        return id;
    }
    // How many living hosts that, or a question, was for. `too_old` is always set to "".
    std::size_t reached(std::string* too_old = nullptr) const {
        const char* labels = "";
        const std::size_t hosts = hearsay_reached(handle_.get(), &labels);
        if (too_old != nullptr) *too_old = labels;
        return hosts;
    }

    // "NAME=VALUE", for all that is sent from now on: see hearsay_set_headers().
    void set_headers(const std::vector<std::string>& headers) {
        const std::vector<const char*> views = views_of(headers);
        check(hearsay_set_headers(get(), views.data(), views.size()));
    }
    // Of the item that next() gave last: one of its headers, and all as a JSON object.
    std::optional<std::string> header(const std::string& name) const {
        const char* const value = hearsay_header(handle_.get(), name.c_str());
        return value == nullptr ? std::nullopt : std::optional<std::string>(value);
    }
    std::string headers() const { return hearsay_headers(handle_.get()); }

    // Messages that live for more than an hour: see hearsay_away() and what follows it.
    std::string away() const { return hearsay_away(handle_.get()); }
    std::string kept(const std::vector<std::string>& topics = {}) {
        const std::vector<const char*> views = views_of(topics);
        const char* list = "";
        check(hearsay_kept(get(), views.data(), views.size(), &list));
        return list;
    }
    void withdraw(const std::string& message) { check(hearsay_withdraw(get(), message.c_str())); }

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
        check(hearsay_ask(get(), words.data(), words.size(), topic.c_str(), payload.data(),
                          payload.size(), timeout_ms, id));
        return id;
    }
    // For one responder of many: see hearsay_ask_one().
    std::string ask_one(const std::string& topic, std::string_view payload = {},
                        const HostSelection& to = {}, std::uint32_t timeout_ms = 0,
                        unsigned flags = 0) {
        const std::vector<const char*> words = views_of(to.words());
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_ask_one(get(), words.data(), words.size(), topic.c_str(), payload.data(),
                              payload.size(), timeout_ms, flags, id));
        return id;
    }
    // See hearsay_cancel() and what follows it.
    void cancel(const std::string& question) { check(hearsay_cancel(get(), question.c_str())); }
    void set_cancel_on_close(bool on = true) { hearsay_set_cancel_on_close(get(), on ? 1 : 0); }
    // Of the last Error or answer: see hearsay_is_retryable().
    bool is_retryable() const { return hearsay_is_retryable(handle_.get()) != 0; }
    // From now on next() gives questions of these topics, each for a reply(). Without topics it
    // drains. See hearsay_answer().
    void answer(const std::vector<std::string>& topics) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_answer(get(), views.data(), views.size()));
    }
    // At most `limit` at once: see hearsay_answer_limited() and hearsay_time_left().
    void answer_limited(const std::vector<std::string>& topics, std::uint32_t limit) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_answer_limited(get(), views.data(), views.size(), limit));
    }
    int time_left_ms(const std::string& question) {
        const int left_ms = hearsay_time_left(get(), question.c_str());
        if (left_ms < 0) check(HEARSAY_BAD_ARGUMENT);
        return left_ms;
    }
    // False: it came too late, or there was one already.
    bool reply(const std::string& question, std::string_view payload, bool has_failed = false) {
        const hearsay_code code = hearsay_reply(get(), question.c_str(), payload.data(),
                                                payload.size(), has_failed ? 1 : 0);
        if (code == HEARSAY_REFUSED && last_code() == "no_such_question") return false;
        check(code);
        return true;
    }

    // Only the hosts of `to` can read it: see hearsay_publish_sealed().
    std::string publish_sealed(const std::vector<std::string>& to, const std::string& topic,
                               std::string_view payload,
                               const hearsay_publish_options& options = {}) {
        const std::vector<const char*> words = views_of(to);
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_publish_sealed(get(), words.data(), words.size(), topic.c_str(),
                                     payload.data(), payload.size(), &options, id));
        return id;
    }
    std::string ask_sealed(const std::string& topic, std::string_view payload,
                           const std::vector<std::string>& to, std::uint32_t timeout_ms = 0) {
        const std::vector<const char*> words = views_of(to);
        char id[HEARSAY_MESSAGE_ID_SIZE] = "";
        check(hearsay_ask_sealed(get(), words.data(), words.size(), topic.c_str(), payload.data(),
                                 payload.size(), timeout_ms, id));
        return id;
    }
    // Of the message or question that next() gave last: see hearsay_is_sealed(), hearsay_user().
    bool is_sealed() const { return hearsay_is_sealed(handle_.get()) != 0; }
    bool is_out_of_order() const { return hearsay_is_out_of_order(handle_.get()) != 0; }
    std::string user() const { return hearsay_user(handle_.get()); }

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
        check(hearsay_run_planned(get(), words.data(), words.size(), &plan, id));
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
        check(hearsay_run_with_files(get(), words.data(), words.size(), &plan, names.data(),
                                     names.size(), id));
        return id;
    }
    void run_results(const std::string& id, const std::vector<std::string>& to = {}) {
        const std::vector<const char*> hosts = views_of(to);
        const hearsay_run_options options{hosts.data(), hosts.size(), 0, 0, 0};
        check(hearsay_run_results(get(), id.c_str(), &options));
    }
    void run_results_sealed(const std::string& id, const std::vector<std::string>& to = {}) {
        const std::vector<const char*> hosts = views_of(to);
        const hearsay_run_options options{hosts.data(), hosts.size(), 0, 0, 0};
        check(hearsay_run_results_sealed(get(), id.c_str(), &options));
    }
    // nullopt: nothing has changed in time. One without `host`: all are accounted for.
    std::optional<hearsay_run_host> run_next(int wait_ms = -1) {
        hearsay_run_host host{};
        const hearsay_code code = hearsay_run_next(get(), &host, wait_ms);
        if (code == HEARSAY_TIMEOUT) return std::nullopt;
        check(code);
        return host;
    }
    // Of that host, as JSON: see hearsay_run_details().
    std::string run_details() const { return hearsay_run_details(handle_.get()); }
    void run_stop() { check(hearsay_run_stop(get())); }

    // What this host says to all: see hearsay_set().
    void set(const std::string& key, const std::string& value,
             const hearsay_set_options& options = {}) {
        check(hearsay_set(get(), key.c_str(), value.c_str(), &options));
    }
    void unset(const std::string& key) { check(hearsay_unset(get(), key.c_str())); }
    // What any host has said last; nullopt: none says anything.
    std::optional<std::string> get(const std::string& key) {
        const char* value = nullptr;
        check(hearsay_get(get(), key.c_str(), &value));
        return value == nullptr ? std::nullopt : std::optional<std::string>(value);
    }
    // next() gives what hosts say of these keys, and each change: see hearsay_watch().
    void watch(const std::vector<std::string>& keys) {
        const std::vector<const char*> views = views_of(keys);
        check(hearsay_watch(get(), views.data(), views.size()));
    }

    std::string last_error() const { return hearsay_error_text(handle_.get()); }
    std::string last_code() const { return hearsay_error_code(handle_.get()); }

    void subscribe(const std::vector<std::string>& topics) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_subscribe(get(), views.data(), views.size()));
    }
    // For the first topics of a connection; see hearsay_subscribe_with().
    void subscribe(const std::vector<std::string>& topics,
                   const hearsay_subscribe_options& options) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_subscribe_with(get(), views.data(), views.size(), &options));
    }
    // The ordinary way to subscribe in a service: see hearsay_follow().
    void follow(const std::vector<std::string>& topics,
                const hearsay_follow_options& options = {}) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_follow(get(), views.data(), views.size(), &options));
    }
    // Patterns outside this leaf's filter, as a JSON array: see hearsay_uncovered().
    std::string uncovered() const { return hearsay_uncovered(handle_.get()); }
    // A message that is finished; empty: all that were given out. See hearsay_confirm().
    void confirm(const std::string& message_id = {}) {
        check(hearsay_confirm(get(), message_id.empty() ? nullptr : message_id.c_str()));
    }
    // next() gives jobs, each for a confirm() or release(): see hearsay_join_group().
    void join_group(const std::string& group, const std::vector<std::string>& topics,
                    const hearsay_group_options& options = {}) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_join_group(get(), group.c_str(), views.data(), views.size(), &options));
    }
    // Likewise for a durable queue: see hearsay_join_queue().
    void join_queue(const std::string& queue, const std::vector<std::string>& topics = {},
                    const hearsay_group_options& options = {}) {
        const std::vector<const char*> views = views_of(topics);
        check(hearsay_join_queue(get(), queue.c_str(), views.data(), views.size(), &options));
    }
    // See hearsay_join_queue_with(). This sets `options.size`.
    void join_queue_with(const std::string& queue, const std::vector<std::string>& topics,
                         hearsay_queue_options options) {
        const std::vector<const char*> views = views_of(topics);
        options.size = sizeof options;
        check(hearsay_join_queue_with(get(), queue.c_str(), views.data(), views.size(), &options));
    }
    bool is_job_cancelled(const std::string& job) {
        const int result = hearsay_is_job_cancelled(get(), job.c_str());
        if (result < 0) check(HEARSAY_BAD_ARGUMENT);
        return result != 0;
    }
    void set_job_limit(std::uint32_t limit) { check(hearsay_set_job_limit(get(), limit)); }
    // These four return false if the job is no longer this worker's.
    bool fail_job(const std::string& job, const std::string& error, std::uint32_t delay_ms = 0) {
        return check_held(hearsay_fail_job(get(), job.c_str(), delay_ms, error.c_str()));
    }
    bool fail_job_permanently(const std::string& job, const std::string& error) {
        return check_held(hearsay_fail_job_permanently(get(), job.c_str(), error.c_str()));
    }
    bool release(const std::string& job, std::uint32_t delay_ms = 0, bool has_failed = false) {
        return check_held(hearsay_release(get(), job.c_str(), delay_ms, has_failed ? 1 : 0));
    }
    bool extend(const std::string& job) { return check_held(hearsay_extend(get(), job.c_str())); }
    void leave_group() { check(hearsay_leave_group(get())); }
    int attempt() const { return hearsay_attempt(handle_.get()); }

    void events(bool on = true) { check(hearsay_events(get(), on ? 1 : 0)); }
    // nullopt: nothing came in time, or interrupt() was called. What the item points to is good
    // until the next call.
    std::optional<hearsay_item> next(int wait_ms = -1) {
        hearsay_item item{};
        const hearsay_code code = hearsay_next(get(), &item, wait_ms);
        if (code == HEARSAY_TIMEOUT) return std::nullopt;
        check(code);
        return item;
    }
    // Ends next(), from a signal handler or another thread: see hearsay_interrupt().
    void interrupt() noexcept { hearsay_interrupt(get()); }

    // For what has no member here.
    hearsay_client* get() { return handle_.get(); }

private:
    struct Free {
        void operator()(hearsay_client* handle) const { hearsay_free(handle); }
    };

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
        check(hearsay_enqueue_keyed(get(), queue, topic.c_str(), job_key, payload.data(),
                                    payload.size(), &options, id));
        return id;
    }

    template <typename Publish, typename Options>
    std::size_t publish_with(Publish publish_all, const std::string& topic,
                             const std::vector<std::string>& payloads, const Options& options) {
        std::vector<hearsay_bytes> views;
        for (const std::string& payload : payloads)
            views.push_back({payload.data(), payload.size()});
        std::size_t accepted = 0;
        const hearsay_code code =
            publish_all(get(), topic.c_str(), views.data(), views.size(), &options, &accepted);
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
        check(start(get(), words.data(), words.size(), &options, id));
        return id;
    }

    bool check_held(hearsay_code code) const {
        if (code == HEARSAY_REFUSED && last_code() == "no_such_message") return false;
        check(code);
        return true;
    }

    void check(hearsay_code code, std::size_t accepted = 0) const {
        if (code == HEARSAY_OK) return;
        throw Error(code, hearsay_error_text(handle_.get()), hearsay_error_code(handle_.get()),
                    accepted);
    }

    std::unique_ptr<hearsay_client, Free> handle_;
};

}  // namespace hearsay::client
