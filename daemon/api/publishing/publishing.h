#pragma once

#include <array>
#include <map>
#include <memory>

#include "daemon/api/lines/request.h"
#include "daemon/api/runs/recorder.h"
#include "daemon/api/runs/sealed_orders.h"
#include "daemon/loop/background.h"
#include "daemon/messaging/hosts/member_names.h"
#include "daemon/messaging/queues/queues.h"
#include "daemon/messaging/requests/questions.h"
#include "daemon/node/sealing.h"

namespace hearsay::host {

class Publisher;
struct ApiPublish;

// What the publishers of all connections share, and which of them waits for which ticket.
class Publishing {
public:
    // Does the work on another thread, and what it returns in a later turn. False: it cannot.
    using RunAside = std::function<bool(std::function<Background::Finish()>)>;
    using OnAccepted = std::function<void(const gossip::Event& accepted)>;
    struct Uses {
        NodeMessages& node;
        Questions& questions;
        DurableQueues& queues;
        RunRecorder& runs;
        const SealedOrders& sealed;
        const ApiClock& now;
        RunAside run_aside;
    };

    explicit Publishing(Uses uses) : uses_(std::move(uses)) {}
    const Uses& uses() const { return uses_; }

    // Whether the request is a publish that may be meant for a queue of which this host has yet to
    // hear. As a plain message it would be on no disk.
    bool awaits_queues(const ApiRequest& request) const;
    // Refuses a publish once that wait is over, if this host has never met its network. Any other
    // host goes on with the queues that it has stored.
    std::optional<ApiError> refuse_if_unacquainted(std::string_view topic) const;

    // For PublishOptions::program: the one that fewest connections have; 0 is the daemon itself.
    std::uint8_t enter();
    void leave(const Publisher& publisher, std::uint8_t program);
    void await(gossip::PublishTicket ticket, Publisher& publisher,
               const std::shared_ptr<ApiPublish>& publish, std::size_t index);
    // Also if the connection has gone by then.
    void when_accepted(gossip::PublishTicket ticket, OnAccepted on_accepted) {
        on_accepted_.insert_or_assign(ticket, std::move(on_accepted));
    }
    void handle_accepted(const gossip::Event& event);
    // The engine has ended. The next one counts its tickets anew, so none may stay behind.
    void refuse_waiting(const ApiError& error);
    // Which host limits publishing; empty: none. Up to a second old, as it costs a snapshot.
    const std::string& why_slowed(bool is_refused);
    // Decides whether the message shares a key. `is_stored`: it is a durable message or a job.
    Sealing plan_sealing(const std::string& topic, const gossip::Letter& letter,
                         std::span<const crypto::NodeId> recipients, std::size_t text_size,
                         bool is_stored) const;
    SharedKeys& shared_keys() { return shared_keys_; }
    const SharedKeys& shared_keys() const { return shared_keys_; }
    // For what takes too long for the loop's thread, on which it runs only if there is no other.
    void run_aside(const std::function<Background::Finish()>& work) const;

private:
    // Consecutive tickets of consecutive messages of one request.
    struct Waiting {
        Publisher* publisher;
        std::shared_ptr<ApiPublish> publish;
        std::size_t first_index;
        std::size_t count = 1;
        std::size_t accepted = 0;
    };
    struct Slowed {
        std::string text;
        Instant until{};
    };

    Uses uses_;
    std::array<std::size_t, gossip::PublishOptions::kPrograms> users_{};
    std::map<gossip::PublishTicket, Waiting> waiting_;  // by the first ticket
    std::map<gossip::PublishTicket, OnAccepted> on_accepted_;
    SharedKeys shared_keys_;
    Slowed slowed_by_;
    Slowed refused_for_;
};

}  // namespace hearsay::host
