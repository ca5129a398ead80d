#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "base/time.h"
#include "daemon/gossip/messages/flow/backpressure.h"
#include "daemon/gossip/messages/flow/fetch.h"
#include "daemon/gossip/messages/flow/throttle.h"
#include "daemon/gossip/messages/publish/mixing.h"
#include "daemon/gossip/messages/publish/publish_queue.h"
#include "daemon/gossip/store/busy_topics.h"
#include "daemon/gossip/types/outputs.h"
#include "daemon/gossip/types/snapshot.h"
#include "wire/limits.h"

namespace hearsay::gossip {

// How fast this node publishes while others speak who say little. A publisher that is only held
// back by room takes every processor of the network, and then the message of anybody else waits for
// one at each hop. So who says much watches how late the others' messages come, and slows down
// until they are in time: LEDBAT (RFC 6817) for a flood, with messages in place of packets.
//
// Late is measured as there: by the time a message says it was made and the clock here, against the
// least difference of the last minutes, so clocks need not agree. It counts from publishers that
// say less than a kQuieter-th of what we say; two who both say much do not make way for each other.
// While nobody else speaks nothing is slowed. When somebody quieter speaks up we do not wait until
// messages are late, as ten would be by then, but soon go on at kFirstShare and see. Who begins to
// publish while somebody does begins slowly, as each of the first messages costs most (Tree).
//
// Messages may be late through no fault of ours, on a radio link or from a busy host, and a member
// may date them wrongly. That slows us down to kRateMin, which no host notices, and no further.
// Bounds: kPublishersMax others, the one not heard for longest forgotten.
class PublishPace {
public:
    static constexpr std::size_t kPublishersMax = 32;
    static constexpr std::size_t kQuieter = 8;
    // On average: single ones are late on every busy host, and to obey each of them cost two thirds
    // of the rate.
    static constexpr Duration kLateAfter = std::chrono::microseconds(2500);
    static constexpr double kWeight = 0.1;    // of one message in that average
    static constexpr double kShareMin = 0.8;  // that is left of the rate in one step
    // What is later than this an outage has held up, or a clock was put right.
    static constexpr Duration kNotOursAfter = std::chrono::seconds(1);
    static constexpr Duration kStep = std::chrono::milliseconds(100);
    static constexpr Duration kHeardFor = std::chrono::seconds(2);
    // The least difference is that of this span and the one before.
    static constexpr Duration kLeastFor = std::chrono::minutes(1);
    // Bytes of messages a second: some 18,000 messages of 100 bytes.
    static constexpr double kRateMin = 2e6;
    static constexpr double kBeginner = 50e3;    // bytes, lately: who has said less only begins
    static constexpr double kFirstShare = 0.5;   // of the rate so far, when a quieter one speaks up
    static constexpr double kFirstGrowth = 1.1;  // a step, until messages have been late
    // In its place, for a step in which no other host has published: nobody can have been delayed.
    static constexpr double kSilentGrowth = 16;
    static constexpr double kGrowth = 1.05;      // a step from then on
    // So long somebody speaks before we know that it will not say as much as we do.
    static constexpr Duration kKnownAfter = std::chrono::milliseconds(50);
    // Bytes, lately. It takes a steady 2.9 MB a second, four times what a narrow link carries.
    static constexpr double kStreaming = 4 << 20;

    // A batch of another publisher has come first from somebody.
    void note_heard(const crypto::NodeId& publisher, std::uint64_t created_ms, std::size_t bytes,
                    Now now);
    void note_published(std::size_t bytes, Instant now, bool is_large = false);
    // Whether somebody was heard since then who says little beside this node or a third.
    bool has_quiet(Instant since, Instant now) const;
    // Whether this node publishes much, and makes way for nobody.
    bool is_streaming(Instant now) const;
    // Before that the next batch waits.
    Instant next_at() const { return next_at_; }
    // Bytes a second; nullopt: as fast as there is room.
    std::optional<double> rate() const { return rate_; }

private:
    struct Other {
        crypto::NodeId id;
        std::int64_t least_ms = INT64_MAX;  // their clock behind ours, and the way
        std::int64_t least_before_ms = INT64_MAX;
        Instant least_since;
        Instant speaks_since;  // without a pause of kHeardFor
        Instant heard_at;
        double bytes = 0;  // lately: what is a second old counts half
    };

    Other& other_of(const crypto::NodeId& publisher, Instant now);
    bool is_quiet(const Other& other, Instant now) const;
    void end_step_if_due(Instant now);

