#pragma once

#include "api/clients.h"
#include "api/groups.h"
#include "api/members.h"
#include "api/queues.h"
#include "api/reply.h"
#include "api/sync.h"

namespace hearsay::api {

struct Self {
    std::string id;
    std::string short_id;
    std::string name;
    std::string version;
    std::string started;
    Duration uptime{};
    Texts addresses;
    std::uint64_t epoch = 0;

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("short", self.short_id);
        field.required("name", self.name);
        field.required("version", self.version);
        field.required("started", self.started);
        field.required("uptime", self.uptime);
        field.required("addresses", self.addresses);
        field.required("epoch", self.epoch);
    }
};

struct Network {
    std::string name;
    std::string id;
    bool is_open = false;
    std::uint64_t secrets = 0;

    static void fields(auto& field, auto& self) {
        field.required("name", self.name);
        field.required("id", self.id);
        field.required("open", self.is_open);
        field.required("secrets", self.secrets);
    }
};

struct NetworkState {
    static constexpr const char* kOperation = "network.show";

    std::optional<Network> network;
    bool is_leaving = false;
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("network", self.network);
        field.required("leaving", self.is_leaving);
        field.source(self.json);
    }
};

struct MemberCounts {
    std::uint64_t alive = 0;
    std::uint64_t suspect = 0;
    std::uint64_t failed = 0;
    std::uint64_t left = 0;

    std::array<std::pair<MemberState, std::uint64_t>, 4> by_state() const {
        return {{{MemberState::alive, alive},
                 {MemberState::suspect, suspect},
                 {MemberState::failed, failed},
                 {MemberState::left, left}}};
    }

    static void fields(auto& field, auto& self) {
        field.required("alive", self.alive);
        field.required("suspect", self.suspect);
        field.required("failed", self.failed);
        field.required("left", self.left);
    }
};

struct Scan {
    Texts ranges;
    std::uint64_t addresses = 0;
    std::uint64_t tried = 0;
    std::uint64_t answered = 0;
    std::uint64_t passes = 0;
    bool is_running = false;
    std::optional<Duration> next_pass;

    static void fields(auto& field, auto& self) {
        field.required("ranges", self.ranges);
        field.required("addresses", self.addresses);
        field.required("tried", self.tried);
        field.required("answered", self.answered);
        field.required("passes", self.passes);
        field.required("running", self.is_running);
        field.required("next_pass", self.next_pass);
    }
};

// Each per second.
struct Rates {
    Duration over{};
    double datagrams_received = 0;
    double datagrams_sent = 0;
    double bytes_received = 0;
    double bytes_sent = 0;
    double messages_delivered = 0;
    double messages_published = 0;

    static void fields(auto& field, auto& self) {
        field.required("over", self.over);
        field.required("datagrams_received", self.datagrams_received);
        field.required("datagrams_sent", self.datagrams_sent);
        field.required("bytes_received", self.bytes_received);
        field.required("bytes_sent", self.bytes_sent);
        field.required("messages_delivered", self.messages_delivered);
        field.required("messages_published", self.messages_published);
    }
};

struct Tables {
    std::uint64_t batches_stored = 0;
    std::uint64_t bytes_stored = 0;
    std::uint64_t streams = 0;
    std::uint64_t dedup_entries = 0;
    std::uint64_t verifications_pending = 0;
    std::uint64_t receive_buffer = 0;
    std::uint64_t receive_dropped = 0;
    Duration loop_lag_max{};
    std::optional<Duration> clock_offset;

    static void fields(auto& field, auto& self) {
        field.required("batches_stored", self.batches_stored);
        field.required("bytes_stored", self.bytes_stored);
        field.required("streams", self.streams);
        field.required("dedup_entries", self.dedup_entries);
        field.required("verifications_pending", self.verifications_pending);
        field.required("receive_buffer", self.receive_buffer);
        field.required("receive_dropped", self.receive_dropped);
        field.required("loop_lag_max", self.loop_lag_max);
        field.required("clock_offset", self.clock_offset);
    }
};

struct KeptUse {
    std::uint64_t messages = 0;
    std::uint64_t bytes = 0;
    std::uint64_t bytes_max = 0;
    std::uint64_t own_messages = 0;
    std::uint64_t own_messages_max = 0;
    std::uint64_t own_bytes = 0;
    std::uint64_t own_bytes_max = 0;
    std::uint64_t payload_max = 0;

