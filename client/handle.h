#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/caller.h"
#include "client/connection.h"
#include "client/deadlines.h"
#include "client/following.h"
#include "client/handle_lock.h"
#include "client/headers.h"
#include "client/interrupt.h"
#include "client/known_values.h"
#include "client/listening.h"
#include "client/patience.h"
#include "client/per_process.h"
#include "client/posted.h"
#include "client/posted_questions.h"
#include "client/readiness.h"
#include "client/reconnect.h"
#include "client/work.h"

namespace hearsay::client {

class RunCourse;

// One message of a frame, or its event, with the strings a hearsay_item points to.
struct Item {
    std::string line;
    std::string event;
    std::string id;
    std::string topic;
    std::string publisher;
    std::string name;
    std::string label;
    std::string created;
    std::string payload;
    std::string user;
    std::string headers_json;  // empty: there are none
    HeaderList headers;
    std::vector<std::string> roles;
    hearsay_status status_code = HEARSAY_STATUS_OK;  // of an answer
    bool is_sealed = false;
    bool is_out_of_order = false;
    hearsay_item view{};

    // False: not a line of API.md. Fills `view`, which is good while this stays in place.
    bool read_event(Frame&& frame);
    // The `entry` of a "messages" line, for the first message it is for.
    bool read_entry(std::string_view entry, std::string&& its_payload);
    // How many it is for.
    std::uint64_t run_size = 1;
    // Becomes the next of them. False: the id is no id.
    bool advance(std::string&& its_payload);
    // What this library itself has dropped.
    void make_lagged(std::uint64_t missed);
    void make_signal();
    // After it has been copied or moved.
    void point();

private:
    bool read_members(std::string_view object);
    // What an event about a question or a value has beside that. True: it may have a payload.
    bool read_talk();

    bool is_gone = false;  // a value
};

}  // namespace hearsay::client

// What hearsay.h calls a handle.
struct hearsay_client {
    // What arrives while a call waits for its answer is kept up to here, then dropped and counted.
    static constexpr std::size_t kInboxSizeMax = std::size_t{64} << 20;

    // It guards all other members but `interrupt` and those that hearsay_call() reads: `caller`,
    // `calls_wait_for_daemon`, `is_connected`, `path` and `naming`.
    mutable hearsay::client::PerProcess<hearsay::client::HandleLock> lock;
    hearsay::client::PerProcess<hearsay::client::Caller> caller;
    hearsay::client::Readiness readiness;  // open once the program has asked for it
    hearsay::client::Connection connection{[this] { readiness.forget_socket(); }};
    hearsay::client::Interrupt interrupt;
    hearsay::client::Reconnect reconnect;
    hearsay::client::Listening listening;
    hearsay::client::Following following;
    hearsay::client::Deadlines deadlines;
    hearsay::client::Posted posted;
    hearsay::client::PostBatch post_batch;
    hearsay::client::PostedQuestions posted_questions;
    std::optional<std::uint32_t> poster_forks;  // the fork_count() at its last post
    std::optional<hearsay::client::KnownValues> watched;
    std::optional<hearsay::client::Work> work;  // also after it has left
    std::chrono::steady_clock::time_point finished_told_at;
    std::uint64_t unconfirmed_gap = 0;  // the number of the last gap that was given out
    std::shared_ptr<hearsay::client::RunCourse> run;  // the last one; it has its own connection
    bool finishes_by_hand = false;
    bool has_answer_limit = false;  // also after it has stopped answering
    bool cancels_on_close = false;
    // The program queues jobs itself, so it gets "job_recalled" for those that it was given.
    bool shows_recalls = false;
    bool is_retryable = false;                       // of the last failure or item
    hearsay_status status_code = HEARSAY_STATUS_OK;  // likewise
    hearsay::client::OutgoingHeaders headers;
    std::string naming;  // the request with the name of the program; empty: it has none
    std::string path;
    int timeout_ms = 5000;
    bool is_timeout_chosen = false;  // by the program: then it also ends a publish that is held
    hearsay::client::Patience::OnHeld on_held;         // if set, such a publish always waits
    void (*on_warning)(const std::string&) = nullptr;  // for each of a reply's "warnings"
    std::atomic<bool> is_connected = false;            // as far as the program knows
    bool reconnects = false;
    bool keeps_connection = false;                      // see keep_connection()
    std::atomic<bool> calls_wait_for_daemon = false;    // the program has asked for `reconnects`
    bool has_told_end = false;                          // next() has returned HEARSAY_CLOSED
    std::chrono::steady_clock::time_point opened_at{};  // the last connection
    std::uint64_t listening_request = 0;  // that went on listening and is not answered yet
    std::uint64_t repeated_from = 0;      // the first of the requests that went on with the rest
    std::uint64_t repeated_to = 0;        // the last of them
    std::string refusal;                  // an answer to one of these, if that was a no
    std::uint64_t watch_request = 0;      // that went on watching values, until it is answered
    std::set<std::string> questions;      // whose end has not come
    std::size_t reached = 0;              // by the last one, or by a message to some hosts
    std::string away;                     // those that a kept message waits for
    std::string slowed;
    std::string uncovered = "[]";
    std::string warnings = "[]";
    std::string error_text;
    std::string error_code;
    std::string reply;
    std::string version;
    std::string value;
    std::uint64_t last_id = 0;

