#include "daemon/messaging/requests/asked.h"

#include <algorithm>

#include "api/names.h"
#include "base/byte_io.h"
#include "daemon/messaging/hosts/selection.h"
#include "daemon/messaging/requests/answers.h"

namespace hearsay::host {
namespace {

// A responder gives up at the deadline by itself, so it needs no cancellation shortly before.
constexpr Duration kCancelLead = std::chrono::milliseconds(20);

std::string_view status_of(gossip::Letter::Outcome outcome) {
    switch (outcome) {
        case gossip::Letter::Outcome::answered:
            return "ok";
        case gossip::Letter::Outcome::failed:
            return "error";
        case gossip::Letter::Outcome::nobody:
            return "nobody";
    }
    return "error";
}

}  // namespace

AskedQuestions::Outcome AskedQuestions::Outcome::of(const gossip::Delivery& answer) {
    const gossip::Letter& letter = *answer.letter;
    const bool is_retryable =
        letter.outcome == gossip::Letter::Outcome::nobody ||
        (letter.outcome == gossip::Letter::Outcome::failed && letter.is_unstarted);
    return {status_of(letter.outcome), answer.payload, answer.headers(), is_retryable};
}

WorkEnd::Outcome AskedQuestions::Outcome::counted_as() const {
    using enum WorkEnd::Outcome;
    if (status == "ok") return done;
    if (status == "silent") return timeout;
    if (status == "gone" || text_of(payload) == OutgoingAnswer::kEnded) return crash;
    if (status == "nobody" || is_retryable)
        return text_of(payload) == OutgoingAnswer::kBusy ? overload : absent;
    return is_callers_mistake(headers) ? declined : error;
}

AskedQuestions::Outcome AskedQuestions::as_allowed(const Outcome& outcome, const Asker& asker,
                                                   const crypto::NodeId& host,
                                                   std::string_view topic) {
    constexpr std::string_view kForbidden =
        "the answer came, and you may no longer ask on its topic";
    constexpr std::string_view kExcluded =
        "the reply was dropped, because an ACL no longer lets its host answer on this topic";
    if (outcome.status != "ok" && outcome.status != "error") return outcome;
    if (!asker.may_ask(topic)) return {"error", bytes_of(kForbidden)};
    return access_.may_answer(host, topic) ? outcome : Outcome{"error", bytes_of(kExcluded)};
}

HostAnswer AskedQuestions::without_room(const HostAnswer& answer) {
    constexpr std::string_view kNoRoom = "the answer came, and you have not read those before it";
    return {answer.question, answer.host, "error", answer.took, bytes_of(kNoRoom)};
}

bool AskedQuestions::is_worth_cancelling(Instant until, Instant now) {
    return now + kCancelLead < until;
}

std::size_t AskedQuestions::count_of(const Asker& asker) const {
    const auto found = counts_.find(&asker);
    return found == counts_.end() ? 0 : found->second;
}

void AskedQuestions::begin(const gossip::MessageId& id, std::string_view topic, Asker& asker,
                           std::vector<MeantHost> hosts, Instant now, Terms terms) {
    Question question{&asker, now, terms, now + kRemindAfter};
    question.charge = MemoryCharge(asker.memory(), kQuestionBytes + kHostBytes * hosts.size());
    if (asker.may_ask(topic)) question.guarded_topic = topic;
    for (MeantHost& host : hosts) {
        if (host.state == gossip::MemberState::left && !api::is_service_topic(topic))
            question.summary.left.push_back(std::move(host.label));
        else if (host.is_away())
            question.away.push_back(std::move(host));
        else
            question.awaited.emplace(host.id, std::move(host));
    }
    ++counts_[&asker];
    deadlines_.emplace(question.terms.until, id);
    if (question.terms.needs_reminders) reminders_.emplace(question.remind_at, id);
    std::vector<crypto::NodeId> gone;
    for (const auto& [host, facts] : question.awaited)
        if (recent_ends_.has_ended_since(host, question.terms.selected_at)) gone.push_back(host);
    const auto added = questions_.emplace(id, std::move(question)).first;
    if (added->second.awaited.empty()) finish(added, now);
    for (const crypto::NodeId& host : gone) settle(questions_.find(id), host, {"gone"}, now);
}

AskedQuestions::Question AskedQuestions::extract(Questions::iterator question) {
    auto node = questions_.extract(question);
    Question& asked = node.mapped();
    deadlines_.erase({asked.terms.until, node.key()});
    reminders_.erase({asked.remind_at, node.key()});
    if (--counts_.at(asked.asker) == 0) counts_.erase(asked.asker);
    return std::move(asked);
}

void AskedQuestions::tell(Asker& asker, const HostAnswer& answer, QuestionSummary& summary) {
    const std::string_view status = answer.status;
    const bool has_room = asker.hand_answer(answer);
    if (!has_room) asker.hand_answer(without_room(answer));
    if (has_room && status == "ok") ++summary.answered;
    if (!has_room || (status != "ok" && status != "nobody"))
        summary.missing.push_back(answer.host.label);
}

void AskedQuestions::conclude(Asker& asker, const HostAnswer& answer) {
    QuestionSummary summary;
    tell(asker, answer, summary);
    asker.end_question(answer.question, summary);
}

void AskedQuestions::finish(Questions::iterator question, Instant now) {
    const gossip::MessageId id = question->first;
    Question asked = extract(question);
    for (const MeantHost& host : asked.away)
        tell(*asked.asker, {id, host, "gone", now - asked.asked, {}}, asked.summary);
    asked.asker->end_question(id, asked.summary);
    const std::string& topic = asked.guarded_topic;
    if (topic.empty() || api::is_service_topic(topic) || api::is_daemon_topic(topic)) return;
    if (asked.best == WorkEnd::Outcome::absent) asked.asker->note_no_responder(topic, {}, now);
    asked.asker->note_call({WorkEnd::Kind::call, "", asked.best, now, now - asked.asked, topic});
}

// An answer that comes late, twice or unasked is nobody's.
void AskedQuestions::settle(Questions::iterator question, const crypto::NodeId& host,
                            const Outcome& outcome, Instant now) {
    if (question == questions_.end()) return;
    auto& [id, asked] = *question;
    const auto meant = asked.awaited.extract(host);
    if (meant.empty()) return;
    const Outcome told = asked.guarded_topic.empty()
                             ? outcome
                             : as_allowed(outcome, *asked.asker, host, asked.guarded_topic);
    asked.best = std::min(asked.best, told.counted_as());
    tell(*asked.asker,
         {id, meant.mapped(), told.status, now - asked.asked, told.payload, told.headers,
          told.is_retryable},
         asked.summary);
    if (asked.awaited.empty()) finish(question, now);
}

void AskedQuestions::handle_answer(const gossip::Delivery& answer, Instant now) {
    settle(questions_.find(answer.letter->question), answer.publisher, Outcome::of(answer), now);
}

void AskedQuestions::handle_gone(const crypto::NodeId& host, Instant now) {
    std::vector<gossip::MessageId> affected;
    for (const auto& [id, question] : questions_)
        if (question.awaited.contains(host)) affected.push_back(id);
    for (const gossip::MessageId& id : affected) settle(questions_.find(id), host, {"gone"}, now);
}

bool AskedQuestions::is_asked_by(const gossip::MessageId& id, const Asker& asker) const {
    const auto found = questions_.find(id);
    return found != questions_.end() && found->second.asker == &asker;
}

void AskedQuestions::cancel(const gossip::MessageId& id, bool tells_hosts, Instant now) {
    const auto found = questions_.find(id);
    if (found == questions_.end()) return;
    if (tells_hosts && is_worth_cancelling(found->second.terms.until, now))
        add_notice(id, found->second, true);
    extract(found);
}

void AskedQuestions::cancel_all(const Asker& asker, bool is_gone, Instant now) {
    if (count_of(asker) == 0) return;
    std::vector<std::pair<gossip::MessageId, bool>> ended;
    for (const auto& [id, question] : questions_)
        if (question.asker == &asker && (is_gone || question.terms.ends_with_connection))
            ended.emplace_back(id, question.terms.ends_with_connection);
    for (const auto& [id, tells_hosts] : ended) cancel(id, tells_hosts, now);
}

void AskedQuestions::add_notice(const gossip::MessageId& id, const Question& question,
                                bool is_cancel) {
    Notice notice;
    notice.letter.kind = gossip::Letter::Kind::reminder;
    notice.letter.question = id;
    notice.letter.is_cancel = is_cancel;
    const bool is_for_all = is_cancel && question.awaited.size() > gossip::Letter::kSilentMax;
    for (const auto& [host, facts] : question.awaited) {
        if (is_for_all || notice.letter.silent.size() == gossip::Letter::kSilentMax) break;
        notice.letter.silent.push_back(gossip::first_bytes_of(host));
        if (question.terms.is_named) notice.recipients.push_back(host);
    }
    add_notice(std::move(notice));
}

// Cancellations for the same hosts share a letter, as a connection may end with thousands open.
void AskedQuestions::add_notice(Notice notice) {
    const auto same = std::ranges::find_if(notices_, [&](const Notice& other) {
        return notice.letter.is_cancel && other.letter.is_cancel &&
               other.letter.silent == notice.letter.silent && other.payload.size() < kNoticeSizeMax;
    });
    if (same == notices_.end()) return notices_.push_back(std::move(notice));
    ByteWriter writer(same->payload);
    writer.bytes(notice.letter.question.uid.view());
    writer.u32(notice.letter.question.index);
}

void AskedQuestions::tell_cancelled(const gossip::MessageId& id, const crypto::NodeId& host) {
    Question question;
    question.terms.is_named = true;
    question.awaited[host] = {};
    add_notice(id, question, true);
}

void AskedQuestions::handle_timeout(Instant now) {
    while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
        const auto question = questions_.find(deadlines_.begin()->second);
        const crypto::NodeId host = question->second.awaited.begin()->first;
        settle(question, host, {"silent"}, now);
    }
    if (reminders_.empty() || std::max(reminders_.begin()->first, may_remind_at_) > now) return;
    may_remind_at_ = now + kRemindPause;
    const gossip::MessageId id = reminders_.extract(reminders_.begin()).value().second;
    Question& question = questions_.at(id);
    add_notice(id, question, false);
    question.remind_at = now + (now - question.asked);
    reminders_.emplace(question.remind_at, id);
}

std::optional<Instant> AskedQuestions::next_deadline() const {
    if (deadlines_.empty()) return std::nullopt;
    const Instant next = deadlines_.begin()->first;
    return reminders_.empty() ? next
                              : std::min(next, std::max(reminders_.begin()->first, may_remind_at_));
}

}  // namespace hearsay::host
