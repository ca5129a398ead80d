#pragma once

#include "daemon/gossip/engine/departure.h"
#include "daemon/gossip/engine/engine.h"
#include "daemon/gossip/engine/forgetting.h"
#include "daemon/gossip/engine/previous_run.h"
#include "daemon/gossip/engine/saved_deliveries.h"
#include "daemon/gossip/engine/saved_state.h"
#include "daemon/gossip/messages/flow/congestion.h"
#include "daemon/gossip/messages/flow/queue_watch.h"
#include "daemon/gossip/messages/publish/direct_letters.h"
#include "daemon/gossip/messages/publish/publishing.h"
#include "daemon/gossip/messages/repair/auto_leaf.h"
#include "daemon/gossip/messages/repair/gaps.h"
#include "daemon/gossip/messages/repair/inventory.h"
#include "daemon/gossip/messages/repair/repair.h"
#include "daemon/gossip/messages/repair/start_queries.h"
#include "daemon/gossip/neighbour/local_health.h"
#include "daemon/gossip/neighbour/pings.h"
#include "daemon/gossip/overlay/beacons.h"
#include "daemon/gossip/overlay/overlay.h"
#include "daemon/gossip/overlay/refused_hosts.h"
#include "daemon/gossip/overlay/scan.h"
#include "daemon/gossip/overlay/sweep.h"
#include "daemon/gossip/paths/announced_addresses.h"
#include "daemon/gossip/paths/path_selector.h"
#include "daemon/gossip/routes/fetcher.h"
#include "daemon/gossip/routes/router.h"
#include "daemon/gossip/statements/access/keeping.h"
#include "daemon/gossip/statements/access/secrets.h"
#include "daemon/gossip/statements/clock.h"
#include "daemon/gossip/statements/membership/failure_reports.h"
#include "daemon/gossip/statements/sync/member_catalog.h"
#include "daemon/gossip/statements/sync/sync_state.h"
#include "daemon/gossip/statements/values/board.h"

namespace hearsay::gossip {

// The parts of the engine in order of dependence, each knowing only those above it, and the
// routes between them: the way of a datagram and of time, and what a link that comes or goes means
// to each. Engine is its face for the host.
struct Engine::Parts {
    Parts(EngineSetup setup, Now now);
    MessageParts message_parts() {
        return {links, store,        streams, records, membership, desk,     keeping,
                tree,  backpressure, fetch,   pace,    filters,    forbidden};
    }

    void begin(Now now);
    void handle_sealed(const NetworkPath& path, ByteView datagram, Now now);
    void handle_plaintext(Link& link, Channel& channel, const wire::Sealed& packet,
                          ByteView plaintext, Now now);
    void handle_frame(Link& link, Channel& channel, const wire::Frame& frame, Now now);
    // False: the packet is not to be acknowledged (neighbour/bundles.h).
    bool handle_fragment(Link& link, wire::Codec& codec, ByteView bytes, Now now);
    void handle_extra(Link& link, wire::Extra extra, ByteView bytes, Now now);
    bool handle_delivery_extra(Link& link, wire::Extra extra, ByteView bytes, Instant now);
    void handle_filter(Link& from, Filter filter, Instant now);
    void handle_listing(const Link& from, const Listing& listing, Instant now);
    void handle_have(Link& from, const wire::Have& have, Now now);
    void follow_mode(Now now);
    void handle_past_record(Link& from, ByteView bytes, Now now);
    void handle_roll(const Link& from, wire::Extra extra, ByteView bytes);
    bool may_try(const crypto::NodeId& outcast) const;
    void try_outcast(Link& link, Now now);
    void judge_trials(Now now);
    void pause_dialling(Now now);
    void enforce_decisions(Now now);
    void handle_ack(Link& link, Channel& channel, const wire::Ack& ack, Instant now);
    void handle_heartbeat(Link& link, const wire::Heartbeat& heartbeat, Now now);
    void handle_close(Link& link, const wire::Close& close, Now now);
    void handle_unsealed(wire::PacketType type, const NetworkPath& path, ByteView datagram,
                         Now now);
    void handle_beacon(const Endpoint& from, ByteView datagram, Now now);
    void apply(const VerifyDesk::Claim& claim, bool is_valid, Now now);
    void handle_timeout(Now now);
    void run_commands(Now now);
    void run_publishes(Now now);
    void take_route_letter(const crypto::NodeId& sender, ByteView payload);
    void run_routes(Now now);
    void rekey(Now now);
    void watch_clock(Now now);
    // Carries from part to part what the last input caused.
    void settle(Now now);
    void handle_closed(Instant now);
    std::optional<Instant> find_deadline() const;
    void open_link(Established established, Now now);
    void open_direct_link(Established established, Instant now);
    std::vector<Endpoint> direct_addresses(const Member& member, Instant now) const;
    void refuse_link(Established established, Now now);
    void refuse_too_old(Established established, Now now);
    void introduce(Link& link, Now now);
    bool is_linked_elsewhere(const Identity& answer, std::uint64_t epoch, Instant now);
    void list_as_linked(Link& link, Instant now);
    void learn_addresses(const crypto::NodeId& id, Instant now);
    void announce_addresses(Instant now);