    std::deque<hearsay::client::Frame> inbox;
    std::size_t inbox_size = 0;
    std::uint64_t dropped = 0;

    hearsay::client::Frame batch;                 // a "messages" frame being given out
    std::vector<std::string_view> batch_entries;  // in its line
    std::size_t batch_index = 0;                  // of the next payload
    std::size_t entry_index = 0;                  // of the next entry
    std::uint64_t run_left = 0;                   // payloads that the entry before it is for
    hearsay::client::Item item;
    std::deque<hearsay::client::Item> ahead;  // see read_ahead(); they come before all others

    // To `path`; forgets what was before.
    hearsay_code connect();
    // Wakes whoever waits for next(), in it or on the descriptor, if it may have something now.
    void end_call();
    void update_readiness();
    hearsay_code fail(hearsay::client::Failure failure, std::string refusal_code = "");
    hearsay_code fail(hearsay_code code, std::string text) {
        return fail(hearsay::client::Failure{code, std::move(text)});
    }
    // Sends `members` ("\"op\":...", without braces) and `payload`; `reply` is then the answer.
    hearsay_code ask(std::string_view members, std::string_view payload = {});
    // The rest of this call has no meaning to another daemon, so that none is waited for.
    void keep_connection();
    const std::string& current_headers(bool is_reply) const {
        return lock->headers ? *lock->headers : headers.current(is_reply);
    }
    // Publishes a message, whose answer goes to `posted`. `members` lack its size.
    hearsay_code post(std::string members, std::string_view payload, bool may_wait_for_more);
    // Sends a request that publishes no message. It then has the id `last_id`.
    hearsay_code post_request(std::string_view members, std::string_view payload);
    // Until the daemon has answered for all of them, or the connection has ended.
    hearsay_code await_posted();
    void settle_posted_outcomes();
    hearsay_code flush(std::size_t& failed);
    hearsay_code receive_reply(std::uint64_t id, hearsay::client::Patience patience);
    void keep(hearsay::client::Frame&& frame);
    // Of a question to this handle, by all that the daemon has sent so far.
    int time_left_ms(const std::string& question);
    hearsay_code watch(const std::string& request);
    hearsay_code next(hearsay_item* item, int wait_ms);
    hearsay_code follow(std::string request, bool by_hand);
    hearsay_code join(hearsay::client::Work wanted);
    // Until a new connection has joined and resumed its jobs.
    hearsay_code await_joined(const hearsay::client::Deadline& deadline);
    hearsay_code ask_as_worker(const std::string& request);
    // The same for a confirmation or release, which a queue's worker keeps until it is answered.
    hearsay_code settle_job(const std::string& id, const std::string& outcome, bool is_posted);
    bool is_job_cancelled(const std::string& id);
    // All that was given out; the daemon has it on disk then.
    hearsay_code confirm_all();
    void confirm_gaps();
    // Of those that have come alone or in batches and were not given out. Returns the last id of
    // each line.
    std::vector<std::string> drop_messages();
    // Waits for no answer.
    void send_name();
    void forget();

private:
    hearsay::client::Patience patience_for(std::string_view members) const;
    struct Written {
        hearsay_code code = HEARSAY_OK;
        bool is_cut_off = false;  // the connection ended before the daemon had enough to do it
    };
    // The request then has the id `last_id`. If this handle reconnects, what a stopping daemon has
    // not taken goes to the next.
    hearsay_code write_request(std::string_view members, std::string_view its_headers,
                               std::string_view payload, hearsay::client::Patience& patience);
    Written try_to_write(std::string_view members, std::string_view its_headers,
                         std::string_view payload, hearsay::client::Patience& patience);
    // Writes a request with so many messages, and leaves its answer to `posted`.
    hearsay_code write_posted(std::string_view members, std::string_view its_headers,
                              std::string_view payload, std::size_t count);
    // If that fails, its messages count as failed, but for the last `reported` ones: the caller is
    // told.
    hearsay_code write_post_batch(std::size_t reported = 0);
    void note_question_answer(std::uint64_t request, std::string_view line);
    // After the write of request `id` has failed. Returns the refusal of that or of the whole
    // connection; "" if there is none.
    std::string take_last_answers(std::uint64_t id);
    void note_reply(std::string_view members, hearsay_code code);
    void note_warnings(std::string_view answer);
    hearsay_code fail_refused(std::string_view answer);

