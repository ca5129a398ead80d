#include "client/handle.h"

#include <poll.h>

#include <algorithm>
#include <utility>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "client/fork_count.h"
#include "client/requests.h"
#include "client/status.h"

using hearsay::json_member;
using hearsay::json_number;
using hearsay::json_text;
using hearsay::client::Deadline;
using hearsay::client::deadline_in;
using hearsay::client::Failure;
using hearsay::client::Frame;
using hearsay::client::Patience;
using hearsay::client::poll_ms;
using hearsay::client::request_line;

namespace {

// Far less than the daemon sends before it waits.
constexpr std::size_t kFinishedToldAtOnce = 256;
// Fewer are told after this time. It bounds the work that a crash of the program repeats.
constexpr auto kFinishedToldAfter = std::chrono::milliseconds(10);

// Twice what the daemon sends unconfirmed. Only events can get there.
constexpr std::size_t kAheadMax = 16384;

// Their answers are read that often, so that they neither pile up nor cost a system call each.
constexpr std::uint64_t kPostsBetweenReads = 64;

using Clock = std::chrono::steady_clock;

// Events and changes of values are not kept for who was away.
constexpr auto kMissedEvents = R"({"event":"gap","reason":"restarted","messages":0})";

// A daemon that starts lets its group in a moment after it has made the socket.
bool is_away(hearsay_code code) {
    return code == HEARSAY_NOT_RUNNING || code == HEARSAY_NO_PERMISSION || code == HEARSAY_CLOSED;
}

// Not the refusal of half a request, which only follows from the end.
bool is_reason_for_end(std::string_view answer) {
    const std::string code = hearsay::text_at(json_member(answer, "error"), "code");
    return !code.empty() && code != "bad_size" && code != "bad_json";
}

bool is_reply(std::string_view members) { return members.starts_with(R"("op":"reply")"); }

bool is_publishing(std::string_view members) {
    return members.starts_with(R"("op":"publish")") ||
           members.starts_with(R"("op":"publish.sealed")") || is_reply(members);
}

bool takes_headers(std::string_view members) {
    return is_publishing(members) || members.starts_with(R"("op":"ask")") ||
           members.starts_with(R"("op":"ask.sealed")");
}

// Of the last message in a line; "" when there is none in it.
std::string last_id_in(std::string_view line) {
    const std::string_view event = json_member(line, "event");
    std::string_view entry = event == "\"message\"" ? line : std::string_view();
    if (event == "\"messages\"") {
        hearsay::ListScanner list(json_member(line, "messages"));
        while (list.next(entry)) continue;
    }
    std::string id = json_text(json_member(entry, "id")).value_or("");
    const auto count = json_number(json_member(entry, "count")).value_or(1);
    const auto slash = id.rfind('/');
    if (count <= 1 || slash == std::string::npos) return id;
    const auto first = json_number(std::string_view(id).substr(slash + 1)).value_or(0);
    return id.replace(slash + 1, std::string::npos, std::to_string(first + count - 1));
}

}  // namespace

hearsay_code hearsay_client::fail(Failure failure, std::string refusal_code) {
    error_text = std::move(failure.text);
    error_code = std::move(refusal_code);
    status_code = hearsay::client::status_of_failure(failure.code, error_code);
    is_retryable = failure.code == HEARSAY_NOT_RUNNING;
    // The rest of a frame, or of an answer, cannot be told from what comes next.
    if (failure.code == HEARSAY_CLOSED || failure.code == HEARSAY_PROTOCOL) connection.close();
    return failure.code;
}

void hearsay_client::end_call() {
    keeps_connection = false;
    if (lock->has_waiter) interrupt.nudge();
    update_readiness();
}

void hearsay_client::update_readiness() {
    if (readiness.fd() < 0) return;
    const bool is_ours = connection.is_ours();
    const bool is_cut_off = is_connected && connection.fd() < 0;
    const bool has_news = !ahead.empty() || batch_index < batch.payloads.size() ||
                          !refusal.empty() || !inbox.empty() || dropped > 0 ||
                          connection.has_input() || (is_cut_off && !reconnects && !has_told_end);
    readiness.update(is_ours ? connection.fd() : -1, has_news || !is_ours,
                     is_cut_off && reconnects ? Deadline(reconnect.next_attempt_at()) : Deadline());
}

void hearsay_client::forget() {
    caller->disconnect();
    has_told_end = false;
    ahead.clear();
    inbox.clear();
    inbox_size = 0;
    dropped = 0;
    batch = Frame{};
    batch_entries.clear();
    batch_index = entry_index = 0;
    run_left = 0;
    listening = {};
    following = {};
    watched.reset();
    work.reset();
    has_answer_limit = false;
    listening_request = watch_request = repeated_from = repeated_to = 0;
    refusal.clear();
    questions.clear();
    posted_questions = {};
}