    std::vector<Other> others_;
    std::optional<double> rate_;
    bool has_slowed_ = false;  // since rate_ was set
    Instant next_at_{};
    Instant published_at_{};
    std::optional<Instant> large_at_;  // large messages are not paced
    double own_bytes_ = 0;      // lately, as of published_at_
    Instant heard_at_{};        // anybody
    Instant quiet_heard_at_{};  // somebody quieter than us
    Instant step_since_{};
    double step_bytes_ = 0;  // published in this step
    double late_ = 0;        // seconds: the moving mean of their messages
    bool has_heard_ = false;  // any of them in this step
};

// What the PublishGate has to know of routes, before a batch has one.
class PublishRoutes {
public:
    // The most that Draft::follows and Draft::run_seq add to a body. 0: this run has not routed.
    virtual std::size_t added_bytes_max() const = 0;
    // The hosts whose links have no room.
    virtual std::vector<crypto::NodeId> slow_members(Instant now) = 0;
    // Whether a route would take the draft to that one of them.
    virtual bool sends_to(const Draft& draft, const crypto::NodeId& host) const = 0;
    // Whether there is a route for it, which has carried the last batch that it was asked to.
    virtual bool has_route(const Draft& draft) const = 0;
    // The same number for drafts that would go to the same hosts.
    virtual std::uint64_t group_of(const Draft& draft) const = 0;

protected:
    ~PublishRoutes() = default;
};

// Whether what waits in the PublishQueue may be signed now, and if not, why: flood.rate, the pace
// beside quiet publishers, the large message before it, a slow host, or room at the neighbours.
//
// flood.rate is paid afterwards, by the bytes that links have really sent of this node's messages:
// every copy, header and repair. Links never wait for it, so nothing that was accepted, here or
// elsewhere, can expire behind it.
//
// While something is held, short batches of other topics pass all the same: an alarm beside a flood
// of logs. They are paid for too, and only kPassesMax pass for each batch that leaves in its turn.
//
// A slow member of a route holds only the programs that have something for it, and the flood only
// those that have something to flood.
class PublishGate {
public:
    static constexpr std::size_t kPassesMax = 64;
    // A slow host can hold a turn for many seconds: one more may pass in each such time.
    static constexpr Duration kPassInterval = std::chrono::milliseconds(100);
    // So long after a hold the links may still be full of what came before it.
    static constexpr Duration kCrowdedFor = std::chrono::milliseconds(100);
    // Who has said little so long ago may do so again: alarms are rare.
    static constexpr Duration kQuietFor = std::chrono::minutes(10);
    // Before it is seen again whether the neighbours have room; an ack usually comes first.
    static constexpr Duration kLookPause = std::chrono::milliseconds(10);
    // Of flood.rate: what may be saved up, and the debt beyond which no more is queued.
    static constexpr Duration kSavedMax = std::chrono::milliseconds(100);
    static constexpr Duration kDebtMax = std::chrono::seconds(3);

    PublishRoutes* routes = nullptr;

    PublishGate(Core& core, PublishPace& pace, Backpressure& backpressure, Fetch& fetch,
                Throttle& throttle, Mixing& mixing);
    // flood.rate or the limits may have changed.
    void configure();

    // False: there is no room.
    bool push(std::string_view topic, ByteView payload, std::uint32_t lifetime_ms,
              const PublishOptions& options, PublishTicket ticket, Now now);
    // The next batch to sign.
    std::optional<Draft> take(Instant now);
    bool is_empty() const { return queue_.is_empty(); }
    // When flood.rate has paid for all that has been sent.
    Instant paid_up_at() const { return paid_at_ + debt(); }
    // That may have made room.
    void handle_links_flushed(Instant now);
    std::optional<Instant> next_deadline() const;
    WaitingSnapshot snapshot(Instant now) const;

private:
    struct Hold {
        WaitingSnapshot::Reason reason;
        Instant look_at;
        std::optional<crypto::NodeId> slow_host{};
        bool is_for_route = false;
    };

    bool may_widen(const Draft& draft, Instant now);
    std::optional<Draft> take_in_turn(Instant now);
    void note_turn(const Draft& batch, Instant now);
    void pay(Instant now);
    Duration debt() const;
    std::optional<Hold> find_hold(Instant now);
    std::optional<Hold> find_hold_of_flood(Instant now);
    std::optional<Hold> find_hold_of_programs(const std::optional<Hold>& of_flood, Instant now);
    bool has_routed() const { return routes != nullptr && routes->added_bytes_max() > 0; }

    Core& core_;
    PublishQueue queue_;
    PublishPace& pace_;
    Backpressure& backpressure_;
    Fetch& fetch_;
    Throttle& throttle_;
    Mixing& mixing_;
    std::optional<Hold> hold_;
    std::optional<Instant> held_at_;
    std::vector<crypto::NodeId> slow_;     // slow_members() at the last look
    std::vector<crypto::NodeId> awaited_;  // those that have had no room since this round began
    Instant slow_at_ = Instant::min();     // when single programs were last held
    bool is_flood_held_ = false;           // at the last look
    bool has_slipped_through_ = false;     // a batch without a route has left since it was held
    std::optional<Instant> passed_at_;
    BusyTopics busy_;         // by what has left in its turn
    std::size_t passes_ = 0;  // since the last turn
    double owed_ = 0;         // bytes, as of paid_at_; below zero: saved up
    Instant paid_at_{};
    // What EarlyRelease has been charged for other hosts: batches, and bytes of any kind.
    std::uint64_t verified_ = 0;
    std::uint64_t received_ = 0;
};

}  // namespace hearsay::gossip
