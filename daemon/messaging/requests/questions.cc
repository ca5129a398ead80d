#include "daemon/messaging/requests/questions.h"

#include <algorithm>

#include "api/names.h"

namespace hearsay::host {
namespace {

// Before an answer is tried again for which there was no room.
constexpr Duration kRoomPause = std::chrono::milliseconds(20);

}  // namespace

bool Questions::take(const gossip::Delivery& delivery) {
    using Kind = gossip::Letter::Kind;
    const Kind kind = delivery.letter == nullptr ? Kind::message : delivery.letter->kind;
    if (kind == Kind::question)
        handle_question(delivery);
    else if (kind == Kind::answer)
        asked_.handle_answer(delivery, now_().monotonic);
    else if (kind == Kind::reminder)
        answering_.say_again(delivery.letter->question);
    else
        return false;
    return true;
}

void Questions::handle_question(const gossip::Delivery& delivery) {
    Answering::Question question;
    question.id = delivery.id;
    question.asker = delivery.publisher;
    question.topic = delivery.topic;
    question.payload.assign(delivery.payload.begin(), delivery.payload.end());
    question.created = delivery.created;
    question.until = now_().monotonic + std::chrono::milliseconds(delivery.letter->patience_ms);
    question.user = delivery.letter->user;
    question.is_sealed = delivery.letter->is_sealed;
    question.is_for_one = delivery.letter->is_for_one;
    question.is_again = delivery.letter->is_again;
    question.headers.assign(delivery.headers().begin(), delivery.headers().end());
    questions_.push_back(std::move(question));
}

void Questions::answer_here(const gossip::Letter& answer, ByteView payload) {
    gossip::Delivery delivery;
    delivery.publisher = answer.asker;
    delivery.letter = &answer;
    delivery.payload = payload;
    asked_.handle_answer(delivery, now_().monotonic);
}

void Questions::listen(TopicPatterns topics, Program& program) {
    answering_.listen(program, std::move(topics));
    responders_.announce(answering_.patterns());
    responders_.serve();
}

void Questions::stop_listening(const Program& program) {
    const bool has_listened = !answering_.patterns_of(program).empty();
    answering_.remove(program, now_().monotonic);
    if (has_listened) responders_.announce(answering_.patterns());
}

void Questions::remove(const Program& program) {
    for_one_.remove(program);
    asked_.remove(program);
    stop_listening(program);
}

bool Questions::has_work() const {
    const bool may_answer = !answer_again_at_ || *answer_again_at_ <= now_().monotonic;
    return !questions_.empty() || (answering_.has_answers() && may_answer);
}

void Questions::serve() {
    const Instant at = now_().monotonic;
    asked_.handle_timeout(at);
    answering_.handle_timeout(at);
    responders_.serve();
    for_one_.serve();
    for (Answering::Question& question : std::exchange(questions_, {})) {
        const MemberNames::Names& names = names_.of(question.asker);
        question.asker_name = names.name;
        question.asker_label = names.label;
        if (question.topic == api::kLinksTopic)
            answering_.answer(question, own_links());
        else
            answering_.ask(std::move(question), at);
    }
    send_answers();
    send_reminders();
}

// The keys of its neighbours, as `hearsay key show` prints them in short, apart by spaces.
std::string Questions::own_links() const {
    std::string text;
    for (const gossip::LinkSnapshot& link : node_.snapshot().links) {
        if (!text.empty()) text += ' ';
        text += crypto::short_text(link.id);
    }
    return text;
}

void Questions::send_answers() {
    answer_again_at_.reset();
    const crypto::NodeId self = answering_.has_answers() ? node_.identity().id : crypto::NodeId{};
    for (Answering::Answer& answer : answering_.take_answers()) {
        if (answer.letter.asker == self) {
            answer_here(answer.letter, answer.payload);
            continue;
        }
        gossip::PublishTicket ticket = 0;
        const Duration left = answer.until - now_().monotonic;
        const gossip::PublishOptions options{letter_lifetime(left), answer.letter};
        const auto refusal = node_.publish("", answer.payload, options, ticket);
        if (!refusal && !answer.letter.is_again)
            answering_.note_said(answer.letter, answer.payload, answer.until);
        if (refusal != refusals::kBusy || left <= Duration::zero()) continue;
        answer_again_at_ = now_().monotonic + kRoomPause;
        answering_.keep(std::move(answer));
    }
}

void Questions::send_reminders() {
    for (gossip::Letter& letter : asked_.take_reminders()) {
        gossip::PublishTicket ticket = 0;  // one that finds no room is followed by the next
        node_.publish("", {}, {letter_lifetime({}), std::move(letter)}, ticket);
    }
}

std::optional<Instant> Questions::next_deadline() const {
    std::optional<Instant> next;
    for (const auto& due : {asked_.next_deadline(), answering_.next_deadline(), answer_again_at_,
                            for_one_.next_deadline(), responders_.next_deadline()})
        if (due) next = next ? std::min(*next, *due) : *due;
    return next;
}

}  // namespace hearsay::host