hearsay_code hearsay_client::connect() {
    await_posted();
    forget();
    // As when a socket is replaced, the descriptor leaves the program's own epoll instance.
    if (readiness.fd() >= 0) readiness.open();
    Failure failure = come_back(deadline_in(timeout_ms), true);
    is_connected = failure.code == HEARSAY_OK;
    return is_connected ? HEARSAY_OK : fail(std::move(failure));
}

Patience hearsay_client::patience_for(std::string_view members) const {
    Patience patience(deadline_in(timeout_ms));
    if (is_publishing(members) &&
        (on_held || (!is_timeout_chosen && members.find(R"(,"wait":false)") == members.npos)))
        patience.extend_while_held(path, timeout_ms, on_held);
    else if ((on_held || !is_timeout_chosen) && hearsay::client::is_changing_jobs(members))
        patience.extend_while_alive(path, timeout_ms, on_held);
    else if (members.find(R"(,"wait_for_responder":true)") != members.npos)
        patience.extend_while_alive(path, timeout_ms, nullptr);
    return patience;
}

hearsay_code hearsay_client::write_request(std::string_view members, std::string_view its_headers,
                                           std::string_view payload, Patience& patience) {
    Written written = try_to_write(members, its_headers, payload, patience);
    // With a limit, or a daemon that closes each connection would be dialled for ever.
    const Deadline deadline = written.is_cut_off ? deadline_in(timeout_ms) : Deadline();
    while (written.is_cut_off && reconnects && !keeps_connection &&
           (!deadline || Clock::now() < *deadline)) {
        patience = patience_for(members);
        written = try_to_write(members, its_headers, payload, patience);
    }
    return written.code;
}

hearsay_client::Written hearsay_client::try_to_write(std::string_view members,
                                                     std::string_view its_headers,
                                                     std::string_view payload, Patience& patience) {
    Failure failure = make_ready(deadline_in(timeout_ms));
    if (failure.code != HEARSAY_OK) return {fail(std::move(failure))};
    const std::uint64_t id = ++last_id;
    std::string line = request_line(id, members);
    if (!its_headers.empty() && takes_headers(members)) {
        line.insert(line.size() - 2, R"(,"headers":)" + std::string(its_headers));
        if (line.size() > hearsay::client::kRequestSizeMax)
            return {fail(HEARSAY_BAD_ARGUMENT, hearsay::client::kRequestLimits)};
    }
    line += payload;
    if (is_publishing(members)) slowed.clear();
    std::string_view rest = line;
    failure =
        patience.run([&](const Deadline& until) { return connection.write_rest(rest, until); });
    if (failure.code == HEARSAY_OK) return {};
    const bool has_ended = failure.code == HEARSAY_CLOSED;
    std::string why = has_ended ? take_last_answers(id) : "";
    // Half a request is on its way: what is sent now would be read as the rest of it.
    connection.close();
    if (!why.empty()) return {fail_refused(reply = std::move(why))};
    const bool is_whole = rest == "\n" && payload.empty();  // the last line needs no newline
    // The messages of a batch are published one by one, as they arrive.
    const bool is_begun = rest.size() <= payload.size() && members.find(R"("sizes":)") != rest.npos;
    return {fail(std::move(failure)), has_ended && !is_whole && !is_begun};
}

// A daemon that stops takes no more bytes, but still answers what it has got.
std::string hearsay_client::take_last_answers(std::uint64_t id) {
    std::string why;
    while (true) {
        Frame frame;
        Patience patience = posted.unanswered.empty() ? Patience(deadline_in(0))
                                                      : patience_for(R"("op":"publish")");
        const auto read = [&](const Deadline& until) { return connection.read(frame, until); };
        if (patience.run(read).code != HEARSAY_OK) return why;
        const std::string_view got = json_member(frame.line, "id");
        if (!json_member(frame.line, "event").empty())
            keep(std::move(frame));
        else if (!got.empty() && got != std::to_string(id))
            note_answer(frame.line);
        else if (is_reason_for_end(frame.line))
            why = std::move(frame.line);
    }
}

hearsay_code hearsay_client::ask(std::string_view members, std::string_view payload) {
    write_post_batch();
    Patience patience = patience_for(members);
    hearsay_code code =
        write_request(members, current_headers(is_reply(members)), payload, patience);
    if (code != HEARSAY_OK) return code;
    code = receive_reply(last_id, std::move(patience));
    note_reply(members, code);
    return code;
}

void hearsay_client::keep_connection() {
    write_post_batch();
    keeps_connection = true;  // until end_call()
}

hearsay_code hearsay_client::post(std::string members, std::string_view payload,
                                  bool may_wait_for_more) {
    const std::string& its_headers = current_headers(false);
    if (!post_batch.has_room(payload.size()) || members != post_batch.members ||
        its_headers != post_batch.headers)
        if (const hearsay_code code = write_post_batch(); code != HEARSAY_OK) return code;
    if (post_batch.count == 0) {
        post_batch.members = std::move(members);
        post_batch.headers = its_headers;
    }
    const bool is_full = !post_batch.has_room(payload.size());
    post_batch.add(payload);
    return may_wait_for_more && !is_full && is_connected ? HEARSAY_OK : write_post_batch(1);
}

