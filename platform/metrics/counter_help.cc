#include "platform/metrics/counter_help.h"

#include <string_view>
#include <utility>

namespace hearsay::platform {
namespace {

// The counters refused_* are labels of one metric, and need no text.
constexpr std::pair<std::string_view, const char*> kCounterHelp[] = {
    {"datagrams_received", "Number of UDP datagrams that this host has received."},
    {"bytes_received", "Size of the UDP datagrams that this host has received, in bytes."},
    {"datagrams_sent", "Number of UDP datagrams that this host has handed to the kernel."},
    {"bytes_sent", "Size of the UDP datagrams that this host has handed to the kernel, in bytes."},
    {"beacons_over_rate",
     "Number of discovery beacons that were ignored because too many arrived at once."},
    {"duplicates",
     "Number of chunks (datagram-sized parts of message batches) that this host received more than "
     "once."},
    {"batches_verified",
     "Number of message batches whose signature this host has checked and found valid."},
    {"messages_delivered",
     "Number of messages, requests and replies delivered on this host, including the internal "
     "messages with which hosts run queues and groups."},
    {"messages_published",
     "Number of messages, requests and replies that this host has sent, including the internal "
     "messages with which hosts run queues and groups."},
    {"chunks_sent",
     "Number of chunks (datagram-sized parts of message batches) sent to neighbours, including "
     "retransmissions."},
    {"chunks_repaired",
     "Number of chunks of message batches sent because a neighbour asked for them. A high rate "
     "means packet loss, or hosts that come and go."},
    {"chunks_wanted",
     "Number of missing message batches that this host has requested from neighbours."},
    {"packets_lost",
     "Number of packets that this host has considered lost and sent again. Above 1% of the "
     "datagrams sent, check the network."},
    {"batches_published", "Number of message batches that this host has signed."},
    {"prunes_sent",
     "Number of times this host has asked a neighbour to announce a publisher's messages instead "
     "of sending them."},
    {"grafts_sent",
     "Number of times this host has asked a neighbour to resume sending a publisher's messages. A "
     "steady rate means packet loss or overloaded hosts."},
    {"wants_early",
     "Number of message batches that this host requested while they were already on their way."},
    {"path_probes_sent",
     "Number of probes that this host has sent to find a path's maximum datagram size (MTU)."},
    {"paths_narrowed",
     "Number of times a link has fallen back to small datagrams because larger ones no longer "
     "arrived."},
    {"wants_unanswered",
     "Number of message batches that a neighbour announced, but did not send in time when asked."},
    {"sources_failed",
     "Number of times a neighbour has stalled while this host fetched a large message from it."},
    {"pieces_early",
     "Number of pieces of large messages that arrived before they could be verified, and were "
     "requested again."},
    {"store_evicted",
     "Number of message batches dropped from memory before they expired, so that late hosts may "
     "miss them (`limits.store`)."},
    {"kept_dropped", "Number of durable messages that were deleted to make room for newer ones."},
    {"dedup_evicted",
     "Number of message batch ids forgotten before they expired, which costs processor time "
     "(`limits.dedup_entries`)."},
    {"streams_evicted",
     "Number of publishers forgotten because their table was full, so that messages may be "
     "delivered twice (`limits.streams`)."},
    {"streams_given_up",
     "Number of missing sequence numbers of publishers that this host has stopped waiting for."},
    {"order_given_up",
     "Number of times this host has given up the order of messages for ordered subscribers, so as "
     "not to lose or delay them further."},
    {"members_evicted",
     "Number of members forgotten or refused because the member table was full "
     "(`limits.members`)."},
    {"candidates_evicted",
     "Number of addresses of possible peers forgotten because their table was full."},
    {"pending_evicted", "Number of unfinished handshakes dropped to make room for newer ones."},
    {"queue_dropped",
     "Number of chunks of message batches not sent because a neighbour's send buffer was full; the "
     "neighbour fetches them later."},
    {"partial_evicted",
     "Number of message batches that were discarded because some of their parts never arrived."},
    {"jams_doubted",
     "Number of times a neighbour has signalled congestion for so long that publishers stopped "
     "waiting for it."},
    {"accusers_doubted",
     "Number of times a member was ignored because it reported implausibly many failed hosts."},
    {"batches_missed",
     "Number of message batches that never reached this host, so that its subscribers got a gap."},
    {"hosts_outrun",
     "Number of times this host's publishers have stopped waiting for a host that stayed below the "
     "minimum rate."},
    {"became_leaf",
     "Number of times this host has become a leaf by itself, because its link was too slow for all "
     "messages."},
    {"became_full",
     "Number of times this host has changed back from an automatic leaf to receiving all "
     "messages."},
    {"leaf_tries",
     "Number of times this host, as an automatic leaf, has tested whether its link can carry all "
     "messages again."},
    {"links_opened", "Number of links to neighbours that this host has established."},
    {"links_lost", "Number of this host's links to neighbours that have ended."},
    {"handshakes_failed",
     "Number of this host's attempts to connect to another host that have failed. It rises while "
     "hosts are offline."},
    {"clock_refused_publish",
     "Number of messages that this host has refused to publish because its clock is too far from "
     "its neighbours' clocks."},
    {"direct_links_opened",
     "Number of direct links that this host has established for requests, replies and routed "
     "topics."},
    {"direct_sent",
     "Number of requests, replies and updates of queues sent over direct links, counted once for "
     "each recipient."},
    {"direct_flooded",
     "Number of requests, replies and updates of queues that were flooded because their direct "
     "link broke."},
    {"batches_routed", "Number of message batches that this host has published on routed topics."},
    {"routed_fetched",
     "Number of message batches of routed topics that this host has sent to a host that asked for "
     "them."},
    {"routed_flooded",
     "Number of message batches of routed topics that were flooded because a host that needed them "
     "was unreachable."},
};

}  // namespace

std::string counter_help(const std::string& counter) {
    for (const auto& [name, help] : kCounterHelp)
        if (name == counter) return help;
    return "Counter of a newer daemon, which COUNTERS.md in that daemon's manual describes.";
}

}  // namespace hearsay::platform
