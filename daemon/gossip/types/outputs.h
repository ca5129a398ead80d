#pragma once

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/endpoint.h"
#include "base/time.h"
#include "daemon/gossip/types/letter.h"
#include "wire/frame.h"

// What the engine asks of the world. Spans and views live until the next call that changes the
// engine; the caller acts on all of them before that.
namespace hearsay::gossip {

// `to` may be a multicast group: then `to.scope` is the index of the interface to send on, for
// IPv4 too.
struct Transmit {
    Endpoint to;
    ByteView datagram;
    Endpoint from{};        // this host's address; unspecified: the one that `to` last sent to
    bool is_alone = false;  // the kernel must not segment it from one buffer with others
};

using VerifyTicket = std::uint64_t;
// Names a command whose answer comes as an event.
using PublishTicket = std::uint64_t;

// A signature to check, owning its bytes: it may travel to a worker thread. The verdict comes
// back with Engine::handle_verified, in any order; a verdict that is never brought back holds
// one place in the verify budget until its deadline.
struct VerifyJob {
    VerifyTicket ticket = 0;
    crypto::NodeId signer;
    Bytes message;
    crypto::Signature signature;
};

// Bytes that replace or extend a file from an offset on.
struct Patch {
    std::size_t offset = 0;
    Bytes bytes;
};

// A message for local subscribers. Each is delivered at most once by this process.
struct Delivery {
    MessageId id;
    crypto::NodeId publisher;
    std::uint64_t epoch = 0;
    std::uint64_t seq = 0;
    std::string_view topic;
    ByteView payload;
    WallTime created;
    std::uint32_t lifetime_ms = 0;
    const Letter* letter = nullptr;  // for some hosts, a question or an answer; null: none of them
    std::uint8_t hops = 0;        // links crossed; 0: published here
    bool may_repeat = false;      // the last stop was no clean one and this is older than the start
    bool is_direct = false;       // it has come on a direct link, and has no number
    bool is_signed = true;        // else only that link vouches for its publisher
    bool has_default_lifetime = false;  // wire::kFlagDefaultLifetime
    // Of a kept message: what its publisher was called, and which of the kept messages it is that
    // this host has delivered, from 1 in each of its own epochs.
    std::string_view publisher_name{};
    std::uint64_t kept_epoch = 0;
    std::uint64_t kept_number = 0;
    bool changes_topic = false;  // the message before it in its batch has another, or other headers
    ByteView body_headers{};
    // If this host was spared it, as an automatic leaf or by a route, and has fetched it for a
    // later reader: when the flood would have brought it. It is not for readers that began after
    // that.
    Instant spared_at = Instant::max();
    // For an ordered reader: it has already had a later message of this publisher.
    bool is_out_of_order = false;
    // `epoch` and `seq` are those of one stream. A publisher that has routed also numbers its
    // batches across its streams. 0: it has not.
    std::uint64_t run_seq = 0;

    // What programs see. A route of 0.6.0 may have no such numbers, and then needs its own epoch.
    std::uint64_t shown_epoch() const {
        return run_seq != 0 ? wire::run_of(epoch) : epoch & ~wire::kLetterEpoch;
    }
    std::uint64_t shown_seq() const { return run_seq != 0 ? run_seq : seq; }
    // Encoded: headers.h.
    ByteView headers() const {
        return letter != nullptr && !letter->headers.empty() ? ByteView(letter->headers)
                                                             : body_headers;
    }
};

// Consecutive messages of one batch that differ only in their index and payload. A busy host has
// hundreds in a row, and decides once what to do with them.
struct DeliveryRun : std::span<const Delivery> {
    DeliveryRun(const Delivery& one) : span(&one, 1) {}
    DeliveryRun(span all) : span(all) {}