hearsay_code hearsay_client::write_post_batch(std::size_t reported) {
    if (post_batch.count == 0 || poster_forks != hearsay::client::fork_count()) return HEARSAY_OK;
    const hearsay::client::PostBatch full = std::exchange(post_batch, {});
    const hearsay_code code = write_posted(full.request(), full.headers, full.payloads, full.count);
    if (code != HEARSAY_OK)
        posted.note_failure(full.count - reported, code == HEARSAY_REFUSED ? reply : "");
    return code;
}

hearsay_code hearsay_client::post_request(std::string_view members, std::string_view payload) {
    write_post_batch();
    return write_posted(members, current_headers(is_reply(members)), payload, 0);
}

hearsay_code hearsay_client::write_posted(std::string_view members, std::string_view its_headers,
                                          std::string_view payload, std::size_t count) {
    // Before the write, so that the caller knows of a request before its answer is read.
    if (last_id % kPostsBetweenReads == 0 && connection.is_ours()) take_in();
    Patience patience = patience_for(members);
    const hearsay_code code = write_request(members, its_headers, payload, patience);
    if (code == HEARSAY_OK) posted.unanswered.emplace(last_id, count);
    return code;
}

hearsay_code hearsay_client::await_posted() {
    write_post_batch();
    if (!connection.is_ours()) posted = {};
    while (!posted.unanswered.empty()) {
        const hearsay_code code =
            receive_reply(posted.unanswered.begin()->first, patience_for(R"("op":"publish")"));
        if (code == HEARSAY_OK || code == HEARSAY_REFUSED)
            note_answer(reply);
        else if (connection.fd() < 0)
            posted.note_end_of_connection();
        else
            return code;
    }
    settle_posted_outcomes();
    return HEARSAY_OK;
}

// Confirmations that the end of a connection has cut off go to the next daemon.
void hearsay_client::settle_posted_outcomes() {
    if (!std::exchange(posted.has_outcomes, false) || !work) return;
    for (const auto& [id, outcome] : work->owed_outcomes()) {
        if (!work->request_of_outcome(id)) continue;  // it was answered with an earlier one
        const hearsay_code code = settle_job(id, outcome, false);
        if (code != HEARSAY_OK && code != HEARSAY_REFUSED)
            return posted.note_failure(work->owed_outcomes().size());
    }
}

hearsay_code hearsay_client::flush(std::size_t& failed) {
    if (const hearsay_code code = await_posted(); code != HEARSAY_OK) return code;
    const hearsay::client::Posted result = std::exchange(posted, {});
    failed = result.failed;
    if (failed == 0) return HEARSAY_OK;
    const hearsay_code code = result.refusal.empty() ? HEARSAY_CLOSED : HEARSAY_REFUSED;
    // Not fail(), which would close a connection that has been made since.
    error_code.clear();
    status_code = HEARSAY_STATUS_UNAVAILABLE;
    error_text = "the connection ended before hearsayd had answered";
    if (code == HEARSAY_REFUSED) fail_refused(result.refusal);
    error_text.insert(0, std::to_string(failed) + " posted messages may not have been published: ");
    is_retryable = false;  // others have been sent
    return code;
}

void hearsay_client::note_reply(std::string_view members, hearsay_code code) {
    warnings = "[]";
    if (code == HEARSAY_OK) note_warnings(reply);
    if (code == HEARSAY_OK && members.starts_with(R"("op":"subscribe")")) {
        const std::string_view list = json_member(reply, "uncovered");
        uncovered = list.empty() ? "[]" : list;
    }
    if (!is_publishing(members)) return;
    if (code == HEARSAY_TIMEOUT)
        error_text =
            "hearsayd does not answer in time, or holds the message back: it may still be sent";
    // Searched first: to scan the ids of a thousand messages takes longer.
    if ((code == HEARSAY_OK || code == HEARSAY_REFUSED) && reply.find("slowed") != reply.npos)
        slowed = json_text(json_member(reply, "slowed")).value_or("");
}

void hearsay_client::note_warnings(std::string_view answer) {
    // Searched first: to scan a long reply takes longer.
    if (answer.find(R"("warnings")") == std::string_view::npos) return;
    const std::string_view list = json_member(answer, "warnings");
    if (!list.empty()) warnings = list;
    hearsay::ListScanner texts(list);
    for (std::string_view text; on_warning != nullptr && texts.next(text);)
        on_warning(json_text(text).value_or(""));
}

