#include "daemon/messaging/requests/one_reply.h"

#include <algorithm>

#include "daemon/messaging/requests/answers.h"

namespace hearsay::host {
namespace {

// Before it looks again for a responder, or for room to publish.
constexpr Duration kAttemptPause = std::chrono::milliseconds(10);
// As for any message: clients wait only so long for a reply.
constexpr Duration kUnsentMax = std::chrono::seconds(10);

template <typename Key>
void count_down(std::map<Key, std::size_t>& counts, const std::type_identity_t<Key>& key) {
    if (--counts.at(key) == 0) counts.erase(key);
}

}  // namespace

void OneReplyQuestions::ask(Request request) {
    const MemoryAccount memory = request.asker->memory();
    const bool is_prompt = request.size <= kShortMax || count_of(*request.asker) == 0;
    if (!memory.has_room(request.size, is_prompt ? MemoryNeed::prompt : MemoryNeed::backlog))
        return request.on_refused({"busy", kNoMemoryForUser});
    std::size_t& bytes = bytes_of_user_[request.asker->user()];
    if (bytes + request.size > kRestrictedBytesMax && !request.asker->may(ApiRight::crowd, ""))
        return request.on_refused(
            {"busy", "a user with an allow list has at most 16 MiB of open questions"});
    bytes += request.size;
    MemoryCharge charge(memory, request.size + AskedQuestions::kQuestionBytes);
    ++counts_[request.asker];
    const Instant now = now_().monotonic;
    const Instant until = now + request.timeout;
    const Number number = ++last_number_;
    try_next(questions_[number] = {number, std::move(request), now, until, std::move(charge)});
}

std::size_t OneReplyQuestions::count_of(const Program& asker) const {
    const auto found = counts_.find(&asker);
    return found == counts_.end() ? 0 : found->second;
}

// Equally loaded hosts take turns. The count is scrambled (Fibonacci hashing), or questions of
// several topics in a fixed order would each meet the same host every time.
const Responders::Candidate& OneReplyQuestions::least_loaded(
    std::span<const Responders::Candidate> candidates, const std::string& topic) {
    std::vector<Balancer<crypto::NodeId>::Choice> choices;
    choices.reserve(candidates.size());
    for (const auto& [host, pattern] : candidates) {
        const auto open = open_at_.find(host.id);
        choices.push_back({host.id, open == open_at_.end() ? 0 : open->second, pattern});
    }
    const std::size_t first = (((++turn_ * 0x9e3779b97f4a7c15) >> 32) * choices.size()) >> 32;
    return candidates[balancer_.pick(choices, first, topic, now_().monotonic)];
}

void OneReplyQuestions::try_again_at(Question& question, std::optional<Instant> at) {
    if (question.try_at) tries_.erase({*question.try_at, question.number});
    question.try_at = at;
    if (at) tries_.emplace(*at, question.number);
}

void OneReplyQuestions::try_next(Question& question) {
    const Request& request = question.request;
    const Instant now = now_().monotonic;
    const auto nobody = [&] {
        return ApiError{"no_responders", "no program answers " + request.topic + " now"};
    };
    try_again_at(question, std::nullopt);
    if (now >= question.until && !question.open.empty()) return time_out(question);
    if (question.attempts >= kAttemptsMax || question.busy_hosts >= kBusyHostsMax ||
        (question.id && now >= question.until))
        return give_up(question, nobody());
    auto found = responders_.find(request.topic, request.words, request.is_sealed, question.tried);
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
        // A host that is busy has answered the doubt whether anybody serves the topic.
        if (question.busy_hosts == 0 && is_catching_up(found.stage))
            return pause_until(question.until, error);
        if (!question.doubt_until)
            question.doubt_until = question.busy_hosts > 0 ? now : now + found.doubt;
        return pause_until(*question.doubt_until, error);
    }
    const Responders::Candidate& to = least_loaded(found.hosts, request.topic);
    const bool is_open_there = std::ranges::any_of(
        question.open, [&](const Attempt& one) { return one.to.host.id == to.host.id; });
    const Number attempt = ++last_number_;
    const auto refusal =
        request.send(to.host, question.until - now, is_open_there,
                     [this, number = question.number, attempt,
                      host = to.host.id](const gossip::Event& accepted) {
                         if (cancelled_unsent_.erase(attempt) > 0)
                             asked_.tell_cancelled(accepted.id, host);
                         if (const auto open = questions_.find(number); open != questions_.end())
                             handle_sent(open->second, attempt, accepted);
                     });
    if (refusal == refusals::kBusy && request.may_wait)
        return pause_until(question.asked + kUnsentMax, error_of(*refusal));
    if (refusal) return give_up(question, error_of(*refusal));
    question.warnings = std::move(found.warnings);
    ++question.attempts;
    ++open_at_[to.host.id];
    question.tried.hosts.insert(to.host.id);
    question.open.push_back({attempt, to, now});
    try_again_at(question, question.until);  // the flood may hold it back for longer
}