    // The longest at the start of these, which are not empty.
    static DeliveryRun first_of(span deliveries) {
        const auto breaks = [](const Delivery& before, const Delivery& next) {
            return next.changes_topic || next.id.index != before.id.index + 1 ||
                   next.letter != before.letter || next.id.uid != before.id.uid;
        };
        const auto last = std::adjacent_find(deliveries.begin(), deliveries.end(), breaks);
        return last == deliveries.end() ? deliveries : span(deliveries.begin(), last + 1);
    }
};

enum class EventKind : std::uint8_t {
    accepted,          // ticket, id: a publish is on its way
    member_joined,     // first seen, or back after it had left or failed
    member_updated,    // name, address, tags or mode changed; `text` says why this host's mode has
    member_suspected,  // by `other`
    member_failed,     // by `other`, `text` says why
    member_left,
    link_up,
    link_lost,           // `text` says why
    duplicate_identity,  // somebody else uses our key, at `at`
    equivocation,        // `member` signed two batches with one number
    clock_skew,          // our wall clock is far from the neighbours' median; `text` has the amount
    pinged,              // ticket, round_trip: what Engine::ping() asked
    duplicate_name,      // `member` and `other` live under one name, `text`; told by the host
    slow_link,
    banned,          // `member` was put out of the network
    admitted,        // it was let in
    overruled,       // keepers that were apart have decided about the roles of `member`: `text`
    value_changed,   // of `member`, the key is `name`: set, changed or unset; for the host alone
    value_restored,  // neighbours held a newer one of this host than its disk; the key is `text`
    withdrawn,       // the kept message `id` of `member` has ended early; the topic is `text`
    // `text` says what else the keeper has: roles of `member` or a copy of the key made there, a
    // rule for topics, the invitation `other`, a step of a change of the secret.
    decided,
    messages_missed,  // `missed`, published by `member`, have not arrived and nobody offers them
    member_recalled,  // a record of the past has added or changed `member`; for the host alone
    requests_missed,  // requests or replies of `member` have not arrived; for the host alone
    sync_changed,     // Engine::sync() returns something else; for the host alone
    link_moved,       // the link with `member` now leads to `at`; for the host alone
    offload_failed,   // segmented datagrams to `at` are lost; for the host alone
};

std::string_view name_of(EventKind kind);

// Batches of one stream that this host has not received.
struct MissedBatches {
    std::uint64_t epoch = 0;
    wire::NumberRange within;    // the lowest and the highest of their numbers
    std::uint64_t batches = 0;
    std::uint64_t messages = 0;  // at least; 0 if they may all have been for other hosts
    bool was_offline = false;    // they expired while this host was not running
    std::vector<std::string> topics{"*"};  // patterns that cover theirs
    // If set, they are older than that, and only readers that have asked for them since get a gap.
    std::optional<Instant> asked_at{};
    bool had_expired = false;  // by then, so only those of them that resume get it
};

struct Event {
    EventKind kind{};
    crypto::NodeId member;
    crypto::NodeId other;          // zero when there is none
    Endpoint at;
    std::uint64_t ticket = 0;      // accepted, pinged
    MessageId id;                  // accepted
    std::uint32_t count = 1;       // accepted: with the FurtherPayloads, whose ids follow
    bool is_direct = false;        // accepted: it goes on direct links, which lose nothing
    Bytes batch;                   // accepted, of the first in a batch of jobs: portable_batch.h
    // accepted, of the first in any batch of messages: its header's. `name` is its first topic.
    std::uint64_t epoch = 0;
    std::uint64_t seq = 0;
    std::string name;              // of the member, as it calls itself: member_*, equivocation
    std::string text;
    std::optional<Duration> round_trip;  // pinged; nullopt: no answer
    MissedBatches missed{.within = {}, .topics = {}};  // messages_missed; others allocate nothing
    // decided, banned, admitted: the account on the keeper's host that has ordered it, as that host
    // claims. Empty if it names none.
    std::string user;
};

struct Outputs {
    std::span<const Transmit> transmits;
    std::span<VerifyJob> verifications;   // may be moved from
    std::span<const Delivery> deliveries;
    std::span<const Event> events;

    bool is_empty() const {
        return transmits.empty() && verifications.empty() && deliveries.empty() && events.empty();
    }
};

}  // namespace hearsay::gossip
