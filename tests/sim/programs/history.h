#pragma once

#include <array>
#include <deque>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "daemon/gossip/types/replay.h"

// What has happened in a story, as an observer outside hearsay knows it.
namespace hearsay::sim {

struct Period {
    Instant from;
    Instant until = Instant::max();
};

// Whether any of them touches the time between these two.
inline bool touches(const std::vector<Period>& periods, Instant from, Instant until) {
    return std::ranges::any_of(
        periods, [&](const Period& one) { return one.from <= until && one.until >= from; });
}

inline bool is_open(const std::vector<Period>& periods) {
    return !periods.empty() && periods.back().until == Instant::max();
}

// Begins a period or ends the last one, unless that is so already.
inline void set_open(std::vector<Period>& periods, bool should_be_open, Instant now) {
    if (should_be_open && !is_open(periods)) periods.push_back({now});
    if (!should_be_open && is_open(periods)) periods.back().until = now;
}

struct HostHistory {
    crypto::NodeId id;
    std::vector<Period> down;     // from the beginning of a stop until the next start
    std::vector<Period> crashed;  // from a crash until the next link
    std::vector<Period> unlinked;  // from the first start until the first link
    std::vector<Period> leaf;     // by its settings, or as it has announced
    std::vector<Period> offline;  // it has started before its network; each is also a cut
    std::vector<Period> wrong_clock;
    std::vector<Period> paused;
    bool is_outcast = false;         // it is banned at some time
    std::uint64_t jobs_waiting = 0;  // by its own count at the end
};

struct MessageHistory {
    std::size_t publisher = 0;
    std::uint8_t connection = 0;
    std::string topic;
    std::optional<std::size_t> to;  // a host
    Instant published;
    Duration lifetime{};
    bool is_accepted = false;
    // When each host's engine has delivered it, first and last.
    std::map<std::size_t, Period> delivered{};
    bool is_routed = false;
    bool has_default_lifetime = false;
    // The `epoch` and `seq` that programs see, and the index in its id.
    std::optional<std::array<std::uint64_t, 3>> numbers{};

    // Of its first delivery there, or Instant::max().
    Instant arrival_at(std::size_t host) const;
    Instant expiry() const { return published + lifetime; }
    bool is_kept() const { return lifetime > std::chrono::hours(1); }
    // It outlives every story.
    bool lives_long() const { return lifetime >= std::chrono::hours(1); }
};

// A program that reads, over all its connections.
struct ReaderHistory {
    enum class Kind {
        plain,     // ends with its connection
        resuming,  // gives the id of its last message, as the libraries do
        durable,
        worker,
    };
    struct Message {
        std::size_t place = 0;               // among those that it has seen
        std::optional<Instant> confirmed{};  // and the daemon has answered
    };
    // Its time, like that of a gap, is when the daemon sent it.
    struct Receipt {
        std::size_t message = 0;
        Instant at;
        bool may_repeat = false;
        bool is_out_of_order = false;
    };
    struct Gap {
        Instant at;
        gossip::ReplayGap reason{};
    };

    Kind kind{};
    std::size_t host = 0;
    std::vector<std::string> patterns;
    bool in_order = false;
    Duration since{};
    std::optional<Instant> began{};  // once its subscription was answered
    bool has_ended = false;
    bool is_dismissed = false;  // a worker that takes no more jobs
    std::vector<Period> connected{};
    std::vector<Period> busy{};  // it does not read
    // The last time that it had no id to give, and resumed by age.
    std::optional<Instant> resumed_by_age{};
    std::vector<Receipt> receipts{};
    std::map<std::size_t, Message> seen{};  // of a subscriber: each message once
    std::vector<Gap> gaps{};

