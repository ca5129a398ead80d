#include "tests/sim/programs/judge.h"

#include "config/text/glob.h"
#include "daemon/gossip/messages/publisher_order.h"

namespace hearsay::sim {
namespace {

using Kind = ReaderHistory::Kind;

// A leaf learns within this time that a message was filtered out (LeafFilters), and takes it for
// new until then.
constexpr Duration kJustBefore = 1500ms;
// After a fault, hosts have caught up within this time.
constexpr Duration kCatchUp = 15s;
// Hosts hear of a new group and of a confirmed job within this time.
constexpr Duration kNewsTime = 1s;

bool matches_any(const std::vector<std::string>& patterns, const std::string& topic) {
    return std::ranges::any_of(
        patterns, [&](const std::string& one) { return config::glob_matches(one, topic); });
}

bool has_gap_after(const ReaderHistory& reader, Instant time) {
    return !reader.gaps.empty() && reader.gaps.back().at >= time;
}

}  // namespace

void Judge::object(std::string_view rule, const std::string& what) {
    breaches_.emplace(rule, "at " + std::to_string(network_.elapsed() / 1ms) + " ms " + what);
}

std::string Judge::describe(const ReaderHistory& reader) const {
    constexpr std::array kNames{"plain", "resuming", "durable", "worker"};
    return std::string(kNames.at(static_cast<std::size_t>(reader.kind))) + " reader of " +
           reader.patterns.front() + " on host " + std::to_string(reader.host);
}

std::string Judge::describe(std::size_t number) const {
    const MessageHistory& message = history_.messages[number];
    return "message " + std::to_string(number) + " (" + message.topic + " of host " +
           std::to_string(message.publisher) + (message.to ? ", addressed" : "") + ", at " +
           std::to_string((network_.elapsed() - (network_.time() - message.published)) / 1ms) +
           " ms for " + std::to_string(message.lifetime / 1s) + " s)";
}

bool Judge::wants(const ReaderHistory& reader, const MessageHistory& message) const {
    return matches_any(reader.patterns, message.topic) &&
           message.to.value_or(reader.host) == reader.host;
}

bool Judge::is_exempt(const MessageHistory& message) const {
    return !message.is_accepted || history_.hosts[message.publisher].is_outcast ||
           matches_any(history_.restricted, message.topic);
}

// Whether that host has had it, or some host that has known of it has not crashed since.
bool Judge::is_known(const MessageHistory& message, std::size_t host) const {
    const auto remembers = [&](std::size_t one, Instant since) {
        return !history_.hosts[one].is_outcast &&
               !touches(history_.hosts[one].crashed, since, network_.time());
    };
    return message.delivered.contains(host) || remembers(message.publisher, message.published) ||
           std::ranges::any_of(message.delivered, [&](const auto& entry) {
               return remembers(entry.first, entry.second.until);
           });
}

// Whether a full host still has it. Logs may have been evicted, but they evict nothing else.
bool Judge::is_held(const MessageHistory& message) const {
    if (!message.lives_long() || message.topic.starts_with("logs/")) return false;
    const auto holds = [&](std::size_t host, Instant since) {
        return !history_.hosts[host].is_outcast && !network_.is_leaf(host) &&
               (message.is_kept() || !touches(history_.hosts[host].down, since, network_.time()));
    };
    return holds(message.publisher, message.published) ||
           std::ranges::any_of(message.delivered, [&](const auto& entry) {
               return holds(entry.first, entry.second.until);
           });
}

// No wire was cut and no host was down.
bool Judge::is_calm(Instant from, Instant until) const {
    return !touches(history_.cuts, from, until) &&
           std::ranges::none_of(history_.hosts, [&](const HostHistory& host) {
               return touches(host.down, from, until);
           });
}

void Judge::check_handed(std::size_t host, std::size_t number) {
    const MessageHistory& message = history_.messages[number];
    if (message.topic.starts_with("jobs/")) history_.jobs[number].last_handed = network_.time();
    if (!is_exempt(message)) return;
    const gossip::KeepingSnapshot known = network_.engine(host).keeping();
    const auto publisher = std::ranges::find(known.hosts, network_.node(message.publisher).id,
                                             &gossip::KeepingSnapshot::Host::id);
    const bool is_listed = publisher != known.hosts.end();
    const auto forbids = [&](const gossip::KeepingSnapshot::Rule& rule) {
        return config::glob_matches(rule.pattern, message.topic) &&
               (!is_listed ||
                std::ranges::find_first_of(publisher->roles, rule.roles) == publisher->roles.end());
    };
    if ((is_listed && publisher->standing == gossip::Standing::out) ||
        std::ranges::any_of(known.rules, forbids))
        object("forbidden", "host " + std::to_string(host) + " hands over " + describe(number));
}

void Judge::note_message(ReaderHistory& reader, std::size_t number, bool may_repeat) {
    const MessageHistory& message = history_.messages[number];
    const Instant now = network_.time();
    const auto gets = [&] { return describe(reader) + " gets " + describe(number); };
    if (!wants(reader, message)) object("unwanted", gets());
    // What a host fetches after a fault is new to it.
    const auto began = reader.kind == Kind::worker ? history_.group_began : reader.began;
    // An ordered reader begins with what its host is still holding back for a lost message.
    const bool may_be_held =
        reader.in_order &&
        network_.engine(reader.host).counters()[gossip::Counter::order_given_up] > 0;
    const Duration slack = kJustBefore + (may_be_held ? gossip::PublisherOrder::kPatience : 0s);
    if (began && message.published + slack < *began - reader.since &&
        is_calm(message.published - kCatchUp, now) &&
        !touches(history_.noise, message.published, message.published + kJustBefore))
        object("early", gets());
    if (reader.kind == Kind::worker) return check_job_start(reader, number, may_repeat);

    const auto [seen, is_new] =
        reader.seen.try_emplace(number, ReaderHistory::Message{reader.seen.size()});
    if (is_new && reader.in_order) check_order(reader, number);
    if (!is_new &&
        (reader.kind == Kind::durable ? seen->second.confirmed.has_value() : !may_repeat))
        object("repeat", gets() + " again");
}

// Order is given up after five seconds, or for a message that would expire before, and a crash
// forgets it. Kept messages have none, nor has what is fetched for a reader that was away, on an
// automatic leaf or from a route.
void Judge::check_order(const ReaderHistory& reader, std::size_t number) {
    const MessageHistory& message = history_.messages[number];
    const auto was_fetched = [&](Instant resumed) {
        return message.published < resumed && message.delivered.at(reader.host).from >=
                                                  std::min(message.published + 100ms, resumed);
    };
    if (message.is_kept() || message.published < reader.began || is_exempt(message) ||
        message.spared.contains(reader.host) ||
        (message.is_routed && std::ranges::any_of(reader.resumed, was_fetched)))
        return;
    // A stop resets the counter.
    const bool may_have_given_up =
        touches(history_.hosts[reader.host].down, message.published, network_.time()) ||
        network_.engine(reader.host).counters()[gossip::Counter::order_given_up] > 0;
    for (auto later = reader.seen.upper_bound(number); later != reader.seen.end(); ++later) {
        const MessageHistory& other = history_.messages[later->first];
        if (other.publisher != message.publisher || other.connection != message.connection ||
            other.is_kept() || other.published < reader.began)
            continue;
        const Instant arrived = message.delivered.at(reader.host).from;
        const bool was_late = arrived - other.delivered.at(reader.host).from >= 5s;
        if (was_late || (other.lifetime <= 5s && may_have_given_up) ||
            touches(history_.hosts[reader.host].down, message.published, arrived) ||
            touches(history_.hosts[reader.host].crashed, message.published, network_.time()) ||
            touches(history_.hosts[message.publisher].crashed, message.published, arrived) ||
            touches(history_.cuts, message.published, network_.time()))
            continue;
        return object("order", describe(reader) + " gets " + describe(number) + " behind " +
                                   describe(later->first));
    }
}

void Judge::check_job_start(const ReaderHistory& worker, std::size_t number, bool may_repeat) {
    JobHistory& job = history_.jobs[number];
    ++job.starts;
    const Instant from = history_.messages[number].published - kCatchUp;
    if (touches(history_.splits, from, network_.time())) return;
    const bool had_crash = std::ranges::any_of(history_.hosts, [&](const HostHistory& host) {
        return touches(host.crashed, from, network_.time());
    });
    job.unflagged_starts += may_repeat ? 0 : 1;
    const bool is_done = job.confirmed && *job.confirmed + kNewsTime < job.last_handed &&
                         !had_crash && !touches(history_.noise, from, network_.time());
    const bool is_faultless = !history_.has_had_faults;
    if (is_faultless && may_repeat && job.starts == 1)
        object("repeat", describe(worker) + " gets " + describe(number) + " with the flag");
    const bool is_needless =
        is_faultless && job.starts > std::min(history_.failures_of(number) + 1, kJobAttempts);
    if (job.unflagged_starts > 1 || is_done || is_needless)
        object("repeat", describe(worker) + " gets " + describe(number) + " again");
}

// Whether the reader's host has had a message that the reader had yet to finish.
bool Judge::may_have_lost(const ReaderHistory& reader) const {
    const HostHistory& host = history_.hosts[reader.host];
    // A group saves a gap that no worker has had yet, but not its reason.
    if (!host.crashed.empty() || (reader.kind == Kind::worker && host.has_missed)) return true;
    for (std::size_t number = 0; number < history_.messages.size(); ++number) {
        const MessageHistory& message = history_.messages[number];
        const auto delivered = message.delivered.find(reader.host);
        if (delivered == message.delivered.end() || !wants(reader, message)) continue;
        if (reader.kind == Kind::worker) {
            const auto job = history_.jobs.find(number);
            // A worker's host knows only what was done before it stopped.
            const auto stop = std::ranges::find_if(
                host.down, [&](const Period& one) { return one.until > delivered->second.from; });
            const Instant by = stop == host.down.end() ? network_.time() : stop->from;
            if (job == history_.jobs.end() || !job->second.confirmed ||
                *job->second.confirmed + kNewsTime > by ||
                touches(history_.splits, message.published, by))
                return true;
        } else if (!reader.began || delivered->second.from >= *reader.began - reader.since - 1s) {
            const auto seen = reader.seen.find(number);
            if (seen == reader.seen.end() ||
                (reader.kind == Kind::durable && !seen->second.confirmed))
                return true;
        }
    }
    return false;
}

void Judge::note_gap(ReaderHistory& reader, gossip::ReplayGap reason) {
    reader.gaps.push_back({network_.time(), reason});
    // The engine's own tests judge whether messages never came.
    if (reason != gossip::ReplayGap::never_came && !may_have_lost(reader))
        object("false gap", describe(reader) + " gets the gap " + std::string(name_of(reason)));
}

void Judge::check_reader(const ReaderHistory& reader) {
    if (!reader.began || reader.has_ended) return;
    for (std::size_t number = 0; number < history_.messages.size(); ++number) {
        const MessageHistory& message = history_.messages[number];
        if (!wants(reader, message) || is_exempt(message) || reader.seen.contains(number)) continue;
        const auto lacks = [&] { return describe(reader) + " lacks " + describe(number); };
        if (message.published <= *reader.began) {
            if (message.published > *reader.began - reader.since + kNewsTime && is_held(message) &&
                reader.gaps.empty())
                object("past", lacks());
            continue;
        }
        const bool has_gap = has_gap_after(reader, message.published);
        // An age asks only for what still lives.
        const bool is_covered =
            !touches(history_.hosts[reader.host].crashed, message.published, message.published) &&
            !(reader.resumed_by_age > message.published && !message.lives_long());
        if (!has_gap && is_covered && is_known(message, reader.host)) object("lost", lacks());
        // After a gap, an id no longer says what its reader has had.
        if (is_held(message) && !(has_gap && reader.kind == Kind::resuming))
            object("missing", lacks());
    }
}

void Judge::check_jobs() {
    if (!history_.group_began) return;
    // A job whose message has gone waits until it expires, which is after the story.
    std::uint64_t unheard = 0;
    for (std::size_t number = 0; number < history_.messages.size(); ++number) {
        const MessageHistory& message = history_.messages[number];
        const JobHistory& job = history_.jobs[number];
        if (job.has_failed && job.starts < kJobAttempts && !history_.has_had_faults)
            object("missing", describe(number) + " is given up early");
        if (!message.topic.starts_with("jobs/") || is_exempt(message) || job.confirmed ||
            job.has_failed || message.published <= *history_.group_began + kNewsTime)
            continue;
        bool is_told = job.is_reported;
        bool is_owed = false;
        bool has_worker = false;
        for (const ReaderHistory& worker : history_.readers) {
            if (worker.kind != Kind::worker || !worker.began || !wants(worker, message)) continue;
            has_worker |= !worker.is_dismissed;
            is_told |= has_gap_after(worker, message.published);
            is_owed |=
                !worker.is_dismissed && *worker.began < message.published &&
                is_known(message, worker.host) &&
                !touches(history_.hosts[worker.host].crashed, message.published, message.published);
        }
        if (!is_told && is_owed && (!message.lives_long() || ++unheard > history_.jobs_waiting))
            object("lost", "no worker hears of " + describe(number));
        if (has_worker && is_held(message)) object("missing", "no worker does " + describe(number));
    }
}

// One for all goes to the host's next responder when the first ends.
void Judge::check_runs(const RequestHistory& request, const std::string& name) {
    const Instant until = request.asked + request.timeout + kNewsTime;
    for (const auto& [host, count] : request.runs) {
        const bool may_repeat =
            request.is_for_one ? request.may_retry
                               : touches(history_.hosts[host].responder_ends, request.asked, until);
        if (count > 1 && !may_repeat) object("twice", name + " runs twice on a host");
        if (request.is_refused || request.unstarted.contains(network_.node(host).id) ||
            (request.is_for_one && !request.unstarted.empty()))
            object("unstarted", name + " has run on host " + std::to_string(host));
    }
    if (request.is_for_one && !request.may_retry && request.runs.size() > 1)
        object("twice", name + " runs on two hosts");
}

void Judge::check_requests() {
    for (std::size_t number = 0; number < history_.requests.size(); ++number) {
        const RequestHistory& request = history_.requests[number];
        const std::string name =
            "request " + std::to_string(number) + " of host " + std::to_string(request.asker) +
            ", asked at " +
            std::to_string((network_.elapsed() - (network_.time() - request.asked)) / 1ms) + " ms,";
        check_runs(request, name);
        // The time of a request to all hosts counts from when the flood has taken it, and on a full
        // or lossy link it waits for that.
        const bool may_wait = touches(history_.noise, request.asked, request.asked + kNewsTime);
        const Duration taken_within = may_wait ? 5 * kNewsTime : kNewsTime;
        const Instant until =
            request.asked + request.timeout + (request.is_for_one ? 1ms : taken_within);
        const HostHistory& asker = history_.hosts[request.asker];
        if (touches(asker.paused, request.asked, until) ||
            touches(asker.down, request.asked, until))
            continue;
        if (!request.ended)
            object("request", name + " never ends");
        else if (*request.ended > until)
            object("request", name + (request.is_for_one ? " for one," : " for all,") + " ends " +
                                  std::to_string((*request.ended - until) / 1ms) + " ms late");
        if (request.has_responder && request.answers == 0 &&
            is_calm(request.asked - kCatchUp, until) &&
            !touches(history_.noise, request.asked - kCatchUp, until))
            object("request", name + " gets no answer");
    }
}

void Judge::check_end() {
    for (const ReaderHistory& reader : history_.readers)
        if (reader.kind != Kind::worker) check_reader(reader);
    check_jobs();
    check_requests();
}

}  // namespace hearsay::sim
