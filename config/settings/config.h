#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/names.h"
#include "base/endpoint.h"
#include "base/time.h"

// The configuration as plain values: what the rest of the daemon sees. Defaults are the ones an
// empty file gives. The table of keys with their bounds and words is keys.cc; loading is load.h,
// checking is validate.h; what an operator reads is packaging/hearsay.toml and hearsay.toml(5).
namespace hearsay::config {

using namespace std::chrono_literals;

inline constexpr std::uint16_t kDefaultPort = 4327;

// A host named by an operator: an address or a DNS name, with a port.
struct HostPort {
    std::string host;
    std::uint16_t port = kDefaultPort;
    bool operator==(const HostPort&) const = default;
};

struct Tag {
    std::string key;
    std::string value;
    bool operator==(const Tag&) const = default;
};

// The addresses that begin like `first`, in as many bits as `prefix_size` says.
struct AddressRange {
    Endpoint first;                               // port 0, every other bit zero
    std::uint8_t prefix_size = 0;                 // 16 to 32 for IPv4, 112 to 128 for IPv6
    bool operator==(const AddressRange&) const = default;
};

// [node]
struct Node {
    std::string name;                             // empty: the host's name
    std::string state_dir = "/var/lib/hearsay";
    std::vector<Tag> tags;                        // at most 16, key 1-32, value 0-128 bytes
    bool operator==(const Node&) const = default;
};

// [network]
struct Network {
    std::string file;  // holds the token of the network; empty: STATE_DIR/network
    std::string keeper;  // whom to follow in a network whose id proves no keeper
    bool operator==(const Network&) const = default;
};

// [listen]
struct Listen {
    // Addresses to bind. "::" serves IPv6 and IPv4 both.
    std::vector<std::string> addresses{"::"};
    std::uint16_t port = kDefaultPort;            // 0: any free one (tests)
    std::uint32_t receive_buffer = 4 << 20;       // bytes asked for with SO_RCVBUF
    std::uint32_t send_buffer = 4 << 20;
    bool offload = true;                          // UDP_SEGMENT and UDP_GRO
    bool operator==(const Listen&) const = default;
};

// [discovery]
struct Discovery {
    std::vector<HostPort> seeds;
    bool beacon = true;
    Duration beacon_interval = 5s;                // 1 s to 1 h; the first are sent faster
    std::vector<std::string> interfaces;          // for beacons; empty: every multicast one but lo
    bool remember = true;                         // dial members known before the last stop
    std::vector<AddressRange> scan;               // tried address by address; none overlap
    bool operator==(const Discovery&) const = default;
};

// A leaf's filter travels in one frame.
inline constexpr std::size_t kLeafTopicsMax = 32;
inline constexpr std::size_t kLeafTopicBytesMax = 900;  // all together; 1 to 255 each
// Every leaf receives these: hearsay's own services use them.
inline constexpr std::string_view kInternalTopics = api::kOwnTopics;
inline constexpr std::string_view kDutyTopics = api::kDutyKeys;

// [flood]: what the protocol core reads, together with [limits].
struct Flood {
    Duration lifetime = 60s;                      // default of a message: 1 s to 1 h
    Duration clock_skew_max = 5min;               // 1 s to 1 h
    Duration batch_delay = 3ms;                   // 0 to 100 ms
    std::uint32_t redundancy = 2;                 // 1 to 4; 0: everybody tells everybody
    bool adaptive = true;                         // false if a file sets only `redundancy`
    std::uint64_t rate = 0;                       // bytes a second; 0: no limit
    bool leaf = false;                            // receives `topics` only, and relays nothing
    bool auto_leaf = true;                        // false if a file sets only `leaf = false`
    std::vector<std::string> topics;              // patterns; see kLeafTopicsMax
    std::vector<std::string> routed;              // patterns that go only to their readers
    std::string site_tag;                         // the tag that names a host's site; empty: none
    bool one_sequence = false;                    // accepted and ignored
    bool operator==(const Flood&) const = default;
};

// [limits]
struct Limits {
    std::uint32_t links = 64;                     // 1 to 64
    std::uint32_t members = 4096;                 // 16 to 65,536
    std::uint64_t store = 64 << 20;               // bytes of chunks kept for repair
    std::uint32_t dedup_entries = 1 << 18;        // uids remembered
    std::uint32_t streams = 8192;                 // (publisher, epoch) pairs remembered
    std::uint32_t verify_per_second = 20'000;     // signatures checked, all sources together
    std::uint32_t publisher_rate = 20'000;        // batches a second accepted of one publisher
    std::uint32_t workers = 0;  // verify threads; 0: one less than the cores, 1 to 8
    bool operator==(const Limits&) const = default;
};

// [link]: the timing of neighbours. Changing these on one host alone makes it a bad neighbour.
struct Link {
    Duration heartbeat_interval = 500ms;          // 50 ms to 10 s
    Duration probe_after = 1s;                    // silence before faster probing
    Duration dead_after = 1500ms;                 // silence before the link is dead
    bool migration = true;                        // links move to better paths by themselves
    bool operator==(const Link&) const = default;
};

// [wire]
struct Wire {
    std::vector<std::string> codecs{"flatbuffers"};  // by preference
    std::vector<std::string> plugins;                // shared objects that hold more of them
    std::uint32_t datagram_size = 8192;              // bytes, at most: 1,200 to 8,192
    bool operator==(const Wire&) const = default;
};

// [api]
struct Api {
    // One [[api.topic]]: the users and @groups who may use topics, and keys of values, that fit
    // the pattern `match`. A list is empty, and restricts nobody, if the table leaves it out.
    struct Topic {
        std::string match;
        std::vector<std::string> read;
        std::vector<std::string> write;
        bool operator==(const Topic&) const = default;
    };

