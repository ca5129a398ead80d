#pragma once

#include <algorithm>
#include <deque>
#include <map>

#include "daemon/messaging/port/program.h"
#include "wire/limits.h"

namespace hearsay::host {

// Of a question and its answers: while somebody waits for them, within what a batch may live.
inline Duration letter_lifetime(Duration left) {
    return std::clamp<Duration>(left, std::chrono::milliseconds(wire::kLifetimeMsMin),
                                std::chrono::milliseconds(wire::kLifetimeMsMax));
}

// Returns whether an error reply with these encoded headers blames the caller, and not the service.
bool is_callers_mistake(ByteView headers);

// What this host has to say to a question.
struct OutgoingAnswer {
    // Askers of other hosts compare these two.
    static constexpr std::string_view kEnded = "the program that answers has ended";
    static constexpr std::string_view kBusy =
        "busy: too many questions wait for the program that answers";

    OutgoingAnswer(const IncomingQuestion& question, gossip::Letter::Outcome outcome,
                   std::string_view text = {});

    gossip::Letter letter;
    Bytes payload;
    Instant until;
    bool is_named;             // IncomingQuestion::is_named
    bool is_direct;            // its question was: the asker sends no reminder
    std::string failed_topic;  // if this counts as a failure of its program
};

// Short answers to flooded questions go back by one way, and may be lost with a host on it. They
// are kept until their question is over, for a reminder.
class RecentAnswers {
public:
    static constexpr std::size_t kCountMax = 1024;
    static constexpr std::size_t kSizeMax = wire::kChunkBudget;

    // `letter` and `payload` are those that were sent, so sealed if the answer is.
    void add(const OutgoingAnswer& answer, const gossip::Letter& letter, ByteView payload,
             Instant now);
    // What to send again; null if there is none, or it was for another host.
    const OutgoingAnswer* find(const gossip::MessageId& question,
                               const crypto::NodeId& asker) const;

private:
    std::map<gossip::MessageId, OutgoingAnswer> answers_;
    std::deque<gossip::MessageId> order_;  // oldest first
};

}  // namespace hearsay::host
