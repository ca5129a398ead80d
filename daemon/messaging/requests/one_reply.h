#pragma once

#include <deque>
#include <memory>
#include <tuple>

#include "daemon/messaging/requests/asked.h"
#include "daemon/messaging/requests/balancer.h"
#include "daemon/messaging/requests/responders.h"

namespace hearsay::host {

// The way of one such question to the network, and of its result to the asker. Unless the asker
// goes or cancels first, the last call is one of handle_refusal() and handle_outcome().
class OneReplyCall {
public:
    virtual ~OneReplyCall() = default;

    // Publishes the question for this host, which has so long to answer.
    virtual std::optional<Refusal> send(const MeantHost& host, Duration patience, bool is_again,
                                        gossip::PublishTicket& ticket) = 0;
    // The first attempt has been sent, and the question is known by its id.
    virtual void handle_sent(const gossip::MessageId& id, const MeantHost& host,
                             const std::vector<std::string>& warnings) = 0;
    // No attempt can be sent, or the question was cancelled.
    virtual void handle_refusal(const ApiError& error) = 0;
    // It follows handle_sent().
    virtual void handle_outcome(const HostAnswer& answer) = 0;
};

// Questions for one responder of many: `ask` with "one". Each attempt is an ordinary question to
// one host, the one with the least load from here. Another attempt follows only if no program can
// have started on the question, or if the asker allows it. docs/decisions/requests.md#one-reply.
class OneReplyQuestions {
public:
    // Of one question. It matters where an ACL keeps many hosts from announcing their responders.
    static constexpr std::size_t kAttemptsMax = 32;
    // Once so many hosts were busy, the rest will be too, and asking them would add to the load.
    static constexpr std::size_t kBusyHostsMax = 3;
    // Payloads are kept for further attempts. Those up to this size get memory for longer, so that
    // large ones which hang hold up no other.
    static constexpr std::size_t kShortMax = std::size_t{4} << 10;
    // Of the payloads of a user with an allow list, however much memory there is.
    static constexpr std::size_t kRestrictedBytesMax = std::size_t{16} << 20;

    struct Request {
        Program* asker = nullptr;
        std::string topic;
        SelectionWords words;
        std::size_t size = 0;  // of the payload
        Duration timeout{};
        bool is_sealed = false;
        bool may_retry = false;
        bool may_wait = true;  // for room to publish
        bool ends_with_connection = false;
        // The asker is told no id, so it waits for an end also after it has cancelled.
        bool needs_end = false;
        std::optional<std::uint64_t> tag = {};  // the asker's own number for it, to cancel by
        bool waits_for_responder = false;
        Instant first_used{};  // when the asker's connection first published or asked
    };

    // Whether the asker may be working on a request itself. Set only once the daemon stops.
    std::function<bool(const Request&)> is_nested;

    OneReplyQuestions(AskedQuestions& asked, Responders& responders, const ApiClock& now)
        : asked_(asked), responders_(responders), now_(now) {}

    void ask(Request&& request, std::unique_ptr<OneReplyCall> call);
    std::size_t count_of(const Program& asker) const;
    void handle_accepted(const gossip::Event& accepted);
    // False: it is for no question here.
    bool handle_answer(const gossip::Delivery& answer);
    // As those of AskedQuestions.
    void handle_gone(const crypto::NodeId& host);
    void cancel(const gossip::MessageId& id, const Program& asker);
    void cancel_by_tag(std::uint64_t tag, const Program& asker);
    void cancel_all(const Program& asker, bool is_gone);
    // The daemon stops. Questions that wait for a responder are refused from now on, so that their
    // askers turn to the next daemon.
    void stop_waiting() { has_stopped_waiting_ = true; }
    void serve();
    std::optional<Instant> next_deadline() const;

private:
    using Number = std::uint64_t;
    // The asker, the tag and the number. A tag can have any value, be missing, or be used twice.
    using Key = std::tuple<const Program*, std::optional<std::uint64_t>, Number>;

