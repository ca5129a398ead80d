#pragma once

#include <map>
#include <utility>

#include "daemon/api/answers/addressing.h"
#include "daemon/api/answers/output.h"

namespace hearsay::host {

// Questions that programs of this host have asked, until everybody they were meant for has answered
// or is known to be gone, or their time is over. So whoever asks learns that all have answered, or
// the names of those who have not.
class AskedQuestions {
public:
    static constexpr std::size_t kOpenMax = 64;  // of one connection
    // Answers come by one way each, and may be lost with a host on it: who has not answered is
    // reminded, and says it to everybody.
    static constexpr Duration kRemindAfter = std::chrono::milliseconds(250);

    std::size_t count_of(const Output& asker) const;
    // The hosts that are too old are left out. Those that are away are not waited for: they are
    // told last, behind one answer for each who lives. Those that have left are only named at the
    // end, because programs take a "gone" answer or a missing host for a failure.
    void begin(const gossip::MessageId& id, std::string_view topic, Output& asker,
               std::vector<MeantHost> hosts, Instant now, Instant until);
    void handle_answer(const gossip::Delivery& answer, Instant now);
    // It has failed, left or been banned.
    void handle_gone(const crypto::NodeId& host, Instant now);
    void remove(const Output& asker);

    void handle_timeout(Instant now);
    std::vector<gossip::Letter> take_reminders() { return std::exchange(reminders_, {}); }
    std::optional<Instant> next_deadline() const;

private:
    struct Question {
        Output* asker = nullptr;
        Instant asked;
        Instant until;
        Instant remind_at;
        std::map<crypto::NodeId, MeantHost> awaited;
        std::vector<MeantHost> away;
        std::size_t answered = 0;
        std::vector<std::string> missing;  // labels
        std::vector<std::string> left;     // labels
    };
    using Questions = std::map<gossip::MessageId, Question>;

    // The host is awaited no more.
    static void tell(const gossip::MessageId& id, Question& question, const MeantHost& host,
                     std::string_view status, ByteView payload, Instant now);
    // Once nobody is awaited.
    Questions::iterator finish(Questions::iterator question, Instant now);

    static gossip::Letter remind(const gossip::MessageId& id, const Question& question);

    Questions questions_;
    std::vector<gossip::Letter> reminders_;
};

}  // namespace hearsay::host
