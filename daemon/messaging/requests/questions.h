#pragma once

#include "daemon/messaging/hosts/member_names.h"
#include "daemon/messaging/requests/answering.h"
#include "daemon/messaging/requests/one_reply.h"

namespace hearsay::host {

// Questions and answers between the node and the connections. What comes is only queued, and served
// in a turn of its own: the node cannot be asked for anything while it delivers.
class Questions {
public:
    Questions(NodePort& node, MemberNames& names, const ApiClock& now)
        : node_(node), names_(names), now_(now), responders_(node, now) {}

    AskedQuestions& asked() { return asked_; }
    OneReplyQuestions& for_one() { return for_one_; }
    Answering& answering() { return answering_; }

    // False: it is a message, and no question, answer or reminder.
    bool take(const gossip::Delivery& delivery);
    // An answer to a question that was asked here.
    void answer_here(const gossip::Letter& answer, ByteView payload);

    // From now on the program answers these topics, and no others.
    void listen(TopicPatterns topics, Program& program);
    void stop_listening(const Program& program);
    void remove(const Program& program);

    bool has_work() const;
    void serve();
    std::optional<Instant> next_deadline() const;

private:
    void handle_question(const gossip::Delivery& delivery);
    std::string own_links() const;
    void send_answers();
    void send_reminders();

    NodePort& node_;
    MemberNames& names_;
    const ApiClock& now_;
    AskedQuestions asked_;
    Answering answering_;
    Responders responders_;
    OneReplyQuestions for_one_{asked_, responders_, now_};
    std::vector<Answering::Question> questions_;  // that have just come
    std::optional<Instant> answer_again_at_;
};

}  // namespace hearsay::host