    // One [[api.account]]: its `users` may do what the tables that name them list, and no more.
    struct Account {
        std::vector<std::string> users;  // also @groups, and "*" for everybody
        // Patterns of topics.
        std::vector<std::string> publish = {};
        std::vector<std::string> read = {};
        std::vector<std::string> ask = {};
        std::vector<std::string> answer = {};
        // Patterns of the names of queues, such as queue groups.
        std::vector<std::string> work = {};
        std::vector<std::string> manage = {};
        // Patterns of the keys of values.
        std::vector<std::string> get = {};
        std::vector<std::string> set = {};
        bool operator==(const Account&) const = default;
    };

    std::string socket = "/run/hearsay/hearsay.sock";
    std::string group = "hearsay";  // who may use it, beside root and the daemon's user
    // Users or @groups who have a right beside root and the daemon's user. `publishers` is empty
    // only if no file sets it, and then all who may use the socket may publish.
    std::vector<std::string> publishers;
    std::vector<std::string> administrators;
    std::vector<std::string> runners;  // who may use `hearsay run`
    std::vector<std::string> keepers;  // who may use secrets, and change the network
    std::vector<Topic> topics;
    std::vector<Account> accounts;
    std::uint32_t clients = 256;               // connections at once
    std::uint64_t subscriber_queue = 8 << 20;  // bytes queued for one slow reader
    std::uint64_t memory = 0;                  // bytes held for all programs; 0: by the machine's
    std::uint64_t backlog = 1 << 30;           // bytes on disk for one durable subscription
    bool operator==(const Api&) const = default;
};

enum class LogLevel { error, warning, info, debug };

// [log]
struct Log {
    LogLevel level = LogLevel::info;
    bool operator==(const Log&) const = default;
};

// [files]: for hearsay-files, which asks the daemon for it.
struct Files {
    std::vector<std::string> senders;  // roles, keys, "*"; empty: nobody
    std::string folder = "/var/lib/hearsay-files";
    std::uint64_t room = std::uint64_t{10} << 30;
    std::uint64_t rate = 0;             // bytes a second; 0: no limit
    std::uint16_t port = kDefaultPort;  // of TCP; 0: any free one
    std::string group;  // that may read sealed files; empty: none
    bool operator==(const Files&) const = default;
};

// What the protocol core is configured with.
struct Gossip {
    Link link;
    Flood flood;
    Limits limits;
    Wire wire;
    Discovery discovery;
};

struct Config {
    Node node;
    Network network;
    Listen listen;
    Discovery discovery;
    Link link;
    Flood flood;
    Limits limits;
    Wire wire;
    Api api;
    Log log;
    Files files;

    Gossip gossip() const { return {link, flood, limits, wire, discovery}; }
    bool operator==(const Config&) const = default;
};

}  // namespace hearsay::config
