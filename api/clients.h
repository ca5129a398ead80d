#pragma once

#include "api/reply.h"
#include "api/words.h"

// The table of programs, and what a draining host waits for (docs/operate/PROGRAMS.md).
namespace hearsay::api {

// The name under which hearsay-handlers answers questions. The daemon gives it only signed ones.
inline constexpr const char* kHandlersProgram = "hearsay-handlers";
// The name of its durable subscription for queued runs.
inline constexpr const char* kHandlersReader = "handlers";
// Each handler has a durable subscription whose name begins with this. No other program may.
inline constexpr const char* kHandlerReaderPrefix = "handlers.";

enum class ClientKind : std::uint8_t { subscriber, responder, worker, caller, unknown };
constexpr auto words_of(ClientKind) {
    return std::array{"subscriber", "responder", "worker", "caller", "unknown"};
}

// One connection or channel in one role, or the calls of one process on one topic. Its counts begin
// when it connects.
struct Client {
    ClientKind kind = ClientKind::unknown;
    std::uint64_t pid = 0;  // 0: the process is outside the daemon's PID namespace
    std::string user;
    std::string name = {};  // see `client.name`
    Texts topics = {};      // the first of its patterns
    std::uint64_t more_topics = 0;
    // At most one of these three.
    std::string queue = {};
    std::string group = {};
    std::string durable = {};  // the name of a durable subscription

    std::uint64_t done = 0;
    std::uint64_t failed = 0;
    std::uint64_t dropped = 0;
    std::uint64_t declined = 0;  // errors whose status code blames the caller
    std::uint64_t open = 0;      // requests or jobs that it has or that wait for it
    std::uint64_t unread = 0;    // bytes that wait for it in the daemon
    // The messages that a durable subscription has on disk, and their bytes.
    std::uint64_t backlog = 0;
    std::uint64_t backlog_bytes = 0;
    Duration lag{};
    std::optional<Duration> latency = {};  // a moving average; null: it has finished nothing

    // "failing", "dropping", "behind", "stuck" or "absent"; of a caller, that of its CalledService.
    std::string problem = {};
    std::uint64_t waiting = 0;  // requests or jobs that wait for a stuck program
    // Of its last failure or loss: "error", "timeout", "crash", "overload", "absent", "slow" or
    // "gap".
    std::string cause = {};
    std::optional<Duration> cause_age = {};
    std::string error = {};  // only on its own host, and if "errors" were asked for
    bool has_ended = false;

    static void fields(auto& field, auto& self) {
        field.required("kind", self.kind);
        field.required("pid", self.pid);
        field.required("user", self.user);
        field.sparse("name", self.name);
        field.required("topics", self.topics);
        field.sparse("more_topics", self.more_topics);
        field.sparse("queue", self.queue);
        field.sparse("group", self.group);
        field.sparse("durable", self.durable);
        field.required("done", self.done);
        field.required("failed", self.failed);
        field.required("dropped", self.dropped);
        field.sparse("declined", self.declined);
        field.required("open", self.open);
        field.required("unread", self.unread);
        field.sparse("backlog", self.backlog);
        field.sparse("backlog_bytes", self.backlog_bytes);
        field.required("lag", self.lag);
        field.required("latency", self.latency);
        field.sparse("problem", self.problem);
        field.sparse("waiting", self.waiting);
        field.sparse("cause", self.cause);
        field.sparse("cause_age", self.cause_age);
        field.sparse("error", self.error);
        field.sparse("ended", self.has_ended);
    }
    bool operator==(const Client&) const = default;
};

// It is also the payload by which a daemon answers on kClientsTopic.
struct HostClients {
    std::string id;
    std::string label;
    bool is_self = false;
    bool is_draining = false;
    // "ok"; or why its programs are unknown: "silent", "offline" or "error".
    std::string status = "ok";
    std::vector<Client> clients = {};  // those with a problem first
    std::uint64_t omitted = 0;         // beyond the limit of one host
    std::vector<Client> callers = {};  // those with a problem first

    static void fields(auto& field, auto& self) {
        field.required("id", self.id);
        field.required("label", self.label);
        field.required("self", self.is_self);
        field.sparse("draining", self.is_draining);
        field.required("status", self.status);
        field.required("clients", self.clients);
        field.sparse("omitted", self.omitted);
        field.sparse("callers", self.callers);
    }
};

struct Clients {
    static constexpr const char* kOperation = "clients";

    std::vector<HostClients> hosts;  // by label
    bool is_complete = true;         // this host has caught up, so it knows whom to ask
    Texts warnings = {};
    std::string json = {};

    static void fields(auto& field, auto& self) {
        field.required("hosts", self.hosts);
        field.required("complete", self.is_complete);
        field.sparse("warnings", self.warnings);
        field.source(self.json);
    }
};

// The upper bounds of WorkTotals::buckets, in microseconds.
inline constexpr std::array<std::uint64_t, 14> kLatencyBoundsUs{
    1'000,   2'500,   5'000,     10'000,    25'000,     50'000,     100'000,
    250'000, 500'000, 1'000'000, 2'500'000, 10'000'000, 60'000'000, 600'000'000};

// What all programs of a host have done for one service, queue or group. These only rise, whichever
// programs come and go, and start at zero with the daemon.
struct WorkTotals {
    std::string kind;  // "request", "queue", "group" or "call"
    // A responder's pattern, or the name of the queue or group. Empty: all beyond the first 64.
    std::string subject;
    std::uint64_t done = 0;
    std::uint64_t failed = 0;
    std::uint64_t dropped = 0;
    // How many of the done and failed ones took up to each bound and more than the one before. The
    // last is for longer ones.
    std::vector<std::uint64_t> buckets = {};
    Duration time{};             // of them all
    std::uint64_t declined = 0;  // they are in the buckets too
    std::uint64_t absent = 0;    // calls that found no responder

    static void fields(auto& field, auto& self) {
        field.required("kind", self.kind);
        field.required("subject", self.subject);
        field.required("done", self.done);
        field.required("failed", self.failed);
        field.required("dropped", self.dropped);
        field.required("buckets", self.buckets);
        field.required("time", self.time);
        field.sparse("declined", self.declined);
        field.sparse("absent", self.absent);
    }
    bool operator==(const WorkTotals&) const = default;
};

// What the programs of a host have asked of one service, since the daemon's start.
struct CalledService {
    // The pattern of its responders, or else the topic. Empty: all beyond the first 64.
    std::string topic;
    // The subject of each is a program's name, or else its user. Empty: all beyond the first 8.
    std::vector<WorkTotals> callers;
    std::string problem = {};     // "no_responder" or "failing"; empty: none
    std::string last_topic = {};  // with a problem: the topic of the last call that had it

    static void fields(auto& field, auto& self) {
        field.required("topic", self.topic);
        field.required("callers", self.callers);
        field.sparse("problem", self.problem);
        field.sparse("last_topic", self.last_topic);
    }
    bool operator==(const CalledService&) const = default;
};

// The findings on which `check --programs` fails.
constexpr bool is_about_programs(std::string_view code) {
    return code.starts_with("program_") || code == "queue_failing";
}

struct DrainWait {
    std::string code;
    std::string text;
    bool needs_successor = false;  // it ends only when another host can do this work

    static void fields(auto& field, auto& self) {
        field.required("code", self.code);
        field.required("text", self.text);
        field.sparse("needs_successor", self.needs_successor);
    }
};

struct Drain {
    std::vector<DrainWait> waiting_for;  // none: the host may be switched off

    static void fields(auto& field, auto& self) { field.required("waiting_for", self.waiting_for); }
};

}  // namespace hearsay::api