hearsay_code hearsay_client::receive_reply(std::uint64_t id, Patience patience) {
    const std::string wanted = std::to_string(id);
    while (true) {
        Frame frame;
        Failure failure =
            patience.run([&](const Deadline& until) { return connection.read(frame, until); });
        if (failure.code != HEARSAY_OK) return fail(std::move(failure));
        if (!json_member(frame.line, "event").empty()) {
            keep(std::move(frame));
            continue;
        }
        // One without id answers a line that could not be read: it can only be ours.
        const std::string_view got = json_member(frame.line, "id");
        if (!got.empty() && got != wanted) {
            note_answer(frame.line);  // of a call that gave up waiting
            continue;
        }
        reply = std::move(frame.line);
        return json_member(reply, "ok") == "true" ? HEARSAY_OK : fail_refused(reply);
    }
}

hearsay_code hearsay_client::fail_refused(std::string_view answer) {
    fail({HEARSAY_REFUSED, hearsay::client::refusal_text(answer)},
         hearsay::text_at(json_member(answer, "error"), "code"));
    is_retryable = hearsay::client::is_transient(answer);
    return HEARSAY_REFUSED;
}

void hearsay_client::keep(Frame&& frame) {
    if (work && !note_work_event(frame.line)) return;
    if (watched) keep_events(watched->take_event(frame.line));
    const bool is_awaited =
        note_end_of_question(frame) || (has_answer_limit && deadlines.note(frame.line));
    // The daemon itself bounds what it sends to who follows or works.
    if (!is_awaited && !following.is_on() && !work && inbox_size + frame.size() > kInboxSizeMax) {
        dropped += std::max<std::size_t>(frame.payloads.size(), 1);
        return;
    }
    inbox_size += frame.size();
    inbox.push_back(std::move(frame));
}

// False: there is nothing.
bool hearsay_client::take_kept(Frame& frame) {
    if (inbox.empty()) return false;
    frame = std::move(inbox.front());
    inbox.pop_front();
    inbox_size -= frame.size();
    return true;
}

// ---- what was not asked for

bool hearsay_client::next_of_batch() {
    if (batch_index >= batch.payloads.size()) return false;
    std::string& payload = batch.payloads[batch_index];
    if (run_left > 0) {
        if (!item.advance(std::move(payload))) return false;
        --run_left;
    } else {
        if (entry_index >= batch_entries.size()) return false;
        if (!item.read_entry(batch_entries[entry_index++], std::move(payload))) return false;
        run_left = item.run_size - 1;
    }
    ++batch_index;
    return true;
}

int hearsay_client::time_left_ms(const std::string& question) {
    if (connection.is_ours() && (connection.fd() < 0 || take_in().code == HEARSAY_CLOSED)) return 0;
    return deadlines.left_ms(question);
}

// Whether it was one.
bool hearsay_client::note_end_of_question(const Frame& frame) {
    if (questions.empty() || json_member(frame.line, "event") != "\"asked\"") return false;
    return questions.erase(json_text(json_member(frame.line, "question")).value_or("")) > 0;
}

hearsay_code hearsay_client::next_of_frame(Frame&& frame) {
    note_end_of_question(frame);
    if (json_member(frame.line, "event") == "\"messages\"") {
        batch = std::move(frame);
        batch_index = entry_index = 0;
        run_left = 0;
        batch_entries.clear();
        hearsay::ListScanner list(json_member(batch.line, "messages"));
        for (std::string_view entry; list.next(entry);) batch_entries.push_back(entry);
        if (next_of_batch()) return HEARSAY_OK;
    } else if (json_member(frame.line, "event").empty()) {
        note_answer(frame.line);  // a late one
        return HEARSAY_TIMEOUT;
    } else if (item.read_event(std::move(frame))) {
        const bool is_about_sync = item.event == "listing" || item.event == "isolated";
        return watched && is_about_sync ? HEARSAY_TIMEOUT : HEARSAY_OK;
    }
    return fail(HEARSAY_PROTOCOL, "hearsayd sent an event that cannot be read");
}