    static void fields(auto& field, auto& self) {
        field.required("messages", self.messages);
        field.required("bytes", self.bytes);
        field.required("bytes_max", self.bytes_max);
        field.required("own_messages", self.own_messages);
        field.required("own_messages_max", self.own_messages_max);
        field.required("own_bytes", self.own_bytes);
        field.required("own_bytes_max", self.own_bytes_max);
        field.required("payload_max", self.payload_max);
    }
};

struct WaitingTopic {
    std::string topic;
    std::uint64_t messages = 0;
    std::uint64_t bytes = 0;
    Duration age{};

    static void fields(auto& field, auto& self) {
        field.required("topic", self.topic);
        field.required("messages", self.messages);
        field.required("bytes", self.bytes);
        field.required("age", self.age);
    }
};

// Messages that were published here and have not left yet.
struct Waiting {
    std::optional<std::string> reason;
    std::string label;
    std::string slowed;
    std::uint64_t rate = 0;
    Duration debt{};
    std::vector<WaitingTopic> topics;

    static void fields(auto& field, auto& self) {
        field.required("for", self.reason);
        field.required("label", self.label);
        field.required("slowed", self.slowed);
        field.required("rate", self.rate);
        field.required("debt", self.debt);
        field.required("topics", self.topics);
    }
};

struct Sockets {
    bool sends_together = false;
    bool receives_together = false;
    std::uint64_t sent = 0;
    std::uint64_t sent_together = 0;
    std::uint64_t send_calls = 0;
    std::uint64_t send_dropped = 0;
    std::uint64_t send_failed = 0;
    std::uint64_t send_too_large = 0;
    std::uint64_t received = 0;
    std::uint64_t received_together = 0;
    std::uint64_t receive_calls = 0;
    std::uint64_t too_large = 0;

    static void fields(auto& field, auto& self) {
        field.required("sends_together", self.sends_together);
        field.required("receives_together", self.receives_together);
        field.required("sent", self.sent);
        field.required("sent_together", self.sent_together);
        field.required("send_calls", self.send_calls);
        field.required("send_dropped", self.send_dropped);
        field.required("send_failed", self.send_failed);
        field.required("send_too_large", self.send_too_large);
        field.required("received", self.received);
        field.required("received_together", self.received_together);
        field.required("receive_calls", self.receive_calls);
        field.required("too_large", self.too_large);
    }
};

struct LocalUse {
    std::uint64_t clients = 0;
    std::uint64_t subscribers = 0;
    std::uint64_t lagged = 0;  // messages and events not given to slow readers
    std::uint64_t missed = 0;  // messages that had left the store before they were read from it
    // Bytes that the daemon holds for programs, and its budget.
    std::uint64_t memory = 0;
    std::uint64_t memory_limit = 0;

    static void fields(auto& field, auto& self) {
        field.required("clients", self.clients);
        field.required("subscribers", self.subscribers);
        field.required("lagged", self.lagged);
        field.required("missed", self.missed);
        field.required("memory", self.memory);
        field.required("memory_limit", self.memory_limit);
    }
};

struct LabelledHost {
    std::string id;
    std::string label;
    bool operator==(const LabelledHost&) const = default;

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("label", self.label);
    }
};

struct Loss {
    std::string id;
    std::string label;
    std::uint64_t batches = 0;
    Duration age{};

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("label", self.label);
        field.required("batches", self.batches);
        field.required("age", self.age);
    }
};

struct SlowHost {
    std::string id;
    std::string label;
    bool is_self = false;
    std::string reported_by;
    std::uint64_t rate = 0;
    Duration duration{};
    bool is_outrun = false;

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("label", self.label);
        field.required("self", self.is_self);
        field.required("reported_by", self.reported_by);
        field.required("rate", self.rate);
        field.required("duration", self.duration);
        field.required("outrun", self.is_outrun);
    }
};

// This host has become a leaf by itself.
struct AutoLeaf {
    Duration duration{};
    Duration next_try{};

    static void fields(auto& field, auto& self) {
        field.required("duration", self.duration);
        field.required("next_try", self.next_try);
    }
};

