#include "daemon/messaging/requests/answers.h"

namespace hearsay::host {

OutgoingAnswer::OutgoingAnswer(const IncomingQuestion& question, gossip::Letter::Outcome outcome,
                               std::string_view text)
    : payload(text.begin(), text.end()),
      until(question.until),
      is_named(question.is_named),
      is_direct(question.is_direct) {
    letter.kind = gossip::Letter::Kind::answer;
    letter.asker = question.asker;
    letter.question = question.id;
    letter.outcome = outcome;
}

void RecentAnswers::add(const OutgoingAnswer& answer, const gossip::Letter& letter,
                        ByteView payload, Instant now) {
    if (answer.is_direct || letter.is_again || payload.size() > kSizeMax) return;
    while (!order_.empty() &&
           (order_.size() >= kCountMax || answers_.at(order_.front()).until <= now)) {
        answers_.erase(order_.front());
        order_.pop_front();
    }
    const auto [entry, is_new] = answers_.emplace(letter.question, answer);
    if (!is_new) return;
    order_.push_back(letter.question);
    entry->second.letter = letter;
    entry->second.letter.is_again = true;
    entry->second.payload.assign(payload.begin(), payload.end());
}

const OutgoingAnswer* RecentAnswers::find(const gossip::MessageId& question,
                                          const crypto::NodeId& asker) const {
    const auto found = answers_.find(question);
    return found == answers_.end() || found->second.letter.asker != asker ? nullptr
                                                                          : &found->second;
}

}  // namespace hearsay::host