void OneReplyQuestions::handle_sent(Question& question, Number attempt,
                                    const gossip::Event& accepted) {
    const Request& request = question.request;
    const Instant now = now_().monotonic;
    Attempt& sent = *std::ranges::find(question.open, attempt, &Attempt::number);
    sent.id = accepted.id;
    if (!question.id) {
        question.id = accepted.id;
        by_id_.emplace(accepted.id, question.number);
        request.on_sent(accepted.id, sent.to.host, question.warnings);
    }
    // Silence for half of the time that is left brings in a second responder. The first answer
    // counts.
    if (request.may_retry && question.open.size() == 1)
        try_again_at(question, now + (question.until - now) / 2);
    asked_.begin(accepted.id, request.topic, *request.asker, {sent.to.host}, now,
                 {.selected_at = sent.selected_at,
                  .until = question.until,
                  .is_named = true,
                  .needs_reminders = !accepted.is_direct,
                  .on_outcome = [this, &question, attempt](const AskedQuestions::Outcome& outcome) {
                      handle_outcome(question, attempt, outcome);
                  }});
}

void OneReplyQuestions::note_outcome(const std::string& topic, const Responders::Candidate& from,
                                     std::string_view status) {
    const crypto::NodeId& host = from.host.id;
    const Instant now = now_().monotonic;
    const bool has_answered = status == "ok" || status == "error";
    count_down(open_at_, host);
    responders_.note(host, topic, has_answered);
    if (has_answered) balancer_.note_reply(host, topic);
    if (status == "silent") balancer_.note_silence(host, topic, now);
    if (status == "ok") balancer_.note_success(host, from.pattern);
    if (status == "error" || status == "nobody") balancer_.note_failure(host, from.pattern, now);
}

// Called while the node delivers, so the next attempt is left to serve().
void OneReplyQuestions::handle_outcome(Question& question, Number attempt,
                                       const AskedQuestions::Outcome& outcome) {
    const Instant now = now_().monotonic;
    const auto ended = std::ranges::find(question.open, attempt, &Attempt::number);
    const Responders::Candidate from = std::move(ended->to);
    question.open.erase(ended);
    const std::string_view status = outcome.status;
    const std::string_view text = text_of(outcome.payload);
    note_outcome(question.request.topic, from, status);
    const bool is_unstarted = status == "nobody";
    const bool is_lost = status == "gone" || (status == "error" && text == OutgoingAnswer::kEnded);
    if (!is_unstarted && !(is_lost && question.request.may_retry)) {
        AskedQuestions::conclude(*question.id, *question.request.asker, from.host,
                                 {status, outcome.payload, outcome.headers}, now - question.asked);
        return end(question, true);
    }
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
    const Request& request = question.request;
    const MeantHost& host = question.open.front().to.host;
    const gossip::MessageId id =
        question.id.value_or(gossip::MessageId{{}, static_cast<std::uint32_t>(question.number)});
    if (!question.id) request.on_sent(id, host, question.warnings);
    AskedQuestions::conclude(id, *request.asker, host, {"silent"},
                             now_().monotonic - question.asked);
    end(question, true);
}

// An attempt that is still open will end the question.
void OneReplyQuestions::give_up(Question& question, const ApiError& error) {
    if (!question.open.empty()) return try_again_at(question, question.until);
    if (const std::optional<Failure>& failure = question.failure)
        AskedQuestions::conclude(
            *question.id, *question.request.asker, failure->host,
            {failure->status, bytes_of(failure->text), {}, failure->is_retryable},
            now_().monotonic - question.asked);
    else
        question.request.on_refused(error);
    end(question, false);
}

// An attempt that is still open has lost to a faster one, or its asker has stopped waiting.
void OneReplyQuestions::end(Question& question, bool tells_hosts) {
    const Instant now = now_().monotonic;
    for (const Attempt& attempt : question.open) {
        count_down(open_at_, attempt.to.host.id);
        balancer_.note_silence(attempt.to.host.id, question.request.topic, now);
        if (attempt.id) asked_.cancel(*attempt.id, tells_hosts, now);
        if (!attempt.id && tells_hosts) cancelled_unsent_.insert(attempt.number);
    }
    try_again_at(question, std::nullopt);
    if (question.id) by_id_.erase(*question.id);
    count_down(counts_, question.request.asker);
    bytes_of_user_.at(question.request.asker->user()) -= question.request.size;
    questions_.erase(Number(question.number));
}

void OneReplyQuestions::cancel(const gossip::MessageId& id, const Program& asker) {
    const auto found = by_id_.find(id);
    if (found == by_id_.end()) return;
    Question& question = questions_.at(found->second);
    if (question.request.asker == &asker) end(question, true);
}

void OneReplyQuestions::cancel_all(const Program& asker, bool is_gone) {
    if (count_of(asker) == 0) return;
    for (auto next = questions_.begin(); next != questions_.end();) {
        Question& question = (next++)->second;
        const Request& request = question.request;
        if (request.asker != &asker || !(is_gone || request.ends_with_connection)) continue;
        if (!is_gone && !question.id) request.on_refused({"cancelled", "the connection has ended"});
        end(question, request.ends_with_connection);
    }
}

// Each try ends the question or puts the next one later than now.
void OneReplyQuestions::serve() {
    const Instant now = now_().monotonic;
    while (!tries_.empty() && tries_.begin()->first <= now)
        try_next(questions_.at(tries_.begin()->second));
}

std::optional<Instant> OneReplyQuestions::next_deadline() const {
    return tries_.empty() ? std::nullopt : std::optional(tries_.begin()->first);
}

}  // namespace hearsay::host
