#include "daemon/messaging/requests/one_reply.h"

#include <algorithm>

#include "daemon/messaging/requests/answers.h"

namespace hearsay::host {
namespace {

// Before it looks again for a responder, or for room to publish.
constexpr Duration kAttemptPause = std::chrono::milliseconds(10);
// The pause grows with the wait, up to this for a question that waits for a responder.
constexpr Duration kWaitPauseMax = std::chrono::milliseconds(200);
// As for any message: clients wait only so long for a reply.
constexpr Duration kUnsentMax = std::chrono::seconds(10);

WorkEnd::Outcome outcome_of_refusal(std::string_view code) {
    if (code == "no_responders") return WorkEnd::Outcome::absent;
    return code == "busy" ? WorkEnd::Outcome::overload : WorkEnd::Outcome::declined;
}

template <typename Key>
void count_down(std::map<Key, std::size_t>& counts, const std::type_identity_t<Key>& key) {
    if (--counts.at(key) == 0) counts.erase(key);
}

}  // namespace

void OneReplyQuestions::ask(Request&& request, std::unique_ptr<OneReplyCall> call) {
    const MemoryAccount memory = request.asker->memory();
    const bool is_prompt = request.size <= kShortMax || count_of(*request.asker) == 0;
    if (!memory.has_room(request.size, is_prompt ? MemoryNeed::prompt : MemoryNeed::backlog))
        return call->handle_refusal({"busy", kNoMemoryForUser});
    std::size_t& bytes = bytes_of_user_[request.asker->user()];
    if (bytes + request.size > kRestrictedBytesMax && !request.asker->may(ApiRight::crowd, ""))
        return call->handle_refusal(
            {"busy", "a user with an allow list has at most 16 MiB of open questions"});
    bytes += request.size;
    MemoryCharge charge(memory,
                        request.size + AskedQuestions::kQuestionBytes + AskedQuestions::kHostBytes);
    ++counts_[request.asker];
    const Instant now = now_().monotonic;
    const Instant until = now + request.timeout;
    const Number number = ++last_number_;
    const Key key{request.asker, request.tag, number};
    Question& question = questions_[key];
    question.key = key;
    question.number = number;
    question.request = std::move(request);
    question.call = std::move(call);
    question.asked = now;
    question.until = until;
    question.charge = std::move(charge);
    try_next(question);
}

std::size_t OneReplyQuestions::count_of(const Program& asker) const {
    const auto found = counts_.find(&asker);
    return found == counts_.end() ? 0 : found->second;
}

// Equally loaded hosts take turns. The count is scrambled (Fibonacci hashing), or questions of
// several topics in a fixed order would each meet the same host every time.
const Responders::Candidate& OneReplyQuestions::least_loaded(
    std::span<const Responders::Candidate> candidates, const std::string& topic, Instant now) {
    choices_.clear();
    for (const auto& [host, pattern, is_self] : candidates) {
        const auto open = open_at_.find(host->id);
        choices_.push_back({host->id, open == open_at_.end() ? 0 : open->second, pattern, is_self});
    }
    const std::size_t first = (((++turn_ * 0x9e3779b97f4a7c15) >> 32) * choices_.size()) >> 32;
    return candidates[balancer_.pick(choices_, first, topic, now)];
}

void OneReplyQuestions::try_again_at(Question& question, std::optional<Instant> at) {
    if (question.try_at) tries_.erase({*question.try_at, question.number});
    question.try_at = at;
    // Most are later than all others.
    if (at) tries_.emplace_hint(tries_.end(), std::pair(*at, question.number), &question);
}

void OneReplyQuestions::try_next(Question& question) {
    const Request& request = question.request;
    const Instant now = now_().monotonic;
    const auto nobody = [&] {
        return ApiError{"no_responders", "no program answers " + request.topic + " now"};
    };
    try_again_at(question, std::nullopt);
    if (now >= question.until && !question.open.empty()) return time_out(question);
    const bool waits =
        request.waits_for_responder && question.open.empty() && question.busy_hosts == 0;
    if (waits && has_stopped_waiting_) return give_up(question, error_of(refusals::kLeaving));
    if (waits && question.attempts >= kAttemptsMax) return wait_for_responder(question, nobody());
    if (question.attempts >= kAttemptsMax || question.busy_hosts >= kBusyHostsMax ||
        (question.id && now >= question.until))
        return give_up(question, nobody());
    question.tried.is_nested = is_nested && is_nested(request);
    for (const Attempt& attempt : question.open) question.tried.hosts.insert(attempt.host.id);
    const Responders::Candidates& found =
        responders_.find(request.topic, request.words, request.is_sealed, question.tried);
    if (found.error) return give_up(question, *found.error);
    const auto pause_until = [&](Instant last, const ApiError& error) {
        if (now + kAttemptPause >= std::min(last, question.until)) return give_up(question, error);
        const Duration pause = std::max(kAttemptPause, (now - question.asked) / 8);
        try_again_at(question, std::min({now + pause, last, question.until - Duration(1)}));
    };
    if (found.hosts.empty()) {
        ApiError error = nobody();
        for (const std::string& warning : found.warnings) error.message += "; " + warning;
        if (found.stage != gossip::SyncStage::current)
            error.message += "; this host has not caught up with the network";
        if (waits) return wait_for_responder(question, error);
        // A host that is busy has answered the doubt whether anybody serves the topic.
        if (question.busy_hosts == 0 && is_catching_up(found.stage))
            return pause_until(question.until, error);
        if (!question.doubt_until)
            question.doubt_until = question.busy_hosts > 0 ? now : now + found.doubt;
        return pause_until(*question.doubt_until, error);
    }
    if (waits && now >= question.until) return give_up(question, nobody());
    const auto [host, pattern, is_self] = least_loaded(found.hosts, request.topic, now);
    Attempt attempt{0, *host, std::string(pattern), now};
    const bool is_open_there = std::ranges::any_of(
        question.open, [&](const Attempt& one) { return one.host.id == attempt.host.id; });
    const auto refusal =
        question.call->send(attempt.host, question.until - now, is_open_there, attempt.ticket);
    if (refusal == refusals::kBusy && request.may_wait)
        return pause_until(question.asked + kUnsentMax, error_of(*refusal));
    if (refusal) return give_up(question, error_of(*refusal));
    question.warnings = found.warnings;
    ++question.attempts;
    ++open_at_[attempt.host.id];
    // Tickets begin anew in another network, and those of the former one are never accepted.
    while (!unsent_.empty() && unsent_.back().ticket >= attempt.ticket) unsent_.pop_back();
    unsent_.push_back({attempt.ticket, &question});
    question.open.push_back(std::move(attempt));
    try_again_at(question, question.until);  // the flood may hold it back for longer
}

// The hosts that have had no responder are tried again after the pause.
void OneReplyQuestions::wait_for_responder(Question& question, const ApiError& error) {
    const Instant now = now_().monotonic;
    if (now >= question.until) return give_up(question, error);
    question.request.asker->note_no_responder(question.request.topic, question.request.words, now);
    question.tried = {};
    question.attempts = 0;
    const Duration pause = std::clamp((now - question.asked) / 8, kAttemptPause, kWaitPauseMax);
    try_again_at(question, std::min(now + pause, question.until));
}

std::deque<OneReplyQuestions::Unsent>::iterator OneReplyQuestions::find_unsent(
    gossip::PublishTicket ticket) {
    if (unsent_.empty() || unsent_.front().ticket == ticket) return unsent_.begin();
    const auto found = std::ranges::lower_bound(unsent_, ticket, {}, &Unsent::ticket);
    return found != unsent_.end() && found->ticket == ticket ? found : unsent_.end();
}

void OneReplyQuestions::handle_accepted(const gossip::Event& accepted) {
    const auto found = find_unsent(accepted.ticket);
    if (found == unsent_.end()) return;
    const Unsent unsent = *found;
    unsent_.erase(found);
    if (unsent.to_tell) asked_.tell_cancelled(accepted.id, *unsent.to_tell);
    if (unsent.question != nullptr) handle_sent(*unsent.question, accepted);
}

void OneReplyQuestions::handle_sent(Question& question, const gossip::Event& accepted) {
    const Request& request = question.request;
    const Instant now = now_().monotonic;
    const auto sent = std::ranges::find_if(question.open, [&](const Attempt& one) {
        return !one.id && one.ticket == accepted.ticket;
    });
    sent->id = accepted.id;
    by_id_.emplace(accepted.id, &question);
    if (!question.id) {
        question.id = accepted.id;
        question.call->handle_sent(accepted.id, sent->host, question.warnings);
    }
    // Silence for half of the time that is left brings in a second responder. The first answer
    // counts.
    if (request.may_retry && question.open.size() == 1)
        try_again_at(question, now + (question.until - now) / 2);
    if (asked_.recent_ends().has_ended_since(sent->host.id, sent->selected_at))
        return handle_outcome(question, sent, {"gone"});
    sent->is_flooded = !accepted.is_direct;
    if (sent->is_flooded)
        asked_.begin(accepted.id, request.topic, reminding_, {sent->host}, now,
                     {.selected_at = sent->selected_at, .until = question.until, .is_named = true});
}

// An answer that comes late, twice or from another host is nobody's.
bool OneReplyQuestions::handle_answer(const gossip::Delivery& answer) {
    const auto found = by_id_.find(answer.letter->question);
    if (found == by_id_.end()) return false;
    Question& question = *found->second;
    const auto attempt = std::ranges::find(question.open, found->first, &Attempt::id);
    if (attempt == question.open.end() || attempt->host.id != answer.publisher) return true;
    const Request& request = question.request;
    handle_outcome(
        question, attempt,
        asked_.as_allowed(Outcome::of(answer), *request.asker, answer.publisher, request.topic));
    return true;
}

void OneReplyQuestions::handle_gone(const crypto::NodeId& host) {
    if (!open_at_.contains(host)) return;
    std::vector<gossip::MessageId> affected;
    for (const auto& [at, question] : tries_)
        for (const Attempt& attempt : question->open)
            if (attempt.id && attempt.host.id == host) affected.push_back(*attempt.id);
    for (const gossip::MessageId& id : affected) {
        const auto found = by_id_.find(id);
        if (found == by_id_.end()) continue;  // its question has ended with the other attempt
        Question& question = *found->second;
        handle_outcome(question, std::ranges::find(question.open, id, &Attempt::id), {"gone"});
    }
}

void OneReplyQuestions::note_outcome(const std::string& topic, const Attempt& attempt,
                                     const Outcome& outcome, Instant now) {
    const crypto::NodeId& host = attempt.host.id;
    const std::string_view status = outcome.status;
    const bool has_answered = status == "ok" || status == "error";
    responders_.note(host, topic, has_answered);
    if (has_answered) balancer_.note_reply(host, topic);
    if (status == "silent") balancer_.note_silence(host, topic, now);
    if (status == "ok") balancer_.note_time(host, attempt.pattern, now - attempt.selected_at);
    if (outcome.counted_as() <= WorkEnd::Outcome::declined)
        balancer_.note_success(host, attempt.pattern);
    else if (status == "error" || status == "nobody")
        balancer_.note_failure(host, attempt.pattern, now);
}

void OneReplyQuestions::count(const Question& question, WorkEnd::Outcome outcome, Instant now) {
    const Request& request = question.request;
    if (outcome == WorkEnd::Outcome::absent)
        request.asker->note_no_responder(request.topic, request.words, now);
    const std::string& pattern =
        question.open.empty() ? question.pattern : question.open.front().pattern;
    request.asker->note_call(
        {WorkEnd::Kind::call, pattern, outcome, now, now - question.asked, request.topic});
}

// The attempt is open no more.
void OneReplyQuestions::close(const Question& question, const Attempt& attempt) {
    count_down(open_at_, attempt.host.id);
    if (attempt.id && attempt.id != question.id) by_id_.erase(*attempt.id);
    if (attempt.is_flooded) asked_.cancel(*attempt.id, false, now_().monotonic);
}

// Called while the node delivers, so the next attempt is left to serve().
void OneReplyQuestions::handle_outcome(Question& question, Attempts attempt,
                                       const Outcome& outcome) {
    const Instant now = now_().monotonic;
    Attempt from = std::move(*attempt);
    question.open.erase(attempt);
    close(question, from);
    const std::string_view status = outcome.status;
    const std::string_view text = text_of(outcome.payload);
    note_outcome(question.request.topic, from, outcome, now);
    question.pattern = std::move(from.pattern);
    const bool is_unstarted = status == "nobody";
    const bool is_lost = status == "gone" || (status == "error" && text == OutgoingAnswer::kEnded);
    if (!is_unstarted && !(is_lost && question.request.may_retry)) {
        conclude(question, from.host, {status, outcome.payload, outcome.headers});
        return end(question, true);
    }
    question.tried.hosts.insert(from.host.id);
    // A program that has ended may have been replaced.
    if (status == "error")
        question.tried.exhausted.erase(from.host.id);
    else
        question.tried.exhausted.insert(from.host.id);
    if (is_unstarted && text == OutgoingAnswer::kBusy) {
        ++question.busy_hosts;
        if (question.until - now < now - question.asked)  // as good as no answer
            balancer_.note_silence(from.host.id, question.request.topic, now);
    }
    // "nobody" with a reason is a responder that could not take it. Neither may hide that an
    // earlier one has perhaps started.
    if (!question.failure || is_lost || question.failure->status == "nobody")
        question.failure = {from.host,
                            is_unstarted && !text.empty() ? "error" : std::string(status),
                            std::string(text), is_unstarted};
    try_again_at(question, now);
}

// An attempt that was never sent has no id, and the asker needs one for the outcome.
void OneReplyQuestions::time_out(Question& question) {
    const auto sent =
        std::ranges::find_if(question.open, [](const Attempt& one) { return one.id.has_value(); });
    if (sent != question.open.end()) return handle_outcome(question, sent, {"silent"});
    const MeantHost& host = question.open.front().host;
    if (!question.id) question.call->handle_sent(id_of(question), host, question.warnings);
    conclude(question, host, {"silent"});
    end(question, true);
}

// An attempt that is still open will end the question.
void OneReplyQuestions::give_up(Question& question, const ApiError& error) {
    if (!question.open.empty()) return try_again_at(question, question.until);
    const std::optional<Failure>& failure = question.failure;
    // Who has waited in vain gets the error, if the protocol still allows one after an attempt.
    const bool has_only_waited = question.request.waits_for_responder &&
                                 question.request.needs_end && failure && failure->is_retryable &&
                                 question.busy_hosts == 0;
    if (failure && !has_only_waited) {
        conclude(question, failure->host,
                 {failure->status, bytes_of(failure->text), {}, failure->is_retryable});
    } else {
        if (error.code != refusals::kLeaving.code)  // such a call is repeated with the next daemon
            count(question, outcome_of_refusal(error.code), now_().monotonic);
        question.call->handle_refusal(error);
    }
    end(question, false);
}

void OneReplyQuestions::conclude(Question& question, const MeantHost& host,
                                 const Outcome& outcome) {
    const Instant now = now_().monotonic;
    count(question, outcome.counted_as(), now);
    question.call->handle_outcome({id_of(question), host, outcome.status, now - question.asked,
                                   outcome.payload, outcome.headers, outcome.is_retryable});
}

// An attempt that is still open has lost to a faster one, or its asker has stopped waiting.
void OneReplyQuestions::end(Question& question, bool tells_hosts) {
    for (const Attempt& attempt : question.open) {
        const Instant now = now_().monotonic;
        close(question, attempt);
        balancer_.note_silence(attempt.host.id, question.request.topic, now);
        if (attempt.id) {
            if (tells_hosts && AskedQuestions::is_worth_cancelling(question.until, now))
                asked_.tell_cancelled(*attempt.id, attempt.host.id);
        } else if (const auto unsent = find_unsent(attempt.ticket);
                   unsent != unsent_.end() && unsent->question == &question) {
            unsent->question = nullptr;
            if (tells_hosts) unsent->to_tell = attempt.host.id;
        }
    }
    try_again_at(question, std::nullopt);
    if (question.id) by_id_.erase(*question.id);
    count_down(counts_, question.request.asker);
    bytes_of_user_.at(question.request.asker->user()) -= question.request.size;
    questions_.erase(Key(question.key));
}

void OneReplyQuestions::cancel(const gossip::MessageId& id, const Program& asker) {
    const auto found = by_id_.find(id);
    if (found == by_id_.end()) return;
    Question& question = *found->second;
    if (question.request.asker == &asker && question.id == id) cancel(question);
}

void OneReplyQuestions::cancel_by_tag(std::uint64_t tag, const Program& asker) {
    const auto found = questions_.lower_bound({&asker, tag, 0});
    if (found == questions_.end()) return;
    Question& question = found->second;
    if (question.request.asker == &asker && question.request.tag == tag) cancel(question);
}

// A library may notice the deadline just before this host does.
void OneReplyQuestions::cancel(Question& question) {
    if (const Instant now = now_().monotonic;
        !AskedQuestions::is_worth_cancelling(question.until, now))
        count(question,
              question.open.empty() ? WorkEnd::Outcome::absent : WorkEnd::Outcome::timeout, now);
    if (question.request.needs_end)
        question.call->handle_refusal({"cancelled", "it was cancelled"});
    end(question, true);
}

void OneReplyQuestions::cancel_all(const Program& asker, bool is_gone) {
    for (auto next = questions_.lower_bound({&asker, std::nullopt, 0});
         next != questions_.end() && next->second.request.asker == &asker;) {
        Question& question = (next++)->second;
        const Request& request = question.request;
        if (!is_gone && !request.ends_with_connection) continue;
        if (!is_gone && (!question.id || request.needs_end))
            question.call->handle_refusal({"cancelled", "the connection has ended"});
        end(question, request.ends_with_connection);
    }
}

// Each try ends the question or puts the next one later than now.
void OneReplyQuestions::serve() {
    const Instant now = now_().monotonic;
    while (!tries_.empty() && tries_.begin()->first.first <= now) try_next(*tries_.begin()->second);
}

std::optional<Instant> OneReplyQuestions::next_deadline() const {
    return tries_.empty() ? std::nullopt : std::optional(tries_.begin()->first.first);
}

}  // namespace hearsay::host
