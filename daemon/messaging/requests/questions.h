#pragma once

#include "daemon/messaging/hosts/member_names.h"
#include "daemon/messaging/requests/answering.h"
#include "daemon/messaging/requests/one_reply.h"

namespace hearsay::host {

// Questions and answers between the node and the connections. What has to be published in turn is
// only queued, and served in a turn of its own: the node cannot publish while it delivers.
class Questions {
public:
    static constexpr std::size_t kOpenMax = 16'384;  // of one program

    Questions(NodePort& node, MemberNames& names, const ApiClock& now)
        : node_(node), names_(names), now_(now) {
        answering_.may_ask = std::bind_front(&NodePort::allows, &node);
        answering_.may_answer = [this](std::string_view topic) {
            return access_.may_answer(node_.identity().id, topic);
        };
        answering_.on_health_changed = [this] { have_patterns_changed_ = true; };
    }

    // The answer on api::kClientsTopic, for a pattern.
    std::function<std::string(std::string_view topic)> list_clients;

    RequestAccess& access() { return access_; }
    // Whether one of those hosts is known to answer the topic, or the words select none any more.
    bool has_responder(const std::string& topic, const SelectionWords& words);
    AskedQuestions& asked() { return asked_; }
    OneReplyQuestions& for_one() { return for_one_; }
    Answering& answering() { return answering_; }

    // False: it is a message, and no question, answer or reminder.
    bool take(const gossip::Delivery& delivery);
    void handle_event(const gossip::Event& event);
    // It has failed, left or been banned.
    void handle_gone(const crypto::NodeId& host);
    // Publishes the answer as this letter and payload, which are sealed if it is. If this host has
    // asked itself, nobody else need hear it, and `ticket` stays 0.
    std::optional<Refusal> send(const OutgoingAnswer& answer, const gossip::Letter& letter,
                                ByteView payload, gossip::PublishTicket& ticket,
                                std::uint8_t program = 0);

    // Of the questions that it has asked.
    std::size_t count_of(const Program& asker) const {
        return asked_.count_of(asker) + for_one_.count_of(asker);
    }
    void cancel(const gossip::MessageId& id, const Program& asker);

    // From now on the program answers these topics, and no others.
    void listen(TopicPatterns topics, Program& program, std::optional<std::size_t> limit = {});
    // It will say no more, and may still read.
    void stop_listening(const Program& program);
    void remove(const Program& program);
    // The patterns that programs answer here, and on no other host that could take over.
    struct WithoutSuccessor {
        std::vector<std::string> only_here;
        std::vector<std::string> failing_elsewhere;  // while they succeed here
    };
    WithoutSuccessor patterns_without_successor();
    // To be called every few seconds, as a responder stops counting as failing after a while.
    void keep_house() {
        have_patterns_changed_ |= has_announced_failing_;
        access_.forget();
    }
    // The daemon stops. Further calls change nothing.
    void leave();
    // After that: whether a question for one reply may still be on its way here. If it came behind
    // the goodbye, its asker could not know that it has not started, and would not ask elsewhere.
    bool may_still_be_asked() const;

    bool has_work() const;
    void serve();
    std::optional<Instant> next_deadline() const;

private:
    void handle_question(const gossip::Delivery& delivery);
    void handle_answer(const gossip::Delivery& delivery);
    void handle_cancellation(const gossip::Delivery& delivery);
    void answer(IncomingQuestion&& question);
    bool is_nested(const OneReplyQuestions::Request& request) const;
    void note_new_patterns();
    void announce();
    std::string own_links() const;
    void send_answers();
    void send_notices();

    NodePort& node_;
    MemberNames& names_;
    const ApiClock& now_;
    RequestAccess access_{node_};
    AskedQuestions asked_{access_};
    Answering answering_;
    Responders responders_{node_, access_, now_};
    OneReplyQuestions for_one_{asked_, responders_, now_};
    RecentAnswers recent_;
    // Those of this host itself, whose asker gets its reply first, and those for the daemon.
    std::vector<IncomingQuestion> postponed_;
    std::optional<Instant> answer_again_at_;
    std::optional<Instant> withdrawn_at_;  // the announcement of its responders, at a stop
    bool has_left_ = false;
    bool have_patterns_changed_ = false;
    bool has_announced_failing_ = false;
};

}  // namespace hearsay::host