hearsay_code hearsay_client::next(hearsay_item* out, int wait_ms) {
    const Deadline deadline = deadline_in(wait_ms);
    write_post_batch();
    headers.note_next();
    if (!finishes_by_hand && item.view.kind == HEARSAY_MESSAGE) following.finish(item.id);
    interrupt.begin(wait_ms < 0);
    const bool is_interrupted = interrupt.is_over();
    const bool is_due = following.is_on() && Clock::now() - finished_told_at >= kFinishedToldAfter;
    tell_finished(is_interrupted || is_due ? 1 : kFinishedToldAtOnce);
    if (is_interrupted) return fail(HEARSAY_TIMEOUT, "the wait was interrupted");
    if (!ahead.empty() || (is_due && !connection.has_room())) read_ahead();
    if (work && connection.is_ours()) {
        if (!shows_recalls && work->note_asking()) send(work->starts_request());
        take_in();  // a recall comes behind its job
    }
    if (!ahead.empty()) {
        item = std::move(ahead.front());
        ahead.pop_front();
        item.point();
        return give_out(out);
    }
    while (true) {
        if (next_of_batch()) {
            if (is_news()) return give_out(out);
            continue;
        }
        if (!refusal.empty()) return fail_refused(std::exchange(refusal, {}));
        Frame frame;
        if (take_kept(frame)) {
            // It came before what comes now.
        } else if (dropped > 0) {
            item.make_lagged(std::exchange(dropped, 0));
            return give_out(out);
        } else {
            tell_finished(1);
            Failure failure = receive(frame, deadline);
            if (failure.code == HEARSAY_TIMEOUT && interrupt.is_over()) {
                if (!interrupt.is_by_signal())
                    return fail(HEARSAY_TIMEOUT, "the wait was interrupted");
                item.make_signal();
                return give_out(out);
            }
            if (failure.code == HEARSAY_TIMEOUT && poll_ms(deadline) != 0) {
                await_news(deadline);
                continue;
            }
            has_told_end |= failure.code == HEARSAY_CLOSED;
            if (failure.code != HEARSAY_OK) return fail(std::move(failure));
        }
        const hearsay_code code = next_of_frame(std::move(frame));
        if (code == HEARSAY_TIMEOUT || (code == HEARSAY_OK && !is_news())) continue;
        return code == HEARSAY_OK ? give_out(out) : code;
    }
}

void hearsay_client::await_news(Deadline deadline) {
    const int fd = connection.fd();
    const auto attempt_at = reconnect.next_attempt_at();
    if (fd < 0) deadline = std::min(deadline.value_or(attempt_at), attempt_at);
    interrupt.prepare();  // while no other thread can end a call, which has to wake this one
    lock->release_during([&] {
        short ready = 0;
        interrupt.poll(fd, POLLIN, poll_ms(deadline), &ready);
    });
}

// A daemon that has restarted takes a confirmation only for what it has sent again. So a reader
// with a backlog cannot wait until it has worked its way to the end of the old connection: all that
// it finished meanwhile would come again if it ended. It keeps that backlog, which the new daemon
// may not have, and reads the new connection beside it, where `following` recognises each message.
void hearsay_client::read_ahead() {
    if (!following.is_on() || !reconnects || has_answer_limit || !connection.is_ours() ||
        ahead.size() >= kAheadMax)
        return;
    const bool has_ended = take_in().code == HEARSAY_CLOSED;
    for (Frame frame;;) {
        if (!next_of_batch()) {
            if (!take_kept(frame)) break;
            if (next_of_frame(std::exchange(frame, {})) != HEARSAY_OK) continue;
        }
        if (is_news()) ahead.push_back(item);
    }
    if (has_ended) come_back(deadline_in(0), false);
    tell_finished(1);
}

bool hearsay_client::check_deadline() {
    if (const int left_ms = time_left_ms(item.id); left_ms > 0) {
        item.view.lifetime = left_ms / 1000.0;
        return true;
    }
    // When this fails the connection has ended, which frees the place too.
    if (deadlines.erase(item.id) && connection.fd() >= 0 && connection.is_ours())
        send(hearsay::client::reply_request(item.id, true, 0));
    return false;
}

bool hearsay_client::is_news() {
    if (item.view.kind == HEARSAY_QUESTION && has_answer_limit) return check_deadline();
    return item.view.kind != HEARSAY_MESSAGE || !following.is_on() || following.receive(item.id);
}

hearsay_code hearsay_client::follow(std::string request, bool by_hand) {
    if (listening.has_topics() || following.is_on() || work)
        return fail(HEARSAY_BAD_ARGUMENT, "this handle listens to topics already");
    reconnects = true;
    finishes_by_hand = by_hand;
    const hearsay_code code = ask(request);
    if (code == HEARSAY_OK) following.begin(std::move(request));
    return code;
}

hearsay_code hearsay_client::join(hearsay::client::Work wanted) {
    if (listening.has_topics() || following.is_on() || work)
        return fail(HEARSAY_BAD_ARGUMENT, "this handle listens to topics already");
    reconnects = true;
    wanted.begin_anew();
    hearsay_code code = ask(wanted.join_request());
    // The host cannot tell yet whether the queue exists. Each later call asks again, as after a
    // restart, so that no event loop waits here.
    if (code == HEARSAY_REFUSED && error_code == "busy" && wanted.is_queue) {
        note_warnings(R"({"warnings":[)" + hearsay::json_of("waiting: " + error_text) + "]}");
        connection.close();
        code = HEARSAY_OK;
    }
    if (code == HEARSAY_OK) work = std::move(wanted);
    return code;
}

hearsay_code hearsay_client::await_joined(const Deadline& deadline) {
    while (true) {
        Failure failure = make_ready(deadline);
        if (failure.code != HEARSAY_OK) return fail(std::move(failure));
        if (listening_request == 0) return HEARSAY_OK;
        const hearsay_code code = receive_reply(listening_request, Patience(deadline));
        if (code == HEARSAY_OK || code == HEARSAY_REFUSED)
            note_answer(reply);
        else if (code != HEARSAY_CLOSED || !reconnects)
            return code;
    }
}

