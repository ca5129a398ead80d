#pragma once

#include <poll.h>

#include <functional>
#include <list>
#include <map>

#include "addons/handlers/rule.h"

namespace hearsay::handlers {

// The connections on which handlers with `answer` get their questions. Those of `hearsay run` do
// not come this way.
//
// The daemon limits a connection, so each topic pattern has its own. Its limit leaves one free
// place for each of its handlers that wants a question. So a busy handler holds up no other, and
// its questions wait in the daemon, from where they can still go to another responder.
//
// Every question gets a reply, which frees its place: if not through reply(), then a failure once
// nothing refers to its event any more.
class Responders {
public:
    // The daemon has as many for a user even when it is full. Further patterns share the last.
    static constexpr std::size_t kConnectionsMax = 8;

    using OnQuestion = std::function<void(const std::shared_ptr<Event>&)>;

    Responders(std::string socket, OnQuestion on_question, OnQuestion on_cancelled)
        : socket_(std::move(socket)),
          on_question_(std::move(on_question)),
          on_cancelled_(std::move(on_cancelled)) {}

    // Answers the topics of the rules, or without `may_take` none, and passes on what has come.
    void advance(const std::list<Rule>& rules, bool may_take);
    // The connection for the reply to this question, which the caller sends. Null: it has none.
    client::Client* take_for_reply(const std::string& question);
    // Whether a responder that has left a short while ago still has questions.
    bool is_draining() const;
    void add_descriptors(std::vector<pollfd>& descriptors) const;
    int wait_ms() const;

private:
    using Topics = std::set<std::string>;

    struct Responder {
        Topics topics;
        client::Client client;
        bool is_connected = false;  // from then on the library reconnects
        std::uint32_t limit = 0;    // that the daemon knows; 0: it is not registered
        std::map<std::string, std::weak_ptr<Event>> open;
        Clock::time_point retry_at;
        std::optional<Clock::time_point> drain_until;  // none: it has not left
    };

    void set_topics(const std::list<Rule>& rules, bool may_take);
    void update_limit(Responder& responder, const std::list<Rule>& rules) const;
    // False: there was nothing to do.
    bool read(Responder& responder);

    std::string socket_;
    OnQuestion on_question_;
    OnQuestion on_cancelled_;
    std::list<Responder> responders_;
    std::string logged_;
};

}  // namespace hearsay::handlers
