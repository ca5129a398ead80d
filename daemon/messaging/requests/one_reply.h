#pragma once

#include "daemon/messaging/requests/asked.h"
#include "daemon/messaging/requests/balancer.h"
#include "daemon/messaging/requests/responders.h"

namespace hearsay::host {

// Questions for one responder of many: `ask` with "one". Each attempt is an ordinary question to
// one host, the one with the least load from here. Another attempt follows only if no program can
// have started on the question, or if the asker allows it. docs/decisions/requests.md#one-reply.
class OneReplyQuestions {
public:
    // Of one question. It matters where many hosts run a release that announces nothing.
    static constexpr std::size_t kAttemptsMax = 32;
    // Once so many hosts were busy, the rest will be too, and asking them would add to the load.
    static constexpr std::size_t kBusyHostsMax = 3;
    // Payloads are kept for further attempts. Those up to this size get memory for longer, so that
    // large ones which hang hold up no other.
    static constexpr std::size_t kShortMax = std::size_t{4} << 10;
    // Of the payloads of a user with an allow list, however much memory there is.
    static constexpr std::size_t kRestrictedBytesMax = std::size_t{16} << 20;

    using OnSent = std::function<void(const gossip::Event& accepted)>;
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
        // Publishes the question for this host, which has so long to answer.
        std::function<std::optional<Refusal>(const MeantHost&, Duration, bool is_again, OnSent)>
            send = nullptr;
        // One of these two is called, unless the asker goes first: the first attempt has been sent,
        // and the asker knows the question by its id; or none can be.
        std::function<void(const gossip::MessageId&, const MeantHost&,
                           const std::vector<std::string>& warnings)>
            on_sent = nullptr;
        std::function<void(const ApiError&)> on_refused = nullptr;
    };

    OneReplyQuestions(AskedQuestions& asked, Responders& responders, const ApiClock& now)
        : asked_(asked), responders_(responders), now_(now) {}

    void ask(Request request);
    std::size_t count_of(const Program& asker) const;
    // As those of AskedQuestions.
    void cancel(const gossip::MessageId& id, const Program& asker);
    void cancel_all(const Program& asker, bool is_gone);
    void serve();
    std::optional<Instant> next_deadline() const;

private:
    using Number = std::uint64_t;
    struct Attempt {
        Number number = 0;
        Responders::Candidate to;
        Instant selected_at;
        std::optional<gossip::MessageId> id = {};  // once it is sent
    };
    struct Failure {
        MeantHost host;
        std::string status;
        std::string text;
        bool is_retryable = false;
    };
    struct Question {
        Number number = 0;
        Request request;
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
        // The outcome, unless a later attempt has a better one.
        std::optional<Failure> failure = {};
        std::vector<std::string> warnings = {};
    };

    void try_next(Question& question);
    void try_again_at(Question& question, std::optional<Instant> at);
    const Responders::Candidate& least_loaded(std::span<const Responders::Candidate> candidates,
                                              const std::string& topic);
    void handle_sent(Question& question, Number attempt, const gossip::Event& accepted);
    void handle_outcome(Question& question, Number attempt, const AskedQuestions::Outcome& outcome);
    void note_outcome(const std::string& topic, const Responders::Candidate& from,
                      std::string_view status);
    void time_out(Question& question);
    void give_up(Question& question, const ApiError& error);
    // With `tells_hosts`, those that still work on it learn that nobody waits.
    void end(Question& question, bool tells_hosts);

    AskedQuestions& asked_;
    Responders& responders_;
    const ApiClock& now_;
    std::map<Number, Question> questions_;
    std::map<gossip::MessageId, Number> by_id_;
    std::set<std::pair<Instant, Number>> tries_;
    std::set<Number> cancelled_unsent_;  // attempts whose host is told once they have an id
    std::map<const Program*, std::size_t> counts_;
    std::map<crypto::NodeId, std::size_t> open_at_;
    std::map<uid_t, std::size_t> bytes_of_user_;
    Balancer<crypto::NodeId> balancer_;
    Number last_number_ = 0;
    std::uint64_t turn_ = 0;
};

}  // namespace hearsay::host