// The other hosts to which this one sends some topics, in place of all.
struct Route {
    Texts topics;  // patterns
    std::vector<LabelledHost> readers;
    std::vector<LabelledHost> holders;  // of spare copies
    bool operator==(const Route&) const = default;

    static void fields(auto& field, auto& self) {
        field.required("topics", self.topics);
        field.required("readers", self.readers);
        field.required("holders", self.holders);
    }
};

struct Delivery {
    bool is_leaf = false;
    Texts topics;
    std::vector<LabelledHost> hubs;
    std::vector<Loss> losses;
    std::vector<SlowHost> slow_hosts;
    Duration congested_for{};
    std::optional<AutoLeaf> auto_leaf;
    std::vector<Route> routes;

    static void fields(auto& field, auto& self) {
        field.required("leaf", self.is_leaf);
        field.sparse("auto_leaf", self.auto_leaf);
        field.required("topics", self.topics);
        field.required("hubs", self.hubs);
        field.required("losses", self.losses);
        field.required("slow_hosts", self.slow_hosts);
        field.required("congested_for", self.congested_for);
        field.sparse("routes", self.routes);
    }
};

struct ComponentProblem {
    std::string code;
    std::string text;

    static void fields(auto& field, auto& self) {
        field.required("code", self.code);
        field.required("text", self.text);
    }
};

// Another program of hearsay on this host.
struct Component {
    std::string name;
    std::string state;
    std::vector<ComponentProblem> problems;

    static void fields(auto& field, auto& self) {
        field.required("name", self.name);
        field.required("state", self.state);
        field.required("problems", self.problems);
    }
};

struct Finding {
    std::string code;
    std::string severity;
    std::string text;
    Texts commands;
    bool is_advice = false;  // nothing has failed, and it is not among the sentences of the health

    static void fields(auto& field, auto& self) {
        field.required("code", self.code);
        field.required("severity", self.severity);
        field.required("text", self.text);
        field.required("commands", self.commands);
        field.sparse("advice", self.is_advice);
    }
};

struct Health {
    std::vector<Finding> findings;
    Texts sentences;                               // of the findings by which monitoring warns

    static void fields(auto& field, auto& self) {
        field.required("findings", self.findings);
        field.required("health", self.sentences);
    }
};

struct Status {
    static constexpr const char* kOperation = "status";

    Self daemon;
    std::optional<Network> network;
    std::uint64_t links = 0;
    MemberCounts members;
    bool is_sole_member = false;  // this host has created its network, and never known another
    Sync sync;
    std::optional<Scan> scan;
    Rates rates;
    Entries<std::uint64_t> counters;
    Tables tables;
    KeptUse kept;
    Waiting waiting;
    Sockets sockets;
    LocalUse local_use;
    Delivery delivery;
    bool needs_recovery_line = false;
    Texts kept_by;
    std::vector<Component> components;
    std::vector<Group> groups;  // those that this host belongs to
    std::vector<Queue> queues;  // of the whole network
    Health health;
    std::vector<WorkTotals> work;
    std::vector<CalledService> calls;
    std::optional<Drain> drain;  // none: this host is not draining
    bool is_stopping = false;    // while it finishes or hands over its work

    bool is_synced() const { return sync.state == SyncStage::current; }

    static void fields(auto& field, auto& self) {
        field.required("self", self.daemon);
        field.required("network", self.network);
        field.required("links", self.links);
        field.required("members", self.members);
        field.sparse("sole_member", self.is_sole_member);
        field.required("sync", self.sync);
        field.required("scan", self.scan);
        field.required("rates", self.rates);
        field.required("counters", self.counters);
        field.required("tables", self.tables);
        field.required("kept", self.kept);
        field.required("waiting", self.waiting);
        field.required("sockets", self.sockets);
        field.required("api", self.local_use);
        field.required("delivery", self.delivery);
        field.required("needs_recovery_line", self.needs_recovery_line);
        field.required("kept_by", self.kept_by);
        field.required("components", self.components);
        field.required("groups", self.groups);
        field.required("queues", self.queues);
        field.required("work", self.work);
        field.sparse("calls", self.calls);
        field.sparse("drain", self.drain);
        field.sparse("stopping", self.is_stopping);
        Health::fields(field, self.health);
    }
};

}  // namespace hearsay::api