    bool reads(const std::string& topic) const;
    bool wants(const MessageHistory& message) const;
};

// So many attempts at a job are made: the default of a group.
inline constexpr std::size_t kJobAttempts = 5;

struct JobHistory {
    std::size_t starts = 0;
    std::optional<Instant> confirmed;
    bool is_reported = false;  // as failed or expired
    bool has_failed = false;
};

struct RequestHistory {
    std::size_t asker = 0;
    bool is_for_one = false;
    bool has_responder = false;  // one had been there for some seconds, and stayed
    Duration timeout = std::chrono::seconds(2);
    std::vector<std::size_t> to{};  // hosts; none: all
    std::size_t size = 0;           // of the request and of its replies, at least
    bool may_retry = false;
    std::optional<Duration> patience{};  // the asker cancels it after so long

    Instant asked{};
    std::map<std::size_t, std::size_t> runs{};  // by host
    std::set<std::size_t> dropped_on{};  // hosts where a responder has ended while it was running
    std::size_t answers = 0;
    std::set<crypto::NodeId> unstarted{};  // hosts at which, by their answer, nothing has run
    bool is_refused = false;               // so nothing has run anywhere
    std::optional<Instant> ended{};
    std::optional<Instant> cancelled{};
    std::optional<Instant> responder_told{};  // of the cancellation
};

// A program on each host sets one value, and watches those of all hosts.
struct WatcherHistory {
    struct Listing {
        Period period;
        bool is_current = false;  // by the host's sync state
        std::set<std::size_t> owners{};
    };

    std::size_t host = 0;
    std::vector<Listing> listings{};
};

// So long after a fault or an overload no host is in doubt (DELIVERY.md, "The guarantee").
inline constexpr Duration kCalmAfter = std::chrono::minutes(2);

struct History {
    Instant began;
    std::vector<HostHistory> hosts;
    std::vector<Period> cuts;             // of wires, and pauses
    std::vector<Period> splits;           // those of them in which a group may do a job twice
    std::vector<Period> noise;            // datagrams are lost, late or damaged, or a link is full
    std::vector<std::string> restricted;  // topics that an ACL has covered at some time
    std::optional<Instant> first_restriction;  // by a ban or an ACL
    std::optional<Instant> group_began;
    std::uint64_t routed_deliveries = 0;
    bool has_failing_jobs = false;
    Instant first_fault = Instant::max();  // anything but workers that come and go
    std::vector<MessageHistory> messages;
    std::deque<ReaderHistory> readers;
    std::map<std::size_t, JobHistory> jobs;  // by message
    std::vector<RequestHistory> requests;
    std::deque<WatcherHistory> watchers;

    // How often that job fails before it succeeds: one in ten does, and some of those too often.
    std::size_t failures_of(std::size_t message) const {
        return has_failing_jobs && message % 10 == 0 ? message / 10 % (kJobAttempts + 2) : 0;
    }

    JobHistory job(std::size_t message) const {
        return jobs.contains(message) ? jobs.at(message) : JobHistory{};
    }
    // Whether its publisher is banned, or its topic has an ACL, by now.
    bool is_restricted(const MessageHistory& message) const;
    // Whether that host has had it, or some host that has known of it has not crashed since.
    bool is_known(const MessageHistory& message, std::size_t host) const;
    // Whether a full host still has it.
    bool is_held(const MessageHistory& message) const;
    // Whether its host was not sent the message: as a leaf, or by a route while the reader was
    // away.
    bool may_be_spared(const MessageHistory& message, const ReaderHistory& reader) const;
    // Whether the host had first heard from a neighbour by then.
    bool is_covered(std::size_t host, Instant time) const;
    bool has_crash(Instant from, Instant until) const;
    // Whether a wire was cut or disturbed, or a host was down.
    bool has_fault(Instant from, Instant until) const;
    // Whether there was no such fault and no wrong clock within kCalmAfter before that time.
    bool is_calm(Instant time) const;

    std::string describe(Instant time) const;
    std::string describe(const ReaderHistory& reader) const;
    // A message, and when it reached that host.
    std::string describe(std::size_t number, std::size_t host) const;
};

}  // namespace hearsay::sim
