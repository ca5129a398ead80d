#include "daemon/messaging/requests/answers.h"

#include <array>

#include "daemon/gossip/types/headers.h"

namespace hearsay::host {

// gRPC's status codes, but for those that OpenTelemetry counts as errors of a server: UNKNOWN,
// DEADLINE_EXCEEDED, UNIMPLEMENTED, INTERNAL, UNAVAILABLE and DATA_LOSS.
bool is_callers_mistake(ByteView headers) {
    constexpr std::array kCodes{"1", "3", "5", "6", "7", "8", "9", "10", "11", "16"};
    for (const auto& [name, value] : gossip::decode_headers(headers))
        if (name == "grpc-status") return std::ranges::count(kCodes, value) > 0;
    return false;
}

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
