#include "daemon/messaging/requests/questions.h"

#include <algorithm>

#include "api/names.h"
#include "base/byte_io.h"
#include "base/deadline.h"

namespace hearsay::host {
namespace {

// Before an answer is tried again for which there was no room.
constexpr Duration kRoomPause = std::chrono::milliseconds(20);
// An announcement takes time in the number of all patterns. With more responders than this, the
// changes of one turn share it.
constexpr std::size_t kFewResponders = 64;
// After a stopping host has withdrawn its announcement, it waits until no question has come for so
// long. That is a round trip on a slow link. Askers that go on all the same do not keep it for
// ever.
constexpr Duration kQuietFor = std::chrono::milliseconds(200);
constexpr Duration kAskersWaitMax = std::chrono::seconds(1);

}  // namespace

bool Questions::take(const gossip::Delivery& delivery) {
    using Kind = gossip::Letter::Kind;
    const Kind kind = delivery.letter == nullptr ? Kind::message : delivery.letter->kind;
    if (kind == Kind::question)
        handle_question(delivery);
    else if (kind == Kind::answer)
        handle_answer(delivery);
    else if (kind != Kind::reminder)
        return false;
    else if (delivery.letter->is_cancel)
        handle_cancellation(delivery);
    else if (const OutgoingAnswer* const said =
                 recent_.find(delivery.letter->question, delivery.publisher))
        answering_.add(*said);
    return true;
}

void Questions::handle_event(const gossip::Event& event) {
    asked_.recent_ends().handle_event(event, now_().monotonic);
    access_.handle_event(event);
    responders_.handle_event(event);
}

void Questions::handle_gone(const crypto::NodeId& host) {
    for_one_.handle_gone(host);
    asked_.handle_gone(host, now_().monotonic);
}

void Questions::handle_answer(const gossip::Delivery& delivery) {
    if (!for_one_.handle_answer(delivery)) asked_.handle_answer(delivery, now_().monotonic);
}

void Questions::handle_cancellation(const gossip::Delivery& delivery) {
    gossip::MessageId id = delivery.letter->question;
    for (ByteReader more(delivery.payload); more.ok(); id = {more.fixed<crypto::Uid>(), more.u32()})
        answering_.cancel(id, delivery.publisher);
}

void Questions::handle_question(const gossip::Delivery& delivery) {
    IncomingQuestion question;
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
    question.is_direct = delivery.is_direct;
    question.is_signed = delivery.is_signed;
    question.is_named =
        delivery.is_direct || delivery.letter->epoch != 0 || delivery.letter->resent;
    question.may_have_run = delivery.may_repeat;
    question.is_local = question.asker == node_.identity().id;
    // hearsay's own services keep a journal, and know whether it has.
    if (delivery.may_repeat && !api::is_service_topic(question.topic) &&
        !api::is_daemon_topic(question.topic))
        answering_.add({question, gossip::Letter::Outcome::failed, OutgoingAnswer::kEnded});
    else if (question.is_local || api::is_daemon_topic(question.topic))
        postponed_.push_back(std::move(question));
    else
        answer(std::move(question));
}

void Questions::answer(IncomingQuestion&& question) {
    if (question.topic == api::kLinksTopic)
        return answering_.add({question, gossip::Letter::Outcome::answered, own_links()});
    if (question.topic == api::kClientsTopic && list_clients)
        return answering_.add(
            {question, gossip::Letter::Outcome::answered, list_clients(text_of(question.payload))});
    const MemberNames::Names& names = names_.of(question.asker);
    question.asker_name = names.name;
    question.asker_label = names.label;
    question.asker_roles = access_.roles_of(question.asker);
    answering_.ask(std::move(question), now_().monotonic);
}

std::optional<Refusal> Questions::send(const OutgoingAnswer& answer, const gossip::Letter& letter,
                                       ByteView payload, gossip::PublishTicket& ticket,
                                       std::uint8_t program) {
    const Instant now = now_().monotonic;
    if (letter.asker == node_.identity().id) {
        gossip::Delivery delivery;
        delivery.publisher = letter.asker;
        delivery.letter = &letter;
        delivery.payload = payload;
        handle_answer(delivery);
        return std::nullopt;
    }
    gossip::PublishOptions options{letter_lifetime(answer.until - now), letter, program};
    // A short answer to all hosts' question goes back the way that came, which needs no handshake.
    if (answer.is_named || gossip::is_long_answer(letter, payload.size()))
        options.recipients = {&letter.asker, 1};
    // An answer does not carry it, but a direct link needs to know how urgent that is.
    options.letter->patience_ms = static_cast<std::uint32_t>(
        std::max(answer.until - now, Duration{}) / std::chrono::milliseconds(1));
    const auto refusal = node_.publish("", payload, options, ticket);
    if (!refusal) recent_.add(answer, letter, payload, now);
    return refusal;
}

void Questions::cancel(const gossip::MessageId& id, const Program& asker) {
    for_one_.cancel(id, asker);
    if (asked_.is_asked_by(id, asker)) asked_.cancel(id, true, now_().monotonic);
}

void Questions::listen(TopicPatterns topics, Program& program, std::optional<std::size_t> limit) {
    answering_.listen(program, std::move(topics), limit, now_().monotonic);
    note_new_patterns();
    responders_.serve();
}

void Questions::note_new_patterns() {
    have_patterns_changed_ = true;
    if (answering_.count() <= kFewResponders) announce();
}

void Questions::announce() {
    if (!std::exchange(have_patterns_changed_, false)) return;
    node_.require_signed_questions(answering_.needs_signed_questions());
    const std::set<std::string> failing = answering_.failing_patterns(now_().monotonic);
    has_announced_failing_ = !failing.empty();
    responders_.announce(answering_.patterns(), failing);
}

void Questions::stop_listening(const Program& program) {
    for_one_.cancel_all(program, false);
    asked_.cancel_all(program, false, now_().monotonic);
    const bool has_listened = !answering_.patterns_of(program).empty();
    answering_.remove(program, now_().monotonic);
    if (has_listened) note_new_patterns();
}

void Questions::remove(const Program& program) {
    for_one_.cancel_all(program, true);
    asked_.cancel_all(program, true, now_().monotonic);
    stop_listening(program);
}

// A service that fails everywhere loses nothing with this host. One failure is enough to show that
// here, since no further request may come.
Questions::WithoutSuccessor Questions::patterns_without_successor() {
    const std::set<std::string> failing_here = answering_.failing_patterns(now_().monotonic, 1);
    WithoutSuccessor found;
    for (const std::string& pattern : answering_.patterns()) {
        if (api::is_service_topic(pattern)) continue;
        const Responders::Successor successor = responders_.successor_for(pattern);
        if (successor == Responders::Successor::none) found.only_here.push_back(pattern);
        if (successor == Responders::Successor::failing && !failing_here.contains(pattern))
            found.failing_elsewhere.push_back(pattern);
    }
    return found;
}

bool Questions::has_responder(const std::string& topic, const SelectionWords& words) {
    const Responders::Candidates& found = responders_.find(topic, words, false, {});
    return found.are_known || found.error;
}

// The daemon cannot see which process has started which. A command that a responder runs for a
// request is known by its connection, which is younger than that request.
bool Questions::is_nested(const OneReplyQuestions::Request& request) const {
    bool may_be = false;
    answering_.for_each_open([&](const Program& program, const IncomingQuestion&, Instant came) {
        may_be |= program.process() == request.asker->process() || came <= request.first_used;
    });
    return may_be;
}

void Questions::leave() {
    if (std::exchange(has_left_, true)) return;
    for_one_.is_nested = std::bind_front(&Questions::is_nested, this);
    if (responders_.withdraw()) withdrawn_at_ = now_().monotonic;
    answering_.leave(now_().monotonic);
    send_answers();
}

bool Questions::may_still_be_asked() const {
    if (!withdrawn_at_) return false;
    const Instant last = std::max(*withdrawn_at_, answering_.last_for_one());
    return now_().monotonic < std::min(last + kQuietFor, *withdrawn_at_ + kAskersWaitMax);
}

bool Questions::has_work() const {
    const bool may_answer = !answer_again_at_ || *answer_again_at_ <= now_().monotonic;
    return !postponed_.empty() || have_patterns_changed_ || asked_.has_notices() ||
           (answering_.has_answers() && may_answer);
}

void Questions::serve() {
    const Instant at = now_().monotonic;
    asked_.handle_timeout(at);
    answering_.handle_timeout(at);
    announce();
    responders_.serve();
    for_one_.serve();
    for (IncomingQuestion& question : std::exchange(postponed_, {})) answer(std::move(question));
    send_answers();
    send_notices();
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
    for (OutgoingAnswer& answer : answering_.take_answers()) {
        gossip::PublishTicket ticket = 0;
        const auto refusal = send(answer, answer.letter, answer.payload, ticket);
        if (refusal != refusals::kBusy || answer.until <= now_().monotonic) continue;
        answer_again_at_ = now_().monotonic + kRoomPause;
        answering_.add(std::move(answer));
    }
}

// A reminder that finds no room is followed by the next, and a cancellation by the deadline.
void Questions::send_notices() {
    for (AskedQuestions::Notice& notice : asked_.take_notices()) {
        gossip::PublishTicket ticket = 0;
        node_.publish("", notice.payload,
                      {letter_lifetime({}), std::move(notice.letter), 0, {}, notice.recipients},
                      ticket);
    }
}

std::optional<Instant> Questions::next_deadline() const {
    std::optional<Instant> next;
    for (const auto& due : {asked_.next_deadline(), answering_.next_deadline(), answer_again_at_,
                            for_one_.next_deadline(), responders_.next_deadline()})
        next = earliest(next, due);
    return next;
}

}  // namespace hearsay::host
