#include "daemon/messaging/requests/answering.h"

#include <algorithm>

#include "api/names.h"

namespace hearsay::host {
namespace {

gossip::Letter letter_for(const Answering::Question& question, gossip::Letter::Outcome outcome) {
    gossip::Letter letter;
    letter.kind = gossip::Letter::Kind::answer;
    letter.asker = question.asker;
    letter.question = question.id;
    letter.outcome = outcome;
    return letter;
}

}  // namespace

void Answering::listen(Program& program, TopicPatterns topics) {
    std::erase_if(programs_, [&](const auto& entry) { return entry.first == &program; });
    if (!topics.empty()) programs_.emplace_back(&program, std::move(topics));
}

std::size_t Answering::waiting_for(const Program* program) const {
    return static_cast<std::size_t>(std::ranges::count_if(
        given_, [&](const auto& entry) { return entry.second.program == program; }));
}

// Each attempt has an id of its own, so a copy is known by its content.
bool Answering::has_copy(const Program* program, const Question& question) const {
    return std::ranges::any_of(given_, [&](const auto& entry) {
        const Question& other = entry.second.question;
        return entry.second.program == program && other.asker == question.asker &&
               other.topic == question.topic && other.payload == question.payload;
    });
}

Program* Answering::idlest_of(const std::vector<Program*>& programs, const std::string& topic,
                              Instant now) {
    Program* idlest = nullptr;
    ResponderLoad least;
    for (Program* const program : programs) {
        const std::size_t waiting = waiting_for(program);
        if (waiting >= kWaitingMax) continue;
        const ResponderLoad load = unanswered_.load_of(program, waiting, topic, now);
        if (idlest != nullptr && load >= least) continue;
        least = load;
        idlest = program;
    }
    return idlest;
}

bool Answering::has_room_for(const Question& question) const {
    std::size_t bytes = question.payload.size();
    for (const auto& [id, given] : given_) bytes += given.question.payload.size();
    return bytes <= kWaitingBytesMax;
}

void Answering::say(const Question& question, gossip::Letter::Outcome outcome,
                    std::string_view why) {
    const ByteView text = bytes_of(why);
    answers_.push_back(
        {letter_for(question, outcome), Bytes(text.begin(), text.end()), question.until});
}

void Answering::refuse(gossip::Letter answer, std::string_view why, Instant now) {
    answer.outcome = gossip::Letter::Outcome::failed;
    answer.is_sealed = false;  // the daemon's own words
    answer.headers.clear();
    const ByteView text = bytes_of(why);
    answers_.push_back(
        {std::move(answer), Bytes(text.begin(), text.end()), now + std::chrono::seconds(1)});
}

std::vector<std::string> Answering::patterns_of(const Program& program) const {
    for (const auto& [listener, topics] : programs_)
        if (listener == &program) return topics.texts();
    return {};
}

std::set<std::string> Answering::patterns() const {
    std::set<std::string> all;
    for (const auto& [program, topics] : programs_)
        for (std::string& pattern : topics.texts()) all.insert(std::move(pattern));
    return all;
}

std::vector<Program*> Answering::listeners_for(const Question& question) const {
    const std::string& topic = question.topic;
    const bool is_internal = api::is_service_topic(topic);
    std::vector<Program*> listeners;
    for (const auto& [program, topics] : programs_)
        if ((is_internal ? topics.names(topic) : topics.match(topic)) &&
            program->may(ApiRight::answer, topic))
            listeners.push_back(program);
    const auto is_service = [&](const Program* program) { return program->is_service(topic); };
    if (is_internal && std::ranges::any_of(listeners, is_service))
        std::erase_if(listeners, std::not_fn(is_service));
    return listeners;
}

void Answering::ask(Question question, Instant now) {
    if (question.until <= now) return;
    std::vector<Program*> listeners = listeners_for(question);
    if (listeners.empty())
        return say(question, gossip::Letter::Outcome::nobody,
                   why_nobody ? why_nobody(question.topic) : "");
    std::erase_if(listeners, [&](const Program* program) {
        return question.is_sealed && !program->may(ApiRight::read_sealed, question.topic);
    });
    const auto untaken =
        question.is_for_one ? gossip::Letter::Outcome::nobody : gossip::Letter::Outcome::failed;
    if (listeners.empty())
        return say(question, untaken,
                   "the program that answers may not read sealed questions: it has to run as "
                   "root, or be named in `read` of an [[api.topic]] table of that host");
    if (question.is_again)
        std::erase_if(listeners, [&](const Program* one) { return has_copy(one, question); });
    if (listeners.empty()) return say(question, untaken, "");
    Program* const idlest = idlest_of(listeners, question.topic, now);
    if (idlest == nullptr || !has_room_for(question) || !idlest->hand_question(question, now))
        return say(question, untaken, "busy: too many questions wait for the program that answers");
    const gossip::MessageId id = question.id;
    given_.insert_or_assign(id, Given{idlest, std::move(question)});
}

std::optional<Answering::Answer> Answering::take(const gossip::MessageId& id,
                                                 const Program& program) {
    const auto found = given_.find(id);
    if (found == given_.end() || found->second.program != &program) return std::nullopt;
    const Question& question = found->second.question;
    Answer answer{letter_for(question, gossip::Letter::Outcome::answered), {}, question.until};
    answer.letter.is_sealed = question.is_sealed;
    unanswered_.note_answer(&program, question.topic);
    given_.erase(found);
    return answer;
}

void Answering::note_said(const gossip::Letter& answer, ByteView payload, Instant until) {
    if (payload.size() > kSaidSizeMax || said_.size() >= kSaidMax) return;
    said_.insert_or_assign(answer.question,
                           Answer{answer, Bytes(payload.begin(), payload.end()), until});
}

void Answering::say_again(const gossip::MessageId& question) {
    const auto said = said_.find(question);
    if (said == said_.end()) return;
    answers_.push_back(said->second);
    answers_.back().letter.is_again = true;
}

void Answering::remove(const Program& program, Instant now) {
    std::erase_if(programs_, [&](const auto& entry) { return entry.first == &program; });
    unanswered_.remove(&program);
    std::vector<Question> left;
    std::erase_if(given_, [&](auto& entry) {
        if (entry.second.program != &program) return false;
        left.push_back(std::move(entry.second.question));
        return true;
    });
    for (Question& question : left) {
        if (!question.is_for_one && !listeners_for(question).empty())
            ask(std::move(question), now);
        else
            say(question, gossip::Letter::Outcome::failed, kEnded);
    }
}

void Answering::handle_timeout(Instant now) {
    std::erase_if(given_, [&](const auto& entry) {
        const auto& [program, question] = entry.second;
        if (question.until <= now) unanswered_.add(program, question.topic, now);
        return question.until <= now;
    });
    std::erase_if(said_, [&](const auto& entry) { return entry.second.until <= now; });
}

std::optional<Instant> Answering::next_deadline() const {
    std::optional<Instant> next;
    for (const auto& [id, given] : given_)
        next = next ? std::min(*next, given.question.until) : given.question.until;
    for (const auto& [id, answer] : said_)
        next = next ? std::min(*next, answer.until) : answer.until;
    return next;
}

}  // namespace hearsay::host
