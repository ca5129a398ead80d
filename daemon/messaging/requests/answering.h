#pragma once

#include <functional>
#include <map>
#include <set>
#include <utility>

#include "daemon/messaging/port/glob.h"
#include "daemon/messaging/port/short_timeouts.h"
#include "daemon/messaging/requests/answers.h"
#include "daemon/messaging/requests/balancer.h"
#include "daemon/messaging/requests/overload.h"
#include "daemon/messaging/requests/responder_health.h"

namespace hearsay::host {

// Questions that have come, and the programs of this host that answer them. Each question goes to
// one program: to the least loaded that has a free place. If none has, it waits in the queue of
// those programs. It is turned down only if that is full, or after it has waited there itself. Then
// the asker is told that nothing has started, as it is where no program answers the topic.
//
// No wildcard takes the questions of runs and shared files, and hearsay's own service gets them
// before any other program.
class Answering {
public:
    // Of a program's open questions.
    static constexpr std::size_t kLimitDefault = 64;
    static constexpr std::size_t kLimitMax = 16'384;
    // Of one queue, so that a service that hangs leaves room for the others of its user. A question
    // counts with kQuestionOverhead.
    static constexpr std::size_t kQueueBytesMax = std::size_t{32} << 20;
    // Of all that is held for a user with an allow list, however much memory there is.
    static constexpr std::size_t kRestrictedBytesMax = std::size_t{24} << 20;
    static constexpr std::size_t kQuestionOverhead = 1024;
    // A cancellation may overtake its question. So many of unknown questions are remembered.
    static constexpr std::size_t kCancelledMax = 4096;

    using Question = IncomingQuestion;

    // The payload for a topic that no program answers.
    std::function<std::string_view(std::string_view topic)> why_nobody;
    // Whether bans, roles and ACLs still let that host ask on that topic.
    std::function<bool(const crypto::NodeId& asker, std::string_view topic)> may_ask;
    // Whether the ACLs let this host answer on that topic.
    std::function<bool(std::string_view topic)> may_answer;

    // Without patterns it gets no more questions, and may still answer those that it has. A program
    // that states a limit is told of cancellations, and frees a place only by its reply.
    void listen(Program& program, TopicPatterns topics, std::optional<std::size_t> limit,
                Instant now);
    std::vector<std::string> patterns_of(const Program& program) const;
    std::set<std::string> patterns() const;
    // Returns the patterns that only failing programs answer: see RecentOutcomes::is_failing().
    std::set<std::string> failing_patterns(Instant now,
                                           int failures_min = RecentOutcomes::kFailuresMin) const;
    // Is called when a request has changed the failing patterns.
    std::function<void()> on_health_changed;
    // Whether a program listens that takes only signed questions.
    bool needs_signed_questions() const;
    std::size_t count() const { return responders_.size(); }
    // Its questions go to others, but for those for one reply that it may have started.
    void remove(const Program& program, Instant now);

    // The daemon stops: questions for one reply that have not started go to other hosts. Only its
    // own programs can still ask here, which they do on behalf of the open questions.
    void leave(Instant now);
    // After that: whether programs have questions that the stop should wait for. Those for all
    // hosts keep coming, and one of a run may itself be stopping the daemon.
    bool has_unfinished() const;

    void ask(Question question, Instant now);
    void cancel(const gossip::MessageId& id, const crypto::NodeId& asker);
    // For the reply of the program that was given it; nullopt: nobody waits for that any more.
    // `headers` are those of the reply, encoded.
    std::optional<OutgoingAnswer> take(const gossip::MessageId& id, const Program& program,
                                       bool has_failed, Instant now, ByteView headers = {});
    // The program's own answer could not be sent.
    void refuse(OutgoingAnswer answer, std::string_view why, Instant now);

    // Each question that a program has or that waits for one, with when it came.
    void for_each_open(
        const std::function<void(const Program&, const Question&, Instant)>& visit) const;
    // If all places of the program are taken, returns when it has got its newest request, and sets
    // `waiting` to the number of requests that wait for it.
    std::optional<Instant> full_since(const Program& program, std::uint64_t& waiting) const;
    // When a question for one reply last came that a program answers.
    Instant last_for_one() const { return last_for_one_; }