    struct Attempt {
        gossip::PublishTicket ticket = 0;
        MeantHost host;
        std::string pattern;  // Responders::Candidate
        Instant selected_at;
        std::optional<gossip::MessageId> id = {};  // once it is sent
        bool is_flooded = false;
    };
    struct Failure {
        MeantHost host;
        std::string status;
        std::string text;
        bool is_retryable = false;
    };
    struct Question {
        Key key;
        Number number = 0;
        Request request;
        std::unique_ptr<OneReplyCall> call;
        Instant asked;
        Instant until;
        MemoryCharge charge{};
        std::optional<Instant> try_at = {};
        std::optional<Instant> doubt_until = {};
        std::optional<gossip::MessageId> id = {};  // of the first attempt: the asker knows no other
        std::vector<Attempt> open = {};
        std::size_t attempts = 0;
        std::size_t busy_hosts = 0;
        Responders::Tried tried = {};
        std::string pattern = {};  // of the attempt that has ended last
        // The outcome, unless a later attempt has a better one.
        std::optional<Failure> failure = {};
        std::vector<std::string> warnings = {};
    };
    // An attempt that has no id yet.
    struct Unsent {
        gossip::PublishTicket ticket = 0;
        Question* question = nullptr;             // null: it has ended
        std::optional<crypto::NodeId> to_tell{};  // then this host learns that nobody waits
    };
    // AskedQuestions reminds the host of a flooded attempt, and what it tells is not needed.
    struct Reminding final : Asker {
        bool hand_answer(const HostAnswer&) override { return true; }
        void end_question(const gossip::MessageId&, const QuestionSummary&) override {}
    };
    using Outcome = AskedQuestions::Outcome;
    using Attempts = std::vector<Attempt>::iterator;

    static gossip::MessageId id_of(const Question& question) {
        return question.id.value_or(
            gossip::MessageId{{}, static_cast<std::uint32_t>(question.number)});
    }
    void try_next(Question& question);
    void wait_for_responder(Question& question, const ApiError& error);
    void try_again_at(Question& question, std::optional<Instant> at);
    const Responders::Candidate& least_loaded(std::span<const Responders::Candidate> candidates,
                                              const std::string& topic, Instant now);
    std::deque<Unsent>::iterator find_unsent(gossip::PublishTicket ticket);
    void handle_sent(Question& question, const gossip::Event& accepted);
    void handle_outcome(Question& question, Attempts attempt, const Outcome& outcome);
    void note_outcome(const std::string& topic, const Attempt& attempt, const Outcome& outcome,
                      Instant now);
    static void count(const Question& question, WorkEnd::Outcome outcome, Instant now);
    void close(const Question& question, const Attempt& attempt);
    void time_out(Question& question);
    void give_up(Question& question, const ApiError& error);
    void conclude(Question& question, const MeantHost& host, const Outcome& outcome);
    void cancel(Question& question);
    // With `tells_hosts`, those that still work on it learn that nobody waits.
    void end(Question& question, bool tells_hosts);

    AskedQuestions& asked_;
    Responders& responders_;
    const ApiClock& now_;
    Reminding reminding_;
    std::map<Key, Question> questions_;
    std::deque<Unsent> unsent_;                     // by ticket
    std::map<gossip::MessageId, Question*> by_id_;  // its own id, and those of its open attempts
    std::map<std::pair<Instant, Number>, Question*> tries_;  // has every question
    std::map<const Program*, std::size_t> counts_;
    std::map<crypto::NodeId, std::size_t> open_at_;
    std::map<uid_t, std::size_t> bytes_of_user_;
    Balancer<crypto::NodeId> balancer_;
    std::vector<Balancer<crypto::NodeId>::Choice> choices_;  // scratch
    Number last_number_ = 0;
    std::uint64_t turn_ = 0;
    bool has_stopped_waiting_ = false;
};

}  // namespace hearsay::host
