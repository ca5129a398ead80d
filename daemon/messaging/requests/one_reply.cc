#include "daemon/messaging/requests/one_reply.h"

#include <algorithm>

#include "daemon/messaging/requests/answering.h"

namespace hearsay::host {
namespace {

// Before it looks again for a responder, or for room to publish.
constexpr Duration kAttemptPause = std::chrono::milliseconds(10);
// As for any message: clients wait only so long for a reply.
constexpr Duration kUnsentMax = std::chrono::seconds(10);

}  // namespace

void OneReplyQuestions::ask(Request request) {
    std::size_t bytes = request.size;
    for (const Open& open : questions_) bytes += open->request.size;
    const Instant now = now_().monotonic;
    const Instant until = now + request.timeout;
    const Open question = std::make_shared<Question>(Question{std::move(request), now, until});
    questions_.push_back(question);
    if (bytes > kBytesMax)
        return give_up(question, {"busy", "64 MiB of questions wait for an answer already"});
    try_next(question);
}

// Equally loaded hosts take turns. The count is scrambled (Fibonacci hashing), or questions of
// several topics in a fixed order would each meet the same host every time.
const MeantHost& OneReplyQuestions::least_loaded(const std::vector<MeantHost>& hosts,
                                                 const std::string& topic) {
    std::map<crypto::NodeId, std::size_t> open;
    for (const Open& question : questions_)
        for (const Attempt& attempt : question->open) ++open[attempt.host];
    const Instant now = now_().monotonic;
    const std::size_t first = (((turn_ * 0x9e3779b97f4a7c15) >> 32) * hosts.size()) >> 32;
    const MeantHost* best = &hosts[first];
    ResponderLoad least = unanswered_.load_of(best->id, open[best->id], topic, now);
    for (std::size_t i = 1; i < hosts.size() && least != ResponderLoad{}; ++i) {
        const MeantHost& host = hosts[(first + i) % hosts.size()];
        const ResponderLoad load = unanswered_.load_of(host.id, open[host.id], topic, now);
        if (load >= least) continue;
        least = load;
        best = &host;
    }
    return *best;
}

void OneReplyQuestions::try_next(const Open& question) {
    const Request& request = question->request;
    const Instant now = now_().monotonic;
    const ApiError nobody{"no_responders", "no program answers " + request.topic + " now"};
    question->try_at.reset();
    if (question->attempts >= kAttemptsMax || (question->id && now >= question->until))
        return give_up(question, nobody);
    auto found = responders_.find(request.topic, request.words, request.is_sealed, question->tried);
    if (found.error) return give_up(question, *found.error);
    const auto pause_until = [&](Instant last, const ApiError& error) {
        if (now + kAttemptPause >= std::min(last, question->until)) return give_up(question, error);
        question->try_at = now + kAttemptPause;
    };
    if (found.hosts.empty()) {
        if (!question->doubt_until) question->doubt_until = now + found.doubt;
        ApiError error = nobody;
        for (const std::string& warning : found.warnings) error.message += "; " + warning;
        return pause_until(*question->doubt_until, error);
    }
    ++turn_;
    const MeantHost& host = least_loaded(found.hosts, request.topic);
    const bool is_open_there = std::ranges::count(question->open, host.id, &Attempt::host) > 0;
    const auto refusal =
        request.send(host, question->until - now, is_open_there,
                     [this, weak = std::weak_ptr(question), host](const gossip::MessageId& id) {
                         if (const Open open = weak.lock()) handle_sent(open, host, id);
                     });
    if (refusal == refusals::kBusy && request.may_wait)
        return pause_until(question->asked + kUnsentMax, error_of(*refusal));
    if (refusal) return give_up(question, error_of(*refusal));
    question->warnings = std::move(found.warnings);
    ++question->attempts;
    question->tried.hosts.insert(host.id);
    question->open.push_back({host.id, std::nullopt});
}

void OneReplyQuestions::handle_sent(const Open& question, const MeantHost& host,
                                    const gossip::MessageId& id) {
    const Request& request = question->request;
    const Instant now = now_().monotonic;
    std::ranges::find_if(question->open, [&](const Attempt& attempt) {
        return attempt.host == host.id && !attempt.id;
    })->id = id;
    if (!question->id) {
        question->id = id;
        request.on_sent(id, host, question->warnings);
    }
    // Silence for half of the time that is left brings in a second responder. The first answer
    // counts.
    if (request.may_retry && question->open.size() == 1)
        question->try_at = now + (question->until - now) / 2;
    asked_.begin(id, request.topic, *request.asker, {host}, now, question->until,
                 {*question->id, question->asked,
                  [this, question, host, id](std::string_view status, ByteView payload) {
                      return is_final(question, host, id, status, payload);
                  }});
}

// Called while the node delivers, so the next attempt is left to serve().
bool OneReplyQuestions::is_final(const Open& question, const MeantHost& host,
                                 const gossip::MessageId& id, std::string_view status,
                                 ByteView payload) {
    std::erase_if(question->open, [&](const Attempt& attempt) { return attempt.id == id; });
    const std::string_view text = text_of(payload);
    const bool is_unstarted = status == "nobody";
    const bool is_lost = status == "gone" || (status == "error" && text == Answering::kEnded);
    const std::string& topic = question->request.topic;
    const bool has_answered = status == "ok" || status == "error";
    responders_.note(host.id, topic, has_answered);
    if (has_answered) unanswered_.note_answer(host.id, topic);
    if (status == "silent") unanswered_.add(host.id, topic, now_().monotonic);
    if (!has_answered) question->tried.exhausted.insert(host.id);
    // A program that has ended may have been replaced.
    if (has_answered && is_lost) question->tried.exhausted.erase(host.id);
    if (!is_unstarted && !(is_lost && question->request.may_retry)) {
        end(question);
        return true;
    }
    // "nobody" with a reason is a responder that could not take it. Neither may hide that an
    // earlier one has perhaps started.
    if (!question->failure || is_lost || question->failure->status == "nobody")
        question->failure = {host, is_unstarted && !text.empty() ? "error" : std::string(status),
                             std::string(text)};
    question->try_at = now_().monotonic;
    return false;
}

// An attempt that is still open will end the question.
void OneReplyQuestions::give_up(const Open& question, const ApiError& error) {
    if (!question->open.empty()) return;
    const std::optional<Failure>& failure = question->failure;
    if (!failure) return end(question, error);
    AskedQuestions::conclude(*question->id, *question->request.asker, failure->host,
                             failure->status, bytes_of(failure->text), question->asked,
                             now_().monotonic);
    end(question);
}

// Another attempt was faster, or the asker has stopped waiting.
void OneReplyQuestions::note_abandoned(const Question& question) {
    for (const Attempt& attempt : question.open)
        unanswered_.add(attempt.host, question.request.topic, now_().monotonic);
}

void OneReplyQuestions::end(const Open& question, const std::optional<ApiError>& error) {
    note_abandoned(*question);
    for (const Attempt& attempt : question->open)
        if (attempt.id) asked_.cancel(*attempt.id);
    question->try_at.reset();
    question->request.on_end(error);
    questions_.remove(question);
}

std::size_t OneReplyQuestions::unsent_of(const Program& asker) const {
    return static_cast<std::size_t>(std::ranges::count_if(questions_, [&](const Open& question) {
        return question->request.asker == &asker &&
               (question->open.empty() || !question->open.front().id);
    }));
}

void OneReplyQuestions::remove(const Program& asker) {
    questions_.remove_if([&](const Open& question) {
        if (question->request.asker == &asker) note_abandoned(*question);
        return question->request.asker == &asker;
    });
}

void OneReplyQuestions::serve() {
    const Instant now = now_().monotonic;
    std::vector<Open> due;
    for (const Open& question : questions_)
        if (question->try_at && *question->try_at <= now) due.push_back(question);
    for (const Open& question : due) try_next(question);
}

std::optional<Instant> OneReplyQuestions::next_deadline() const {
    std::optional<Instant> next;
    for (const Open& question : questions_)
        if (question->try_at && (!next || *question->try_at < *next)) next = question->try_at;
    return next;
}

}  // namespace hearsay::host
