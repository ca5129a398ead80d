#include "daemon/messaging/requests/asked.h"

#include <algorithm>

#include "api/names.h"

namespace hearsay::host {
namespace {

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

std::size_t AskedQuestions::count_of(const Program& asker) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        questions_, [&](const auto& entry) { return entry.second.asker == &asker; }));
}

void AskedQuestions::begin(const gossip::MessageId& id, std::string_view topic, Program& asker,
                           std::vector<MeantHost> hosts, Instant now, Instant until,
                           Attempt attempt) {
    Question question;
    question.asker = &asker;
    question.asked = now;
    question.until = until;
    question.attempt = std::move(attempt);
    for (MeantHost& host : hosts) {
        if (host.state == gossip::MemberState::left && !api::is_service_topic(topic))
            question.summary.left.push_back(std::move(host.label));
        else if (host.is_away())
            question.away.push_back(std::move(host));
        else if (host.reads_letters)
            question.awaited.emplace(host.id, std::move(host));
    }
    question.remind_at = now + kRemindAfter;
    finish(questions_.insert_or_assign(id, std::move(question)).first, now);
}

void AskedQuestions::tell(const gossip::MessageId& id, Question& question, const MeantHost& host,
                          std::string_view status, ByteView payload, Instant now,
                          ByteView headers) {
    const Attempt& attempt = question.attempt;
    question.is_withheld = attempt.is_final && !attempt.is_final(status, payload);
    if (question.is_withheld) return;
    const gossip::MessageId& known_as = attempt.is_final ? attempt.id : id;
    const Duration took = now - (attempt.is_final ? attempt.asked : question.asked);
    constexpr std::string_view kNoRoom = "the answer came, and you have not read those before it";
    const bool has_room =
        question.asker->hand_answer({known_as, host, status, took, payload, headers});
    if (!has_room) question.asker->hand_answer({known_as, host, "error", took, bytes_of(kNoRoom)});
    if (has_room && status == "ok") ++question.summary.answered;
    if (!has_room || (status != "ok" && status != "nobody"))
        question.summary.missing.push_back(host.label);
}

AskedQuestions::Questions::iterator AskedQuestions::finish(Questions::iterator question,
                                                           Instant now) {
    auto& [id, asked] = *question;
    if (!asked.awaited.empty()) return std::next(question);
    for (const MeantHost& host : asked.away) tell(id, asked, host, "gone", {}, now);
    if (!asked.is_withheld)
        asked.asker->end_question(asked.attempt.is_final ? asked.attempt.id : id, asked.summary);
    return questions_.erase(question);
}

void AskedQuestions::conclude(const gossip::MessageId& id, Program& asker, const MeantHost& host,
                              std::string_view status, ByteView payload, Instant asked,
                              Instant now) {
    Question question;
    question.asker = &asker;
    question.asked = asked;
    tell(id, question, host, status, payload, now);
    asker.end_question(id, question.summary);
}

// One that comes late, twice or unasked is nobody's.
void AskedQuestions::handle_answer(const gossip::Delivery& answer, Instant now) {
    const auto question = questions_.find(answer.letter->question);
    if (question == questions_.end()) return;
    const auto host = question->second.awaited.extract(answer.publisher);
    if (host.empty()) return;
    tell(question->first, question->second, host.mapped(), status_of(answer.letter->outcome),
         answer.payload, now, answer.headers());
    finish(question, now);
}

void AskedQuestions::handle_gone(const crypto::NodeId& gone, Instant now) {
    for (auto question = questions_.begin(); question != questions_.end();) {
        const auto host = question->second.awaited.extract(gone);
        if (!host.empty()) tell(question->first, question->second, host.mapped(), "gone", {}, now);
        question = finish(question, now);
    }
}

void AskedQuestions::remove(const Program& asker) {
    std::erase_if(questions_, [&](const auto& entry) { return entry.second.asker == &asker; });
}

gossip::Letter AskedQuestions::remind(const gossip::MessageId& id, const Question& question) {
    gossip::Letter letter;
    letter.kind = gossip::Letter::Kind::reminder;
    letter.question = id;
    for (const auto& [host, facts] : question.awaited)
        if (letter.silent.size() < gossip::Letter::kSilentMax)
            letter.silent.push_back(gossip::first_bytes_of(host));
    return letter;
}

void AskedQuestions::handle_timeout(Instant now) {
    for (auto question = questions_.begin(); question != questions_.end();) {
        if (question->second.until > now) {
            auto& remind_at = question->second.remind_at;
            if (remind_at <= now) {
                reminders_.push_back(remind(question->first, question->second));
                remind_at = now + (now - question->second.asked);
            }
            ++question;
            continue;
        }
        for (const auto& [id, host] : std::exchange(question->second.awaited, {}))
            tell(question->first, question->second, host, "silent", {}, now);
        question = finish(question, now);
    }
}

std::optional<Instant> AskedQuestions::next_deadline() const {
    std::optional<Instant> next;
    for (const auto& [id, question] : questions_) {
        const Instant due = std::min(question.until, question.remind_at);
        next = next ? std::min(*next, due) : due;
    }
    return next;
}

}  // namespace hearsay::host
