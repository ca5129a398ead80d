#pragma once

#include <list>
#include <memory>

#include "daemon/messaging/requests/asked.h"
#include "daemon/messaging/requests/responders.h"
#include "daemon/messaging/requests/unanswered.h"

namespace hearsay::host {

// Questions for one responder of many: `ask` with "one". Each attempt is an ordinary question to
// one host, the one with the fewest open questions from here. Another attempt follows only if no
// program can have started on the question, or if the asker allows it. docs/decisions/0077.
class OneReplyQuestions {
public:
    // Of one question. It matters where many hosts run a release that announces nothing.
    static constexpr std::size_t kAttemptsMax = 32;
    // Of the payloads of all open questions, which are kept for further attempts.
    static constexpr std::size_t kBytesMax = std::size_t{64} << 20;

    using OnSent = std::function<void(const gossip::MessageId&)>;
    struct Request {
        Program* asker = nullptr;
        std::string topic;
        SelectionWords words;
        std::size_t size = 0;  // of the payload
        Duration timeout{};
        bool is_sealed = false;
        bool may_retry = false;
        bool may_wait = true;  // for room to publish
        // Publishes the question for this host, which has so long to answer.
        std::function<std::optional<Refusal>(const MeantHost&, Duration, bool is_again, OnSent)>
            send = nullptr;
        // The first attempt has been sent, and the asker knows the question by its id.
        std::function<void(const gossip::MessageId&, const MeantHost&,
                           const std::vector<std::string>& warnings)>
            on_sent = nullptr;
        // It is over. With an error, no attempt has been sent. Not called after remove().
        std::function<void(const std::optional<ApiError>&)> on_end = nullptr;
    };

    OneReplyQuestions(AskedQuestions& asked, Responders& responders, const ApiClock& now)
        : asked_(asked), responders_(responders), now_(now) {}

    void ask(Request request);
    // Those that have no attempt among the AskedQuestions just now.
    std::size_t unsent_of(const Program& asker) const;
    void remove(const Program& asker);
    void serve();
    std::optional<Instant> next_deadline() const;

private:
    struct Attempt {
        crypto::NodeId host;
        std::optional<gossip::MessageId> id;  // once it is sent
    };
    struct Failure {
        MeantHost host;
        std::string status;
        std::string text;
    };
    struct Question {
        Request request;
        Instant asked;
        Instant until;
        std::optional<Instant> try_at = {};
        std::optional<Instant> doubt_until = {};
        std::optional<gossip::MessageId> id = {};  // of the first attempt: the asker knows no other
        std::vector<Attempt> open = {};
        std::size_t attempts = 0;
        Responders::Tried tried = {};
        std::optional<Failure> failure =
            {};  // the outcome, unless a later attempt has a better one
        std::vector<std::string> warnings = {};
    };
    using Open = std::shared_ptr<Question>;

    void try_next(const Open& question);
    const MeantHost& least_loaded(const std::vector<MeantHost>& hosts, const std::string& topic);
    void handle_sent(const Open& question, const MeantHost& host, const gossip::MessageId& id);
    bool is_final(const Open& question, const MeantHost& host, const gossip::MessageId& id,
                  std::string_view status, ByteView payload);
    void give_up(const Open& question, const ApiError& error);
    void end(const Open& question, const std::optional<ApiError>& error = std::nullopt);
    void note_abandoned(const Question& question);

    AskedQuestions& asked_;
    Responders& responders_;
    const ApiClock& now_;
    std::list<Open> questions_;
    Unanswered<crypto::NodeId> unanswered_;
    std::uint64_t turn_ = 0;
};

}  // namespace hearsay::host
