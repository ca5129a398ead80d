#pragma once

#include "daemon/gossip/messages/backpressure.h"
#include "daemon/gossip/messages/fetch.h"
#include "daemon/gossip/messages/publishing.h"

namespace hearsay::gossip {

// Whether what waits in the PublishQueue may be signed now, and if not, why: flood.rate, the pace
// beside quiet publishers, the large message before it, or room at the neighbours.
//
// flood.rate is paid afterwards, by the bytes that links have really sent of this node's messages:
// every copy, header and repair. Links never wait for it, so nothing that was accepted, here or
// elsewhere, can expire behind it.
//
// While something is held, short batches of other topics pass all the same: an alarm beside a flood
// of logs. They are paid for too, and only kPassesMax pass for each batch that leaves in its turn.
class PublishGate {
public:
    static constexpr std::size_t kPassesMax = 64;
    // So long after a hold the links may still be full of what came before it.
    static constexpr Duration kCrowdedFor = std::chrono::milliseconds(100);
    // Who has said little so long ago may do so again: alarms are rare.
    static constexpr Duration kQuietFor = std::chrono::minutes(10);
    // Before it is seen again whether the neighbours have room; an ack usually comes first.
    static constexpr Duration kLookPause = std::chrono::milliseconds(10);
    // Of flood.rate: what may be saved up, and the debt beyond which no more is queued.
    static constexpr Duration kSavedMax = std::chrono::milliseconds(100);
    static constexpr Duration kDebtMax = std::chrono::seconds(3);

    PublishGate(Core& core, PublishQueue& queue, PublishPace& pace, Backpressure& backpressure,
                Fetch& fetch);
    // flood.rate may have changed.
    void configure();

    bool has_room(std::string_view topic, std::size_t payload_size) const;
    // The next batch to sign.
    std::optional<PublishQueue::Batch> take(Instant now);
    // That may have made room.
    void handle_links_flushed(Instant now);
    std::optional<Instant> next_deadline() const;
    WaitingSnapshot snapshot(Instant now) const;

private:
    struct Hold {
        WaitingSnapshot::Reason reason;
        Instant look_at;
    };

    void pay(Instant now);
    Duration debt() const;
    std::optional<Hold> find_hold(Instant now);

    Core& core_;
    PublishQueue& queue_;
    PublishPace& pace_;
    Backpressure& backpressure_;
    Fetch& fetch_;
    std::optional<Hold> hold_;
    std::optional<Instant> held_at_;
    std::optional<Instant> passed_at_;
    std::string last_topic_;  // that left in its turn
    std::size_t passes_ = 0;  // since then
    double owed_ = 0;         // bytes, as of paid_at_; below zero: saved up
    Instant paid_at_{};
};

}  // namespace hearsay::gossip
