#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "daemon/gossip/told/outputs.h"
#include "daemon/messaging/port/glob.h"
#include "daemon/messaging/port/program.h"
#include "daemon/messaging/requests/unanswered.h"
#include "wire/limits.h"

namespace hearsay::host {

// Of a question and its answers: while somebody waits for them, within what a batch may live.
inline Duration letter_lifetime(Duration left) {
    return std::clamp<Duration>(left, std::chrono::milliseconds(wire::kLifetimeMsMin),
                                std::chrono::milliseconds(wire::kLifetimeMsMax));
}

// Questions that have come, and the programs of this host that answer them. Each goes to one: to
// that with the fewest unanswered. Where there is none the asker is told so at once.
//
// No wildcard takes the questions of runs and shared files, and hearsay's own service gets them
// before any other program.
class Answering {
public:
    static constexpr std::size_t kWaitingMax = 64;                         // for one program
    static constexpr std::size_t kWaitingBytesMax = std::size_t{8} << 20;  // for all of them
    // Answers that are kept until their question is over, and how long each may be: one chunk.
    static constexpr std::size_t kSaidMax = 1024;
    static constexpr std::size_t kSaidSizeMax = 900;
    // Askers of other hosts compare it.
    static constexpr std::string_view kEnded = "the program that answers has ended";

    using Question = IncomingQuestion;
    // What this host has to say to a question.
    struct Answer {
        gossip::Letter letter;
        Bytes payload;
        Instant until;
    };

    // The payload for a topic that no program answers.
    std::function<std::string_view(std::string_view topic)> why_nobody;

    // Without patterns it answers nothing any more.
    void listen(Program& program, TopicPatterns topics);
    std::vector<std::string> patterns_of(const Program& program) const;
    std::set<std::string> patterns() const;
    void ask(Question question, Instant now);
    // By this host itself.
    void answer(const Question& question, std::string_view text) {
        say(question, gossip::Letter::Outcome::answered, text);
    }
    // By the program that was given it; nullopt: it is too late, or has been answered.
    std::optional<Answer> take(const gossip::MessageId& id, const Program& program);
    // The program's own answer could not be sent.
    void refuse(gossip::Letter answer, std::string_view why, Instant now);
    void note_said(const gossip::Letter& answer, ByteView payload, Instant until);
    // Whoever asked has not heard it.
    void say_again(const gossip::MessageId& question);
    // Its questions go to others, but for those for one reply.
    void remove(const Program& program, Instant now);
    // What was not given to a program.
    std::vector<Answer> take_answers() { return std::exchange(answers_, {}); }
    // There was no room for it yet.
    void keep(Answer answer) { answers_.push_back(std::move(answer)); }
    bool has_answers() const { return !answers_.empty(); }

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

private:
    struct Given {
        Program* program = nullptr;
        Question question;
    };
    // Those that listen for it and may answer its topic.
    std::vector<Program*> listeners_for(const Question& question) const;
    std::size_t waiting_for(const Program* program) const;
    bool has_copy(const Program* program, const Question& question) const;
    // nullptr: all are full.
    Program* idlest_of(const std::vector<Program*>& programs, const std::string& topic,
                       Instant now);
    bool has_room_for(const Question& question) const;
    void say(const Question& question, gossip::Letter::Outcome outcome, std::string_view text);

    std::vector<std::pair<Program*, TopicPatterns>> programs_;  // oldest first
    std::map<gossip::MessageId, Given> given_;
    Unanswered<const Program*> unanswered_;
    std::vector<Answer> answers_;
    std::map<gossip::MessageId, Answer> said_;
};

}  // namespace hearsay::host