    // Answers that this host gives itself, until they are sent.
    void add(OutgoingAnswer answer) { answers_.push_back(std::move(answer)); }
    std::vector<OutgoingAnswer> take_answers() { return std::exchange(answers_, {}); }
    bool has_answers() const { return !answers_.empty(); }

    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

private:
    using Number = std::uint64_t;  // of a responder or a question, in the order of their coming
    using Takers = std::vector<Number>;

    struct Responder {
        Program* program = nullptr;
        TopicPatterns topics = {};
        TopicPatterns former_topics = {};  // by which it has got questions that are still open
        std::optional<std::size_t> limit = {};
        std::size_t open = 0;
        std::size_t late = 0;  // of those, past their deadline
        Instant late_at{};     // when the last became so
        Instant handed_at{};   // when it has got its newest request
        Overload overload = {};
        ShortTimeouts timeouts = {};
        bool needs_signed = false;

        std::size_t places() const { return limit.value_or(kLimitDefault); }
    };
    struct Queue {
        std::map<Number, gossip::MessageId> questions;
        std::size_t bytes = 0;
    };
    struct Held {
        Question question;
        Number number = 0;
        Instant came;
        std::size_t digest = 0;  // of its content
        std::size_t bytes = 0;
        MemoryCharge charge{};                      // to the user of one of its takers
        std::optional<uid_t> restricted_user = {};  // that one, if it has an allow list
        Instant due{};
        Takers takers = {};    // while it waits: the key of its queue
        Number responder = 0;  // once it has been handed over
        Instant handed_at{};
        bool is_over = false;  // cancelled or late: it only keeps its place
        bool is_late = false;

        Duration timeout() const { return question.until - came; }
        Overload::Wait wait_until(Instant end) const { return {end - came, timeout()}; }
    };

    Takers listeners_for(const Question& question) const;
    void leave_out_holders_of_copies(Takers& takers, const Held& held) const;
    void dispatch(Held& held, Instant now);
    void dispatch_again(Held& held, Instant now);
    bool is_still_allowed(const Question& question) const {
        return !may_ask || may_ask(question.asker, question.topic);
    }
    bool hand_to_idlest(Held& held, const Takers& takers, Instant now);
    bool hand(Held& held, Number responder, Instant now);
    Instant end_of_wait(const Held& held) const;
    void end_wait_if_due(Held& held, Instant now);
    void fill(Number responder, Instant now);
    void dispatch_waiting(Instant now);
    static Number responder_of(const Held& held, const Takers& takers);
    void count_end(const Held& held, const Takers& takers, WorkEnd::Outcome outcome, Instant now);
    void turn_down(Held& held, std::string_view why);
    // Returns whether there is room for it.
    bool charge(Held& held, const Takers& takers, MemoryNeed need);
    void discharge(Held& held);
    void drop_payload(Held& held);
    void set_due(Held& held, Instant due);
    // Takes it out of its queue, or out of its program's place.
    void release(Held& held);
    void erase(Held& held);

    std::map<Number, Responder> responders_;
    std::map<const Program*, Number> numbers_;  // of the responders
    std::map<gossip::MessageId, Held> held_;
    std::map<Takers, Queue> queues_;
    std::set<std::pair<Instant, gossip::MessageId>> deadlines_;
    std::set<std::pair<std::size_t, gossip::MessageId>> digests_;
    std::optional<Instant> fill_at_;  // a program with a free place had too much to read
    std::set<std::pair<gossip::MessageId, crypto::NodeId>> cancelled_;
    std::deque<std::pair<gossip::MessageId, crypto::NodeId>> cancelled_order_;
    std::optional<Number> last_before_leaving_;  // set once the daemon stops
    Instant last_for_one_ = Instant::min();
    std::map<uid_t, std::size_t> bytes_of_restricted_;
    Number last_number_ = 0;
    Balancer<Number> balancer_;
    ResponderHealth health_;
    std::vector<Balancer<Number>::Choice> choices_;  // scratch
    std::vector<OutgoingAnswer> answers_;
};

}  // namespace hearsay::host