    Core core;
    ChunkStore store;
    Streams streams;
    Records records;
    Membership membership;
    Links links;
    Pings pings;
    FailureReports failure_reports{core, links, membership};
    VerifyDesk desk;
    Handshakes handshakes{core, desk};
    DirectLinks direct_links{core, handshakes, desk};
    Keeping keeping;
    Secrets secrets;
    Board board;
    Kept kept;
    MemberCatalog member_catalog{core, records, membership, keeping};
    SyncState sync{core, links, membership, {&member_catalog, &keeping, &board, &kept}};
    Tree tree;
    Backpressure backpressure;
    Fetch fetch;
    Offers offers{core, store, links};
    PublishPace pace;
    Throttle throttle{core};
    LeafFilters filters{core, links, store, streams, membership, keeping};
    Forbidden forbidden{core, streams, keeping};
    Congestion congestion{core, links, store, tree, filters, throttle, backpressure};
    QueueWatch queue_watch{links, congestion};
    Mixing mixing{core, links, membership, keeping};
    Deliverer deliverer;
    Spread spread;
    Intake intake;
    Repair repair;
    Inventory inventory{core, message_parts(), repair};
    Gaps gaps{core, message_parts(), repair, deliverer.history()};
    StartQueries start_queries;
    AutoLeaf auto_leaf{core, message_parts(), repair};
    Beacons beacons;
    Overlay overlay;
    RefusedHosts refused_hosts{membership};
    Sweep sweep;
    Scan scan;
    AnnouncedAddresses announced;
    PathSelector paths{core, links, membership, handshakes};
    Forgetting forgetting{core, links, membership, overlay};
    PreviousRun previous_run{core, streams, deliverer, overlay};
    SourceBuckets sources;
    wire::FrameArena arena;
    wire::Bundle bundle;  // scratch

    // Commands: they act at the next timeout.
    PublishGate gate{core, pace, backpressure, fetch, throttle, mixing};
    DirectLetters direct{core, direct_links, membership, keeping, gate, deliverer};
    Wants wants;
    RouteTable route_table{core, links, membership, keeping, board, streams.progress(), wants};
    RouteCarrier route_carrier{core, message_parts(), intake, direct_links, direct, route_table};
    RouteServer route_server{core, message_parts(), deliverer.history(), route_carrier};
    RouteFetcher route_fetcher{core,        message_parts(), intake,       deliverer.history(),
                               route_table, wants,           route_carrier};
    Router router{core,      membership,  board,         mixing,
                  inventory, route_table, route_carrier, route_server};
    std::vector<std::pair<crypto::NodeId, RouteLetter>> route_letters;  // for the next timeout
    PublishTicket last_ticket = 0;
    std::optional<std::vector<config::Tag>> tags;
    std::optional<std::string> name;
    std::vector<crypto::NodeId> disconnects;
    bool secrets_changed = false;
    Departure departure{core, message_parts(), gate,   direct, route_carrier,
                        kept, inventory,       overlay};
    bool is_due_now = false;  // a command waits: the deadline is now

    std::map<crypto::NodeId, Instant> trials;          // neighbours that are out, and until when
    static constexpr std::size_t kRollPartsMax = 256;  // that the host has yet to take
    std::optional<std::uint64_t> roll_since_day;
    RollNews roll_news;

    std::uint64_t decided = 0;  // the digest of the decisions that the other parts go by
    std::uint64_t last_epoch = 0;
    Instant last_call;
    bool is_deadline_known = false;   // nothing has changed since `deadline` was found
    std::optional<Instant> deadline;
    std::optional<Instant> expected;  // when handle_timeout() is due
    std::optional<bool> skew_found;   // of the clock, once for the publishes between two inputs
    Instant clock_told_at;
    ClockWatch clock_watch;
    LocalHealth health;
};

}  // namespace hearsay::gossip