hearsay_code hearsay_client::ask_as_worker(const std::string& request) {
    const Deadline deadline = deadline_in(timeout_ms);
    // A restart that cuts an extension off must not look like the loss of a job that is resumed.
    const bool may_repeat = work->is_queue && request.starts_with(R"("op":"extend")");
    while (true) {
        hearsay_code code = await_joined(deadline);
        if (code != HEARSAY_OK) return code;
        code = ask(request);
        if (code != HEARSAY_CLOSED || !reconnects || !may_repeat) return code;
    }
}

// Unlike other requests, one that a restart has cut off is sent again: see Work::send_outcomes().
hearsay_code hearsay_client::settle_job(const std::string& id, const std::string& outcome,
                                        bool is_posted) {
    if (id == work->at_hand) work->at_hand.clear();
    write_post_batch();  // what a job has posted comes before its end
    if (is_posted && connection.fd() >= 0 && connection.is_ours() && listening_request == 0) {
        work->owe(id, outcome, send(outcome));
        posted.unanswered.emplace(last_id, 0);
        posted.has_outcomes = true;
        return HEARSAY_OK;
    }
    if (!connection.is_ours() || !work->owe(id, outcome)) return ask_as_worker(outcome);
    const Deadline deadline = deadline_in(timeout_ms);
    while (true) {
        hearsay_code code = await_joined(deadline);
        auto request = work->request_of_outcome(id);
        if (code != HEARSAY_OK || !request) return code;
        if (*request == 0) work->owe(id, outcome, request.emplace(send(outcome)));
        code = receive_reply(*request, Patience(deadline));
        if (code == HEARSAY_OK || code == HEARSAY_REFUSED) note_answer(reply);
        if (code != HEARSAY_CLOSED || !reconnects) return code;
    }
}

bool hearsay_client::note_work_event(std::string_view line) {
    work->note_event(line);
    const std::string_view event = json_member(line, "event");
    const bool is_recall = event == "\"job_recalled\"";
    if (is_recall || event == "\"job_cancelled\"")
        return !hand_back_unseen(hearsay::text_at(line, "id")) && (!is_recall || shows_recalls);
    // A worker that has left joins again to resume its jobs, and may be sent others meanwhile.
    const std::string id = work->has_left ? last_id_in(line) : "";
    if (!id.empty()) send_release(id);
    return id.empty();
}

bool hearsay_client::hand_back_unseen(const std::string& id) {
    const auto count = std::erase_if(inbox, [&](const Frame& frame) {
        // Searched first: to scan thousands of lines takes longer.
        if (frame.line.find(id) == std::string::npos || last_id_in(frame.line) != id) return false;
        inbox_size -= frame.size();
        return true;
    });
    if (count > 0) send_release(id);
    return count > 0;
}

void hearsay_client::send_release(const std::string& id) {
    const std::string request = hearsay::client::job_request("release", id);
    work->owe(id, request, send(request));
}

bool hearsay_client::is_job_cancelled(const std::string& id) {
    make_ready(deadline_in(0));  // reads what has come; without a daemon nothing is known
    return work->is_cancelled(id);
}

hearsay_code hearsay_client::watch(const std::string& request) {
    const hearsay_code code = ask(request);
    if (code != HEARSAY_OK) return code;
    listening.repeat("watch", request);
    watch_request = 0;
    keep_events(watched.emplace().take_reply(reply));
    return code;
}

void hearsay_client::tell_finished(std::size_t at_least) {
    if (!following.is_on() || connection.fd() < 0 || !connection.is_ours()) return;
    // Without room it is told later: the answers to what fills the socket wake this handle.
    while (following.has_finished(at_least) && connection.has_room()) {
        const auto finished = following.take_finished(last_id + 1, at_least).value();
        const std::string request =
            hearsay::client::confirm_request(finished.id, finished.is_alone);
        // When this fails the connection has ended, and the daemon sends it again.
        send(request);
        finished_told_at = Clock::now();
    }
}

// If this fails the gaps come again, which is no error.
void hearsay_client::confirm_gaps() {
    if (unconfirmed_gap == 0 || connection.fd() < 0 || !connection.is_ours()) return;
    keep_connection();
    ask(R"("op":"confirm","gap":)" + std::to_string(std::exchange(unconfirmed_gap, 0)));
}

hearsay_code hearsay_client::confirm_all() {
    std::set<std::string_view> not_given;
    for (const hearsay::client::Item& later : ahead)
        if (later.view.kind == HEARSAY_MESSAGE) not_given.insert(later.id);
    following.finish_all(not_given);
    while (!ahead.empty()) {  // then they need not be in a row
        tell_finished(1);
        const bool is_under_way = following.unanswered() && connection.fd() >= 0;
        const hearsay_code code = await_confirmations();
        if (code != HEARSAY_OK || !is_under_way || !following.has_finished(1)) return code;
    }
    const auto finished = following.take_finished(last_id + 1, 1);
    if (!finished) return await_confirmations();
    const hearsay_code code = ask(hearsay::client::confirm_request(finished->id, false));
    following.note_answer(std::to_string(last_id), code == HEARSAY_OK);
    return code;
}

