#include "config/keys.h"

#include <algorithm>

namespace hearsay::config {
namespace {

constexpr bool kReloadable = true;
constexpr bool kFixed = false;

constexpr std::uint64_t kKiB = 1 << 10;
constexpr std::uint64_t kMiB = 1 << 20;
constexpr std::uint64_t kGiB = 1 << 30;
constexpr std::uint64_t kTiB = kGiB << 10;

constexpr Bound kNoBound{0, 0};
constexpr Bound between(Duration least, Duration most) {
    return {static_cast<std::uint64_t>(least.count()), static_cast<std::uint64_t>(most.count())};
}

constexpr std::uint64_t kPathSizeMax = 4095;       // PATH_MAX less the final zero
constexpr std::uint64_t kSocketPathSizeMax = 107;  // sun_path of unix(7), less the final zero

constexpr Key kKeys[] = {
    {"node", "name", Kind::text, {0, 63}, kFixed,
     [](Config& c) -> Field { return &c.node.name; },
     "This host's name in the network, of A-Z a-z 0-9 . _ and -. Empty: the hostname."},
    {"node", "state_dir", Kind::text, {1, kPathSizeMax}, kFixed,
     [](Config& c) -> Field { return &c.node.state_dir; },
     "Directory of the identity key, the network file and other persistent state. An absolute "
     "path."},
    {"node", "tags", Kind::tags, {0, 16}, kReloadable,
     [](Config& c) -> Field { return &c.node.tags; },
     "Self-declared labels that every member sees, such as { app = \"web\" }. A key has 1 to 32 "
     "of a-z 0-9 . _ and -, a value at most 128 bytes; all together at most 600."},

    {"network", "file", Kind::text, {0, kPathSizeMax}, kFixed,
     [](Config& c) -> Field { return &c.network.file; },
     "File that holds the join token of the network. An absolute path. Empty: the file "
     "\"network\" in node.state_dir."},
    {"network", "keeper", Kind::text, {0, 52}, kFixed,
     [](Config& c) -> Field { return &c.network.keeper; },
     "Public admin (keeper) key that this host trusts, as hearsay network keeper prints it. "
     "Needed only for a network that was created without one. Empty: not set."},

    {"listen", "addresses", Kind::names, {1, 16}, kFixed,
     [](Config& c) -> Field { return &c.listen.addresses; },
     "Addresses to receive on, without port. \"::\" alone serves every IPv6 and IPv4 address of "
     "the host."},
    {"listen", "port", Kind::count, {0, 65535}, kFixed,
     [](Config& c) -> Field { return &c.listen.port; },
     "UDP port. 0 picks a free one, for tests only."},
    {"listen", "receive_buffer", Kind::size, {64 * kKiB, 256 * kMiB}, kFixed,
     [](Config& c) -> Field { return &c.listen.receive_buffer; },
     "Requested size of the socket's receive buffer. The kernel may grant less."},
    {"listen", "send_buffer", Kind::size, {64 * kKiB, 256 * kMiB}, kFixed,
     [](Config& c) -> Field { return &c.listen.send_buffer; },
     "Requested size of the socket's send buffer. The kernel may grant less."},
    {"listen", "offload", Kind::flag, kNoBound, kFixed,
     [](Config& c) -> Field { return &c.listen.offload; },
     "Pass many datagrams to and from the kernel in one buffer (UDP GSO and GRO). Turn it off for "
     "a driver or tunnel that loses them."},

    {"discovery", "seeds", Kind::hosts, {0, 256}, kReloadable,
     [](Config& c) -> Field { return &c.discovery.seeds; },
     "Hosts to connect to, as \"name\", \"192.0.2.1:4327\" or \"[2001:db8::1]:4327\". Names are "
     "resolved repeatedly, so their addresses may change. Needed only for hosts that multicast "
     "does not reach."},
    {"discovery", "beacon", Kind::flag, kNoBound, kReloadable,
     [](Config& c) -> Field { return &c.discovery.beacon; },
     "Whether to send and receive multicast beacons, which discover hosts on the same LAN."},
    {"discovery", "beacon_interval", Kind::duration, between(1s, 1h), kReloadable,
     [](Config& c) -> Field { return &c.discovery.beacon_interval; },
     "Time between two beacons. The first ones after start are sent faster."},
    {"discovery", "interfaces", Kind::names, {0, 64}, kReloadable,
     [](Config& c) -> Field { return &c.discovery.interfaces; },
     "Network interfaces for beacons. Empty: all that support multicast, except lo."},
    {"discovery", "remember", Kind::flag, kNoBound, kReloadable,
     [](Config& c) -> Field { return &c.discovery.remember; },
     "Whether to reconnect to known members after a restart."},
    {"discovery", "scan", Kind::ranges, {0, 16}, kReloadable,
     [](Config& c) -> Field { return &c.discovery.scan; },
     "Address ranges to scan for hosts that neither beacons nor seeds reach, as \"10.1.2.0/24\", "
     "each at most a /16 (IPv6: a /112). Probes 64 addresses per second, on the port that this "
     "host listens on."},

    {"link", "heartbeat_interval", Kind::duration, between(50ms, 10s), kFixed,
     [](Config& c) -> Field { return &c.link.heartbeat_interval; },
     "Maximum time between packets to a neighbour. At most half of link.dead_after."},
    {"link", "probe_after", Kind::duration, between(50ms, 1min), kFixed,
     [](Config& c) -> Field { return &c.link.probe_after; },
     "A neighbour that is silent for this long is probed more often. Less than link.dead_after."},
    {"link", "dead_after", Kind::duration, between(100ms, 5min), kFixed,
     [](Config& c) -> Field { return &c.link.dead_after; },
     "The link to a neighbour that is silent for this long is closed."},
    {"link", "migration", Kind::flag, kNoBound, kReloadable,
     [](Config& c) -> Field { return &c.link.migration; },
     "Move a link to a clearly better path, or away from one that falls silent. Both hosts must "
     "allow it."},

    {"flood", "lifetime", Kind::duration, between(1s, 1h), kReloadable,
     [](Config& c) -> Field { return &c.flood.lifetime; },
     "Default TTL: how long a message is relayed, and stored for hosts that missed it."},
    {"flood", "clock_skew_max", Kind::duration, between(1s, 1h), kReloadable,
     [](Config& c) -> Field { return &c.flood.clock_skew_max; },
     "How far a publisher's clock may be ahead of this host's before its messages are refused."},
    {"flood", "batch_delay", Kind::duration, between(0ms, 100ms), kReloadable,
     [](Config& c) -> Field { return &c.flood.batch_delay; },
     "How long consecutive messages wait to be signed as one batch. The first never waits."},
    {"flood", "redundancy", Kind::count, {0, 4}, kReloadable,
     [](Config& c) -> Field { return &c.flood.redundancy; },
     "Number of neighbours that send this host each message; the others only announce it. 1 uses "
     "the least bandwidth, more reduce latency under packet loss. 0: all."},
    {"flood", "adaptive", Kind::flag, kNoBound, kReloadable,
     [](Config& c) -> Field { return &c.flood.adaptive; },
     "Whether hosts save copies and acknowledgements of messages while links lose no packets. "
     "Setting flood.redundancy turns this off, unless this is set too."},
    {"flood", "rate", Kind::size, {0, 100 * kGiB}, kReloadable,
     [](Config& c) -> Field { return &c.flood.rate; },
     "Outbound bandwidth limit for messages published on this host, including all copies and "
     "headers; at least 8KiB per second. The excess is queued. 0: no limit."},
    {"flood", "leaf", Kind::flag, kNoBound, kFixed,
     [](Config& c) -> Field { return &c.flood.leaf; },
     "Whether this host is a leaf, for a slow or metered link. A leaf receives only flood.topics "
     "and what is addressed to it, relays no messages and slows no publisher."},
    {"flood", "auto_leaf", Kind::flag, kNoBound, kReloadable,
     [](Config& c) -> Field { return &c.flood.auto_leaf; },
     "Whether this host becomes a leaf by itself while it slows publishers with topics that no "
     "program here reads. flood.leaf = false turns this off, unless this is set too."},
    {"flood", "topics", Kind::names, {0, kLeafTopicsMax}, kReloadable,
     [](Config& c) -> Field { return &c.flood.topics; },
     "Topics that a leaf receives, as patterns such as \"alarm/*\", of at most 900 bytes "
     "together. Values, durable messages, hearsay/* and duty/* always arrive."},
    {"flood", "routed", Kind::names, {0, kLeafTopicsMax}, kReloadable,
     [](Config& c) -> Field { return &c.flood.routed; },
     "Topics that this host sends only to the hosts that read them or hold a spare copy, as "
     "patterns such as \"telemetry/*\". The topics of durable queues are always routed."},
    {"flood", "one_sequence", Kind::flag, kNoBound, kReloadable,
     [](Config& c) -> Field { return &c.flood.one_sequence; },
     "Has no effect, and is accepted because stored files have it. The routed and flooded "
     "messages of a host always show one epoch and one seq."},
    {"flood", "site_tag", Kind::text, {0, 32}, kFixed,
     [](Config& c) -> Field { return &c.flood.site_tag; },
     "The key in node.tags whose value names the site of a host, such as \"site\". Among hosts "
     "that set it, two in each site carry the messages between sites. Empty: no sites."},

    {"limits", "links", Kind::count, {1, 64}, kFixed,
     [](Config& c) -> Field { return &c.limits.links; },
     "Maximum number of neighbours."},
    {"limits", "members", Kind::count, {16, 65536}, kFixed,
     [](Config& c) -> Field { return &c.limits.members; },
     "Maximum number of known members."},
    {"limits", "store", Kind::size, {kMiB, 16 * kGiB}, kFixed,
     [](Config& c) -> Field { return &c.limits.store; },
     "Memory for messages stored for hosts that missed them. Allocated on demand."},
    {"limits", "dedup_entries", Kind::count, {1024, 1 << 24}, kFixed,
     [](Config& c) -> Field { return &c.limits.dedup_entries; },
     "Messages tracked for deduplication. Allocated on demand."},
    {"limits", "streams", Kind::count, {16, 1 << 20}, kFixed,
     [](Config& c) -> Field { return &c.limits.streams; },
     "Publishers tracked; each start of a daemon counts separately."},
    {"limits", "verify_per_second", Kind::count, {100, 10'000'000}, kReloadable,
     [](Config& c) -> Field { return &c.limits.verify_per_second; },
     "Rate limit on signature checks, for all sources together."},
    {"limits", "publisher_rate", Kind::count, {1, 10'000'000}, kReloadable,
     [](Config& c) -> Field { return &c.limits.publisher_rate; },
     "Rate limit for each publisher, in batches per second."},
    {"limits", "workers", Kind::count, {0, 64}, kFixed,
     [](Config& c) -> Field { return &c.limits.workers; },
     "Threads that check signatures. 0: one less than the cores, from 1 to 8."},

    {"wire", "codecs", Kind::names, {1, 8}, kFixed,
     [](Config& c) -> Field { return &c.wire.codecs; },
     "Encodings of frames offered to neighbours, the preferred one first."},
    {"wire", "plugins", Kind::names, {0, 7}, kFixed,
     [](Config& c) -> Field { return &c.wire.plugins; },
     "Codec plugins: absolute paths of shared objects. Enable them in wire.codecs. They run "
     "inside the daemon, with its privileges."},
    {"wire", "datagram_size", Kind::count, {1200, 8192}, kFixed,
     [](Config& c) -> Field { return &c.wire.datagram_size; },
     "Largest UDP payload to send and accept, in bytes. 1200 fits every path; larger sizes are "
     "used after probing the path MTU."},

    {"api", "socket", Kind::text, {1, kSocketPathSizeMax}, kFixed,
     [](Config& c) -> Field { return &c.api.socket; },
     "Unix socket of the local API, which the hearsay command uses too. An absolute path."},
    {"api", "group", Kind::text, {0, 32}, kFixed,
     [](Config& c) -> Field { return &c.api.group; },
     "Group that may use the socket, beside root and the daemon's own user. Empty: no group."},
    {"api", "publishers", Kind::names, {0, 256}, kReloadable,
     [](Config& c) -> Field { return &c.api.publishers; },
     "Users or @groups who may publish and create queues. Not set: all who may use the socket. "
     "Empty: only root."},
    {"api", "administrators", Kind::names, {0, 256}, kReloadable,
     [](Config& c) -> Field { return &c.api.administrators; },
     "Users or @groups who may connect, disconnect, reload, drain and stop the daemon, change "
     "tags, and change or delete queues and their jobs. Empty: only root."},
    {"api", "runners", Kind::names, {0, 256}, kReloadable,
     [](Config& c) -> Field { return &c.api.runners; },
     "Users or @groups who may start commands with hearsay run and read their text and output. "
     "Empty: only root."},
    {"api", "keepers", Kind::names, {0, 256}, kReloadable,
     [](Config& c) -> Field { return &c.api.keepers; },
     "Users or @groups who may see the token, use or export the admin key, and create, join or "
     "leave a network. Empty: only root."},
    {"api", "topic", Kind::topics, {0, 256}, kReloadable,
     [](Config& c) -> Field { return &c.api.topics; },
     "Rights for topics and keys of values, as tables [[api.topic]]: match is a pattern such as "
     "\"db/*\", read and write list users or @groups. A list that is left out restricts nobody, "
     "and an empty one allows only root. Every matching table must allow. The tables of all "
     "files add up."},
    {"api", "account", Kind::topics, {0, 256}, kReloadable,
     [](Config& c) -> Field { return &c.api.accounts; },
     "Allow lists, as tables [[api.account]]: users lists users, uids, @groups or \"*\", who may "
     "then do only what their tables list. publish, read, ask and answer list patterns of "
     "topics, work and manage of queue groups, get and set of keys. An unknown name in users "
     "restricts every user. The tables of all files add up."},
    {"api", "clients", Kind::count, {1, 4096}, kFixed,
     [](Config& c) -> Field { return &c.api.clients; },
     "Maximum concurrent connections. A few more are reserved for root and for users who have "
     "few."},
    {"api", "subscriber_queue", Kind::size, {64 * kKiB, kGiB}, kFixed,
     [](Config& c) -> Field { return &c.api.subscriber_queue; },
     "Queue size for each slow subscriber. Further messages wait in the message store."},
    {"api", "memory", Kind::size, {0, 1024 * kGiB}, kReloadable,
     [](Config& c) -> Field { return &c.api.memory; },
     "Memory for all that waits for local programs, at least 8 MiB. With 0 it is half of what "
     "limits.store leaves of the memory limit, or of the machine's memory."},
    {"api", "backlog", Kind::size, {64 * kKiB, 1024 * kGiB}, kReloadable,
     [](Config& c) -> Field { return &c.api.backlog; },
     "Disk space for the unconfirmed messages of each durable subscription. Beyond it the oldest "
     "are dropped."},

    {"log", "level", Kind::level, kNoBound, kReloadable,
     [](Config& c) -> Field { return &c.log.level; },
     "Minimum severity to log."},

    {"files", "senders", Kind::names, {0, 256}, kReloadable,
     [](Config& c) -> Field { return &c.files.senders; },
     "Whose files this host accepts: roles such as \"@ops\", host keys, or \"*\" for every "
     "member. Empty: only its own."},
    {"files", "folder", Kind::text, {1, 900}, kReloadable,
     [](Config& c) -> Field { return &c.files.folder; },
     "Destination directory. An absolute path, writable by the user _hearsay-files."},
    {"files", "room", Kind::size, {kMiB, 1024 * kTiB}, kReloadable,
     [](Config& c) -> Field { return &c.files.room; },
     "Disk quota for all files together. While a file is replaced, both versions count."},
    {"files", "rate", Kind::size, {0, 100 * kGiB}, kReloadable,
     [](Config& c) -> Field { return &c.files.rate; },
     "Bandwidth limit for file transfers, in each direction; at least 64KiB per second. 0: no "
     "limit."},
    {"files", "port", Kind::count, {0, 65535}, kReloadable,
     [](Config& c) -> Field { return &c.files.port; },
     "TCP port for file transfers, on listen.addresses. 0 picks a free one."},
    {"files", "group", Kind::text, {0, 32}, kReloadable,
     [](Config& c) -> Field { return &c.files.group; },
     "Group that may read files received with hearsay share --sealed. The user _hearsay-files "
     "must be a member of it. Empty: only root and that user."},
};

bool is_same_name(std::string_view name, std::string_view typed) {
    return std::ranges::equal(name, typed, [](char letter, char other) {
        if (other >= 'A' && other <= 'Z') other = static_cast<char>(other - 'A' + 'a');
        return letter == (other == '-' ? '_' : other);
    });
}

}  // namespace

std::span<const Key> keys() { return kKeys; }

std::string_view to_text(LogLevel level) { return kLogLevels[static_cast<std::size_t>(level)]; }

const Key* find_key(std::string_view section, std::string_view name) {
    const auto found = std::ranges::find_if(kKeys, [&](const Key& key) {
        return is_same_name(key.section, section) && is_same_name(key.name, name);
    });
    return found == std::end(kKeys) ? nullptr : found;
}

const Key* find_key(std::string_view path) {
    const std::size_t dot = path.find('.');
    if (dot == path.npos) return nullptr;
    return find_key(path.substr(0, dot), path.substr(dot + 1));
}

std::vector<std::string_view> sections() {
    std::vector<std::string_view> result;
    for (const Key& key : kKeys)
        if (result.empty() || result.back() != key.section) result.push_back(key.section);
    return result;
}

std::vector<std::string_view> names_in(std::string_view section) {
    std::vector<std::string_view> result;
    for (const Key& key : kKeys)
        if (is_same_name(key.section, section)) result.push_back(key.name);
    return result;
}

bool is_within(const Key& key, std::uint64_t amount) {
    return amount >= key.bound.least && amount <= key.bound.most;
}

std::vector<std::string> changed_keys(const Config& a, const Config& b) {
    std::vector<std::string> result;
    for (const Key& key : kKeys)
        if (value_text(key, a) != value_text(key, b)) result.push_back(key.path());
    return result;
}

bool is_reloadable(std::string_view path) {
    const Key* key = find_key(path);
    return key != nullptr && key->is_reloadable;
}

}  // namespace hearsay::config
