#pragma once

#include "daemon/messaging/durable/subscriber.h"
#include "daemon/messaging/queues/queues.h"
#include "daemon/messaging/requests/questions.h"

namespace hearsay::host {

// What lies between one host's engine and its programs: subscriptions, groups, queues and requests.
// Like the engine it has no socket, clock or file, so the simulator runs it as it is.
//
// How to drive it: pass on the engine's deliveries and events, which are only queued. At the end of
// each turn call end_turn(), and save what the three Persistent parts say is due. Call serve() in a
// turn of its own when has_work() or at next_deadline(), as the node cannot be asked for anything
// while it delivers.
class Messaging {
public:
    static constexpr Duration kHousekeepingInterval = std::chrono::seconds(10);

    // `now` and `disk` outlive this. Only a host without a network may have no disk.
    Messaging(NodePort& node, const ApiClock& now, QueueDisk* disk)
        : node_(node), now_(now), disk_(disk) {}
    Messaging(const Messaging&) = delete;
    Messaging& operator=(const Messaging&) = delete;

    // Returns whether it is a message for subscribers, and no request, reply or update of a group.
    // Subscribers read it from the store.
    bool handle_delivery(const gossip::Delivery& delivery);
    void handle_event(const gossip::Event& event);
    // The program has gone. Its Subscriber removes itself.
    void remove(const Program& program);

    // The daemon stops, and has used `spent` of its time for that. Precondition: the node has not
    // been told yet.
    void leave(Duration spent = {}) {
        questions_.leave();
        groups_.leave();
        queues_.leave(spent);
    }

    // It takes effect with the next serve(). See docs/decisions/services.md#draining.
    void set_draining(bool is_draining) { dispatch_.is_draining = is_draining; }

    bool has_work() const {
        return questions_.has_work() || groups_.has_work() || queues_.has_work() ||
               dispatch_.workers.has_news();
    }
    void serve();
    std::optional<Instant> next_deadline() const;
    // Wakes the programs for which there is more, and tells the node which topics are read here.
    void end_turn();
    // To be called every kHousekeepingInterval.
    void keep_house();

    JobBudget& job_budget() { return dispatch_.budget; }
    MemberNames& names() { return names_; }
    Feed& feed() { return feed_; }
    const Feed& feed() const { return feed_; }
    QueueGroups& groups() { return groups_; }
    DurableQueues& queues() { return queues_; }
    WorkerConnections& workers() { return dispatch_.workers; }
    const WorkerConnections& workers() const { return dispatch_.workers; }
    Questions& questions() { return questions_; }

private:
    void tell_patterns();

    NodePort& node_;
    const ApiClock& now_;
    QueueDisk* disk_;
    MemberNames names_{node_, now_};
    Feed feed_{node_, now_};
    Dispatch dispatch_{node_, now_};
    QueueGroups groups_{node_, feed_, names_, dispatch_};
    DurableQueues queues_{node_, now_, disk_, feed_, names_, dispatch_};
    Questions questions_{node_, names_, now_};
};

// Whether the event says that its member has failed, left or been banned.
bool is_end_of_member(gossip::EventKind kind);

}  // namespace hearsay::host