hearsay_code hearsay_client::await_confirmations() {
    const auto request = following.unanswered();
    if (!request || connection.fd() < 0 || !connection.is_ours()) return HEARSAY_OK;
    const hearsay_code code = receive_reply(*request, Patience(deadline_in(timeout_ms)));
    if (code != HEARSAY_OK && code != HEARSAY_REFUSED) return code;
    note_answer(reply);
    return code == HEARSAY_REFUSED && error_code == "no_such_message" ? HEARSAY_OK : code;
}

std::vector<std::string> hearsay_client::drop_messages() {
    std::vector<std::string> ids;
    std::erase_if(inbox, [&](const Frame& frame) {
        std::string id = last_id_in(frame.line);
        if (id.empty()) return false;
        inbox_size -= frame.size();
        ids.push_back(std::move(id));
        return true;
    });
    batch = Frame{};
    batch_index = 0;
    return ids;
}

hearsay_code hearsay_client::give_out(hearsay_item* out) {
    if (item.view.kind == HEARSAY_MESSAGE) listening.note_message(item.id);
    if (item.view.kind == HEARSAY_MESSAGE && work) work->at_hand = item.id;
    if (item.view.kind == HEARSAY_GAP)
        unconfirmed_gap = hearsay::json_number(hearsay::json_member(item.line, "number"))
                              .value_or(unconfirmed_gap);
    if (item.view.kind == HEARSAY_ANSWER || item.view.kind == HEARSAY_ASKED) {
        posted_questions.rename(item.id, item.view.kind == HEARSAY_ASKED);
        item.point();
    }
    is_retryable = item.view.kind == HEARSAY_ANSWER && hearsay::flag_at(item.line, "retryable");
    status_code = item.status_code;
    if (item.view.kind == HEARSAY_QUESTION) headers.note_question();
    *out = item.view;
    return HEARSAY_OK;
}

// ---- coming back --------------------------------------------------------------------------------
// How a handle goes on where its connection has ended: in the child of a fork, and after a restart
// of the daemon if the program wants that.

Failure hearsay_client::make_ready(const Deadline& deadline) {
    if (!is_connected) return {HEARSAY_CLOSED, "not connected"};
    if (connection.is_ours()) {
        if (!reconnects || keeps_connection) return {};
        if (connection.fd() >= 0 && take_in().code != HEARSAY_CLOSED) return {};
    }
    return come_back(deadline, true);
}

Failure hearsay_client::come_back(const Deadline& deadline, bool may_pause) {
    if (!connection.is_ours()) {
        listening.let_go_of_values();
        if (work) work->remove_jobs();
        ahead.clear();
        posted = {};
    }
    connection.close();
    posted.note_end_of_connection();
    lose_questions();
    Failure failure{HEARSAY_CLOSED, "hearsayd closes each connection at once"};
    const auto attempt = [&] {
        opened_at = Clock::now();
        failure = connection.open(path, deadline);
        send_name();
        if (failure.code == HEARSAY_OK) failure = listen_again(deadline_in(timeout_ms));
        if (failure.code == HEARSAY_TIMEOUT) connection.close();  // it may have half a request
        return !is_away(failure.code);
    };
    if (!reconnects)
        attempt();
    else
        reconnect.run(attempt, may_pause ? deadline : deadline_in(0));
    return failure;
}

void hearsay_client::send_name() {
    if (!naming.empty() && connection.fd() >= 0 && connection.is_ours()) send(naming);
}

// Does not wait for the answers: note_answer() sees them.
Failure hearsay_client::listen_again(const Deadline& deadline) {
    std::string requests;
    repeated_from = last_id + 1;
    if (following.is_on()) {
        // It sends all again that is not confirmed.
        following.begin_anew();
        drop_messages();
        listening_request = ++last_id;
        requests = request_line(listening_request, following.request());
        for (const std::string& more : following.more_requests())
            requests += request_line(++last_id, more);
    } else if (work) {
        // The program has not seen these, and learns too late whether they are still its own.
        for (const std::string& id : drop_messages())
            work->owe(id, hearsay::client::job_request("release", id));
        listening_request = work->begin_anew() ? ++last_id : 0;
        if (listening_request != 0) requests = request_line(last_id, work->join_request());
    } else if (listening.has_topics()) {
        listening_request = ++last_id;
        requests = request_line(listening_request, listening.request_after(newest_id()));
    }
    for (const auto& [what, request] : listening.repeated()) {
        requests += request_line(++last_id, request);
        if (what == "watch") watch_request = last_id;
    }
    if (listening.has_events()) requests += request_line(++last_id, R"("op":"events")");
    repeated_to = last_id;
    if (listening.has_events() || listening.repeated().contains("watch"))
        keep(Frame{kMissedEvents, {}});
    return requests.empty() ? Failure{} : connection.write(requests, deadline);
}

