#pragma once

#include <functional>
#include <map>
#include <utility>

#include "daemon/messaging/port/program.h"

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

    // A question to one host that stands for a question for one reply: see OneReplyQuestions.
    struct Attempt {
        gossip::MessageId id;  // by which the asker knows it
        Instant asked;
        // False: the asker is not told this outcome.
        std::function<bool(std::string_view status, ByteView payload)> is_final;
    };

    std::size_t count_of(const Program& asker) const;
    // The hosts that are too old are left out. Those that are away are not waited for: they are
    // told last, behind one answer for each who lives. Those that have left are only named at the
    // end, because programs take a "gone" answer or a missing host for a failure.
    void begin(const gossip::MessageId& id, std::string_view topic, Program& asker,
               std::vector<MeantHost> hosts, Instant now, Instant until, Attempt attempt = {});
    // The asker hears no more of it. It may be called from Attempt::is_final of another one.
    void cancel(const gossip::MessageId& id) { questions_.erase(id); }
    // Tells the outcome of an attempt that was not thought final when it came.
    static void conclude(const gossip::MessageId& id, Program& asker, const MeantHost& host,
                         std::string_view status, ByteView payload, Instant asked, Instant now);
    void handle_answer(const gossip::Delivery& answer, Instant now);
    // It has failed, left or been banned.
    void handle_gone(const crypto::NodeId& host, Instant now);
    void remove(const Program& asker);

    void handle_timeout(Instant now);
    std::vector<gossip::Letter> take_reminders() { return std::exchange(reminders_, {}); }
    std::optional<Instant> next_deadline() const;

private:
    struct Question {
        Program* asker = nullptr;
        Instant asked;
        Instant until;
        Instant remind_at;
        std::map<crypto::NodeId, MeantHost> awaited;
        std::vector<MeantHost> away;
        QuestionSummary summary;
        Attempt attempt = {};
        bool is_withheld = false;  // its outcome was not final
    };
    using Questions = std::map<gossip::MessageId, Question>;

    // The host is awaited no more.
    static void tell(const gossip::MessageId& id, Question& question, const MeantHost& host,
                     std::string_view status, ByteView payload, Instant now, ByteView headers = {});
    // Once nobody is awaited.
    Questions::iterator finish(Questions::iterator question, Instant now);

    static gossip::Letter remind(const gossip::MessageId& id, const Question& question);

    Questions questions_;
    std::vector<gossip::Letter> reminders_;
};

}  // namespace hearsay::host