    // ---- coming back
    // So that a request can be sent.
    hearsay::client::Failure make_ready(const hearsay::client::Deadline& deadline);
    // Connects anew and listens on, behind all that has come. Without `may_pause` it makes one
    // attempt at most.
    hearsay::client::Failure come_back(const hearsay::client::Deadline& deadline, bool may_pause);
    hearsay::client::Failure listen_again(const hearsay::client::Deadline& deadline);
    void lose_questions();
    void keep_events(std::vector<std::string> lines);
    void note_watch_answer(std::string_view line);
    // False: the worker was refused.
    bool note_join_answer(std::string_view line);
    // False: the program is not to get it, as it is about a job that has been handed back.
    bool note_work_event(std::string_view line);
    // Releases the job if the program has not been given it. Returns whether that was so.
    bool hand_back_unseen(const std::string& id);
    void send_release(const std::string& id);
    // Waits for no answer, and returns the id. If it fails, the connection has ended.
    std::uint64_t send(std::string_view members);
    // Keeps what is there. HEARSAY_CLOSED: and nothing more will come.
    hearsay::client::Failure take_in();
    // Of the last message that has come, given out or not.
    std::string newest_id() const;
    // Of an answer that no call waits for.
    void note_answer(std::string_view line);
    // Waits for no frame. `deadline` is for a daemon that is slow to accept a connection.
    hearsay::client::Failure receive(hearsay::client::Frame& frame,
                                     const hearsay::client::Deadline& deadline);
    // Waits without the lock until receive() or the inbox may have something.
    void await_news(hearsay::client::Deadline deadline);

    // Tells the daemon what is finished, if that is so much, and waits for no answer.
    void tell_finished(std::size_t at_least);
    // Until the daemon has answered the last that it was told over this connection.
    hearsay_code await_confirmations();
    void read_ahead();
    // Whether the item is to be given out.
    bool is_news();
    // False: nobody waits for the item any more, and its place is freed.
    bool check_deadline();
    bool next_of_batch();
    bool take_kept(hearsay::client::Frame& frame);
    bool note_end_of_question(const hearsay::client::Frame& frame);
    hearsay_code next_of_frame(hearsay::client::Frame&& frame);
    hearsay_code give_out(hearsay_item* out);
};