// The daemon forgets them with the connection.
void hearsay_client::lose_questions() {
    deadlines.clear();
    posted_questions.note_end_of_connection();
    for (const std::string& question : std::exchange(questions, {}))
        keep(Frame{R"({"event":"lost","question":")" + question + "\"}", {}});
}

void hearsay_client::keep_events(std::vector<std::string> lines) {
    for (std::string& line : lines) keep(Frame{std::move(line), {}});
}

void hearsay_client::note_watch_answer(std::string_view line) {
    watch_request = 0;
    if (hearsay::flag_at(line, "ok") && watched) keep_events(watched->take_reply(line));
}

bool hearsay_client::note_join_answer(std::string_view line) {
    if (!hearsay::flag_at(line, "ok")) return false;
    if (!work->note_joined(line)) {
        listening_request = send(work->join_request());
        return true;
    }
    if (!work->starts.empty()) send(work->starts_request());
    if (work->has_left) send(R"("op":"unsubscribe")");
    work->send_outcomes([this](const std::string& outcome) { return send(outcome); });
    return true;
}

std::uint64_t hearsay_client::send(std::string_view members) {
    connection.write(request_line(++last_id, members), deadline_in(timeout_ms));
    return last_id;
}

Failure hearsay_client::take_in() {
    const Deadline now = deadline_in(0);
    while (true) {
        Frame frame;
        Failure failure = connection.read(frame, now);
        if (failure.code != HEARSAY_OK) return failure;
        if (json_member(frame.line, "event").empty()) {
            note_answer(frame.line);
        } else {
            keep(std::move(frame));
        }
    }
}

std::string hearsay_client::newest_id() const {
    for (auto frame = inbox.rbegin(); frame != inbox.rend(); ++frame)
        if (std::string id = last_id_in(frame->line); !id.empty()) return id;
    if (batch_index < batch.payloads.size()) return last_id_in(batch.line);
    return listening.last_id();
}

void hearsay_client::note_answer(std::string_view line) {
    const std::string_view request = json_member(line, "id");
    // Then the daemon was restarted meanwhile, and sends that message again.
    const bool is_unknown =
        json_member(json_member(line, "error"), "code") == "\"no_such_message\"";
    if (following.note_answer(request, !is_unknown)) return;
    const std::uint64_t number = json_number(request).value_or(0);
    if (work && !hearsay::client::is_transient(line)) work->note_answer(number);
    note_question_answer(number, line);
    if (posted.note_answer(number, line)) return note_warnings(line);
    if (number != 0 && number >= repeated_from && number <= repeated_to) {
        note_warnings(line);
        // The program would otherwise wait for ever, for what it will not get.
        const std::string code = hearsay::text_at(json_member(line, "error"), "code");
        if (hearsay::client::is_denial(code) || code == "bad_request" || code == "no_role")
            refusal = line;
    }
    if (request == std::to_string(watch_request)) return note_watch_answer(line);
    if (request != std::to_string(listening_request)) return;
    listening_request = 0;
    if (work ? note_join_answer(line) : hearsay::flag_at(line, "ok")) return;
    if (reconnects && hearsay::client::is_transient(line))
        connection.close();  // the next connection asks again
    else
        refusal = line;
}

void hearsay_client::note_question_answer(std::uint64_t request, std::string_view line) {
    const auto answer = posted_questions.note_answer(request, line);
    if (!answer) return;
    if (answer->id_at_daemon.empty()) {
        for (Frame& frame : hearsay::client::frames_of_refusal(answer->own_id, line))
            keep(std::move(frame));
    } else {
        questions.erase(answer->own_id);
        questions.insert(answer->id_at_daemon);
    }
}

Failure hearsay_client::receive(Frame& frame, const Deadline& deadline) {
    while (true) {
        Failure failure{HEARSAY_CLOSED, "not connected"};
        const bool was_ours = connection.is_ours();
        if (was_ours) failure = connection.read(frame, deadline_in(0));
        if (failure.code == HEARSAY_TIMEOUT) failure.text = "nothing arrived in time";
        if (failure.code == HEARSAY_OK && has_answer_limit) deadlines.note(frame.line);
        if (failure.code == HEARSAY_OK && work && !note_work_event(frame.line)) continue;
        if (failure.code == HEARSAY_OK && watched) keep_events(watched->take_event(frame.line));
        if (failure.code != HEARSAY_CLOSED || !is_connected || (was_ours && !reconnects))
            return failure;
        failure = come_back(deadline, false);
        const bool is_awaited = reconnects && is_away(failure.code);
        if (failure.code != HEARSAY_OK && !is_awaited) return failure;
        if (take_kept(frame)) return {};
        if (is_awaited) return {HEARSAY_TIMEOUT, std::move(failure.text)};
    }
}
