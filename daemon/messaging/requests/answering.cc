#include "daemon/messaging/requests/answering.h"

#include <algorithm>

#include "api/names.h"
#include "base/deadline.h"

namespace hearsay::host {
namespace {

using Outcome = gossip::Letter::Outcome;

// A question for one reply that still waits is turned down this long before its deadline, or a
// tenth of its time, so that the asker can try elsewhere. To any other this host stays silent.
constexpr Duration kRefusalLead = std::chrono::milliseconds(100);
constexpr Duration kFillPause = std::chrono::milliseconds(10);

Duration refusal_lead(Duration timeout) { return std::min(kRefusalLead, timeout / 10); }

// Each attempt has an id of its own, so a copy is known by its content.
std::size_t digest_of(const IncomingQuestion& question) {
    const std::hash<std::string_view> hash;
    return hash(text_of(question.asker.view())) + 31 * hash(question.topic) +
           961 * hash(text_of(question.payload));
}

}  // namespace

void Answering::listen(Program& program, TopicPatterns topics, std::optional<std::size_t> limit,
                       Instant now) {
    Number& number = numbers_[&program];
    if (number == 0) number = ++last_number_;
    Responder& responder = responders_[number];
    responder.program = &program;
    responder.needs_signed = program.needs_signed_questions();
    if (limit || !topics.empty()) responder.limit = limit;
    if (responder.open > 0 && !responder.topics.empty()) responder.former_topics = responder.topics;
    responder.topics = std::move(topics);
    dispatch_waiting(now);
}

std::vector<std::string> Answering::patterns_of(const Program& program) const {
    const auto found = numbers_.find(&program);
    if (found == numbers_.end()) return {};
    return responders_.at(found->second).topics.texts();
}

std::set<std::string> Answering::patterns() const {
    std::set<std::string> all;
    for (const auto& [number, responder] : responders_)
        for (std::string& pattern : responder.topics.texts()) all.insert(std::move(pattern));
    return all;
}

std::set<std::string> Answering::failing_patterns(Instant now, int failures_min) const {
    std::set<std::string> failing;
    std::vector<std::string> working;
    for (const auto& [number, responder] : responders_)
        for (std::string& pattern : responder.topics.texts()) {
            if (health_.is_failing(number, pattern, now, failures_min))
                failing.insert(std::move(pattern));
            else
                working.push_back(std::move(pattern));
        }
    std::erase_if(failing, [&](const std::string& pattern) {
        return std::ranges::any_of(
            working, [&](const std::string& other) { return config::glob_covers(other, pattern); });
    });
    return failing;
}

bool Answering::needs_signed_questions() const {
    return std::ranges::any_of(responders_, [](const auto& one) {
        return one.second.needs_signed && !one.second.topics.empty();
    });
}

void Answering::remove(const Program& program, Instant now) {
    if (!numbers_.contains(&program)) return;
    const Number number = numbers_.extract(&program).mapped();
    std::vector<Held*> left;
    for (auto& [id, held] : held_)
        if (held.responder == number) left.push_back(&held);
    for (Held* const held : left) {
        if (!held->is_over) count_end(*held, {}, WorkEnd::Outcome::crash, now);
        release(*held);
    }
    responders_.erase(number);
    balancer_.remove(number);
    health_.remove(number);
    for (Held* const held : left) {
        if (held->is_over)
            erase(*held);
        else if (held->question.is_for_one || listeners_for(held->question).empty())
            turn_down(*held, OutgoingAnswer::kEnded);
        else
            dispatch_again(*held, now);
    }
    dispatch_waiting(now);
}

void Answering::leave(Instant now) {
    last_before_leaving_ = last_number_;
    dispatch_waiting(now);
}

bool Answering::has_unfinished() const {
    return std::ranges::any_of(held_, [&](const auto& entry) {
        const Held& held = entry.second;
        const bool is_dispatched = held.responder != 0 || !held.takers.empty();
        return is_dispatched && !held.is_over && !api::is_service_topic(held.question.topic) &&
               (held.question.is_for_one || held.number <= last_before_leaving_);
    });
}

// ---- from a question to a program ---------------------------------------------------------------

void Answering::ask(Question question, Instant now) {
    if (question.until <= now || held_.contains(question.id) ||
        cancelled_.contains({question.id, question.asker}))
        return;
    const gossip::MessageId id = question.id;
    const std::size_t digest = question.is_for_one ? digest_of(question) : 0;
    const std::size_t bytes = question.payload.size() + question.headers.size() + kQuestionOverhead;
    Held& held = held_.emplace(id, Held{std::move(question), ++last_number_, now, digest, bytes})
                     .first->second;
    digests_.emplace(digest, id);
    dispatch(held, now);
}

Answering::Takers Answering::listeners_for(const Question& question) const {
    const std::string& topic = question.topic;
    const bool is_internal = api::is_service_topic(topic);
    Takers listeners;
    if (may_answer && !may_answer(topic)) return listeners;
    for (const auto& [number, one] : responders_)
        if ((is_internal ? one.topics.names(topic) : one.topics.match(topic)) &&
            one.program->may(ApiRight::answer, topic))
            listeners.push_back(number);
    const auto is_service = [&](Number number) {
        return responders_.at(number).program->is_service(topic);
    };
    if (is_internal && std::ranges::any_of(listeners, is_service))
        std::erase_if(listeners, std::not_fn(is_service));
    return listeners;
}

// A copy that still waits will go to any of them.
void Answering::leave_out_holders_of_copies(Takers& takers, const Held& held) const {
    for (auto entry = digests_.lower_bound({held.digest, {}});
         entry != digests_.end() && entry->first == held.digest && !takers.empty(); ++entry) {
        const Held& copy = held_.at(entry->second);
        if (&copy == &held) continue;
        std::erase_if(takers,
                      [&](Number one) { return copy.responder == one || !copy.takers.empty(); });
    }
}

void Answering::dispatch(Held& held, Instant now) {
    const Question& question = held.question;
    Takers takers = listeners_for(question);
    if (takers.empty() && !held.question.may_have_run) {
        answers_.emplace_back(question, Outcome::nobody,
                              why_nobody ? why_nobody(question.topic) : "");
        return erase(held);
    }
    if (takers.empty()) return turn_down(held, OutgoingAnswer::kEnded);
    if (question.is_for_one) last_for_one_ = std::max(last_for_one_, held.came);
    if (last_before_leaving_ && question.is_for_one &&
        (!question.is_local || held.number <= *last_before_leaving_ || !has_unfinished()))
        return turn_down(held, "its daemon is stopping");
    std::erase_if(takers, [&](Number number) {
        return question.is_sealed &&
               responders_.at(number).program->access_to(ApiRight::answer, question.topic, true) !=
                   LocalAccessVerdict::allowed;
    });
    if (takers.empty())
        return turn_down(held,
                         "the program that answers may not read sealed questions: it has to run as "
                         "root, or be named in `read` of an [[api.topic]] table of that host");
    // The engine takes no such question while that program listens, so this one came before.
    if (!question.is_signed)
        std::erase_if(takers, [&](Number number) { return responders_.at(number).needs_signed; });
    if (takers.empty()) return turn_down(held, "the program that answers has been replaced");
    if (question.is_again) leave_out_holders_of_copies(takers, held);
    if (takers.empty()) return turn_down(held, "");
    // Only a question for one reply lets go of its payload when it is handed over.
    if (!queues_.contains(takers) &&
        (question.is_for_one || charge(held, takers, MemoryNeed::prompt)) &&
        hand_to_idlest(held, takers, now))
        return;
    const auto ahead = queues_.find(takers);
    const bool is_full =
        ahead != queues_.end() && ahead->second.bytes + held.bytes > kQueueBytesMax;
    if (is_full || !charge(held, takers, MemoryNeed::backlog)) {
        count_end(held, takers, WorkEnd::Outcome::overload, now);
        return turn_down(held, OutgoingAnswer::kBusy);
    }
    Queue& queue = queues_[takers];
    queue.questions.emplace(held.number, question.id);
    queue.bytes += held.bytes;
    held.takers = std::move(takers);
    set_due(held, end_of_wait(held));
}

void Answering::dispatch_again(Held& held, Instant now) {
    if (is_still_allowed(held.question)) return dispatch(held, now);
    turn_down(held, "the asker is banned, or may no longer ask on this topic");
}

bool Answering::hand_to_idlest(Held& held, const Takers& takers, Instant now) {
    std::vector<Balancer<Number>::Choice>& choices = choices_;
    choices.clear();
    for (const Number number : takers)
        if (const Responder& one = responders_.at(number); one.open < one.places())
            choices.push_back({number, one.open});
    while (!choices.empty()) {
        const std::size_t best = balancer_.pick(choices, 0, held.question.topic, now);
        if (hand(held, choices[best].responder, now)) {
            responders_.at(held.responder).overload.note_free_place(held.came);
            return true;
        }
        choices.erase(choices.begin() + static_cast<std::ptrdiff_t>(best));
    }
    return false;
}

bool Answering::hand(Held& held, Number responder, Instant now) {
    if (!responders_.at(responder).program->hand_question(held.question, now)) {
        fill_at_ = earliest(fill_at_, now + kFillPause);
        return false;
    }
    release(held);
    ++responders_.at(responder).open;
    responders_.at(responder).overload.note_start();
    responders_.at(responder).handed_at = now;
    held.responder = responder;
    held.handed_at = now;
    held.question.may_have_run = true;
    set_due(held, held.question.until);
    if (held.question.is_for_one) drop_payload(held);
    return true;
}

// A program hangs if, when the question came, all its places had been overdue for longer than the
// question's timeout. Half of that time is then left for another host.
Instant Answering::end_of_wait(const Held& held) const {
    if (!held.question.is_for_one) return held.question.until;
    const auto hangs = [&](Number number) {
        const Responder& one = responders_.at(number);
        return one.late >= one.places() && held.came - one.late_at >= held.timeout();
    };
    return held.question.until - (std::ranges::all_of(held.takers, hangs)
                                      ? held.timeout() / 2
                                      : refusal_lead(held.timeout()));
}

void Answering::end_wait_if_due(Held& held, Instant now) {
    if (const Instant end = end_of_wait(held); end > now) return set_due(held, end);
    for (const Number number : held.takers)
        responders_.at(number).overload.note_miss(held.wait_until(now), now);
    count_end(held, held.takers, WorkEnd::Outcome::overload, now);
    held.question.is_for_one ? turn_down(held, OutgoingAnswer::kBusy) : erase(held);
}

// The oldest questions that it may take get its free places. A stale one gives way only if a fresh
// one waits behind it, so that no place stays empty.
void Answering::fill(Number responder, Instant now) {
    const Responder& taker = responders_.at(responder);
    while (taker.open < taker.places()) {
        const Queue* oldest = nullptr;
        for (const auto& [takers, queue] : queues_)
            if (std::ranges::binary_search(takers, responder) &&
                (oldest == nullptr || *queue.questions.begin() < *oldest->questions.begin()))
                oldest = &queue;
        if (oldest == nullptr) return;
        Held& held = held_.at(oldest->questions.begin()->second);
        const Question& question = held.question;
        const auto is_stale = [&](const Held& one) {
            return taker.overload.is_stale(one.wait_until(now), now);
        };
        if (question.until <= now ||
            (is_stale(held) && !is_stale(held_.at(oldest->questions.rbegin()->second)))) {
            count_end(held, held.takers, WorkEnd::Outcome::overload, now);
            question.until <= now ? erase(held) : turn_down(held, OutgoingAnswer::kBusy);
        } else if (!is_still_allowed(question) || (may_answer && !may_answer(question.topic)) ||
                   taker.program->access_to(ApiRight::answer, question.topic, question.is_sealed) !=
                       LocalAccessVerdict::allowed) {
            release(held);  // the rights have changed while it waited
            dispatch_again(held, now);
        } else if (!hand(held, responder, now)) {
            return;
        }
    }
}

// The programs have changed, and so have the queues.
void Answering::dispatch_waiting(Instant now) {
    std::map<Number, gossip::MessageId> waiting;
    for (const auto& [takers, queue] : queues_)
        waiting.insert(queue.questions.begin(), queue.questions.end());
    for (const auto& [number, id] : waiting) release(held_.at(id));
    for (const auto& [number, id] : waiting) dispatch_again(held_.at(id), now);
}

// ---- the end of a question ----------------------------------------------------------------------

std::optional<OutgoingAnswer> Answering::take(const gossip::MessageId& id, const Program& program,
                                              bool has_failed, Instant now, ByteView headers) {
    const auto found = held_.find(id);
    if (found == held_.end() || found->second.responder == 0) return std::nullopt;
    Held& held = found->second;
    const Number number = held.responder;
    Responder& responder = responders_.at(number);
    if (responder.program != &program) return std::nullopt;
    const bool is_broken = has_failed && !is_callers_mistake(headers);
    if (!is_broken) responder.timeouts.note_reply();
    if (!has_failed && !held.is_over) responder.timeouts.note_success(now - held.handed_at);
    // The program or the asker may notice the deadline just before this host does.
    if ((held.is_over || is_broken) && !held.is_late &&
        held.question.until - now < refusal_lead(held.timeout())) {
        responder.overload.note_miss(held.wait_until(held.handed_at), now);
        count_end(held, {}, WorkEnd::Outcome::timeout, now);
    } else if (!held.is_over) {
        using enum WorkEnd::Outcome;
        count_end(held, {}, is_broken ? error : has_failed ? declined : done, now);
    }
    std::optional<OutgoingAnswer> answer;
    if (!held.is_over) {
        answer.emplace(held.question, has_failed ? Outcome::failed : Outcome::answered);
        if (is_broken && !api::is_service_topic(held.question.topic))
            answer->failed_topic = held.question.topic;
        answer->letter.is_sealed = held.question.is_sealed;
        balancer_.note_reply(number, held.question.topic);
        is_broken ? balancer_.note_failure(number, "", now) : balancer_.note_success(number, "");
        if (!has_failed) balancer_.note_time(number, "", now - held.handed_at);
    }
    erase(held);
    fill(number, now);
    return answer;
}

void Answering::refuse(OutgoingAnswer answer, std::string_view why, Instant now) {
    answer.letter.outcome = Outcome::failed;
    answer.letter.is_sealed = false;  // the daemon's own words
    answer.payload.assign(why.begin(), why.end());
    answer.until = now + std::chrono::seconds(1);
    answers_.push_back(std::move(answer));
}

void Answering::cancel(const gossip::MessageId& id, const crypto::NodeId& asker) {
    const auto found = held_.find(id);
    if (found == held_.end() && cancelled_.emplace(id, asker).second) {
        cancelled_order_.emplace_back(id, asker);
        if (cancelled_order_.size() <= kCancelledMax) return;
        cancelled_.erase(cancelled_order_.front());
        cancelled_order_.pop_front();
    }
    if (found == held_.end() || found->second.question.asker != asker) return;
    Held& held = found->second;
    if (held.responder == 0) return erase(held);
    const Responder& responder = responders_.at(held.responder);
    if (responder.limit && !std::exchange(held.is_over, true))
        responder.program->cancel_question(id);
}

// The questions that wait for several programs are shared out among them.
Answering::Number Answering::responder_of(const Held& held, const Takers& takers) {
    return takers.empty() ? held.responder : takers[held.number % takers.size()];
}

void Answering::count_end(const Held& held, const Takers& takers, WorkEnd::Outcome outcome,
                          Instant now) {
    const std::string& topic = held.question.topic;
    // hearsay's own services report their health, and a command's failure is not theirs.
    if (api::is_service_topic(topic)) return;
    const Number number = responder_of(held, takers);
    Responder& responder = responders_.at(number);
    // A question that is dropped while it waits has run out of time too.
    if ((outcome == WorkEnd::Outcome::timeout || !held.takers.empty()) &&
        responder.timeouts.blames_caller(held.timeout(), now))
        outcome = WorkEnd::Outcome::declined;
    std::string_view pattern = responder.topics.first_match(topic);
    if (pattern.empty()) pattern = responder.former_topics.first_match(topic);
    const WorkEnd end{WorkEnd::Kind::request, pattern, outcome, now, now - held.came, topic};
    responder.program->note_work(end);
    if (health_.note(number, end) && on_health_changed) on_health_changed();
}

void Answering::for_each_open(
    const std::function<void(const Program&, const Question&, Instant)>& visit) const {
    for (const auto& [id, held] : held_)
        visit(*responders_.at(responder_of(held, held.takers)).program, held.question, held.came);
}

std::optional<Instant> Answering::full_since(const Program& program, std::uint64_t& waiting) const {
    const auto number = numbers_.find(&program);
    if (number == numbers_.end()) return std::nullopt;
    const Responder& responder = responders_.at(number->second);
    if (responder.open == 0 || responder.open < responder.places()) return std::nullopt;
    waiting = 0;
    for (const auto& [takers, queue] : queues_)
        if (std::ranges::binary_search(takers, number->second)) waiting += queue.questions.size();
    return responder.handed_at;
}

// To an asker of one reply, `nobody` means that it may try another host.
void Answering::turn_down(Held& held, std::string_view why) {
    const bool is_nobody = held.question.is_for_one && !held.question.may_have_run;
    OutgoingAnswer& answer =
        answers_.emplace_back(held.question, is_nobody ? Outcome::nobody : Outcome::failed, why);
    answer.letter.is_unstarted = !is_nobody && !held.question.may_have_run;
    erase(held);
}

bool Answering::charge(Held& held, const Takers& takers, MemoryNeed need) {
    discharge(held);
    for (const Number number : takers) {
        const Program& taker = *responders_.at(number).program;
        if (!taker.memory().has_room(held.bytes, need)) continue;
        if (!taker.may(ApiRight::crowd, "")) {
            std::size_t& bytes = bytes_of_restricted_[taker.user()];
            if (bytes + held.bytes > kRestrictedBytesMax) continue;
            bytes += held.bytes;
            held.restricted_user = taker.user();
        }
        held.charge = MemoryCharge(taker.memory(), held.bytes);
        return true;
    }
    return false;
}

void Answering::discharge(Held& held) {
    if (const auto user = std::exchange(held.restricted_user, std::nullopt))
        bytes_of_restricted_.at(*user) -= held.bytes;
    held.charge.set(0);
}

// Precondition: it has been handed over.
void Answering::drop_payload(Held& held) {
    discharge(held);
    held.question.payload = Bytes();
    held.charge = MemoryCharge(responders_.at(held.responder).program->memory(), kQuestionOverhead);
}

void Answering::set_due(Held& held, Instant due) {
    if (held.due != Instant{}) deadlines_.erase({held.due, held.question.id});
    held.due = due;
    deadlines_.emplace_hint(deadlines_.end(), due, held.question.id);
}

void Answering::release(Held& held) {
    if (held.responder != 0) {
        Responder& responder = responders_.at(std::exchange(held.responder, 0));
        --responder.open;
        if (std::exchange(held.is_late, false)) --responder.late;
    }
    if (held.takers.empty()) return;
    const auto queue = queues_.find(std::exchange(held.takers, {}));
    queue->second.questions.erase(held.number);
    queue->second.bytes -= held.bytes;
    if (queue->second.questions.empty()) queues_.erase(queue);
}

void Answering::erase(Held& held) {
    release(held);
    const gossip::MessageId id = held.question.id;
    deadlines_.erase({held.due, id});
    digests_.erase({held.digest, id});
    discharge(held);
    held_.erase(id);
}

void Answering::handle_timeout(Instant now) {
    bool may_fill = fill_at_ && *fill_at_ <= now;
    if (may_fill) fill_at_.reset();
    while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
        Held& held = held_.at(deadlines_.extract(deadlines_.begin()).value().second);
        if (held.responder == 0) {
            end_wait_if_due(held, now);
            continue;
        }
        if (!std::exchange(held.is_over, true))
            balancer_.note_silence(held.responder, held.question.topic, now);
        Responder& responder = responders_.at(held.responder);
        responder.overload.note_miss(held.wait_until(held.handed_at), now);
        count_end(held, {}, WorkEnd::Outcome::timeout, now);
        if (responder.limit) {
            drop_payload(held);
            held.is_late = true;
            ++responder.late;
            responder.late_at = now;
        } else {
            erase(held);
            may_fill = true;
        }
    }
    if (!may_fill || queues_.empty()) return;
    for (const auto& [number, responder] : responders_) fill(number, now);
}

std::optional<Instant> Answering::next_deadline() const {
    return deadlines_.empty() ? fill_at_ : earliest(deadlines_.begin()->first, fill_at_);
}

}  // namespace hearsay::host
