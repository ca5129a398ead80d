#include "daemon/api/programs/program_table.h"

#include <algorithm>

#include "daemon/messaging/durable/absence.h"

namespace hearsay::host {
namespace {

using api::ClientKind;

constexpr std::array kClientKinds{ClientKind::subscriber, ClientKind::responder,
                                  ClientKind::worker};
// More than the keys and numbers of one entry take in JSON.
constexpr std::size_t kClientOverhead = 460;

bool covers_topic(const Caller& caller, std::string_view pattern) {
    using enum ApiRight;
    return std::ranges::any_of(std::array{read, publish, ask, answer},
                               [&](ApiRight right) { return caller.may(right, pattern); });
}

bool covers_group(const Caller& caller, const GroupName& group) {
    return !group.name.empty() &&
           (caller.may(ApiRight::answer, group.key()) || caller.may(ApiRight::manage, group.name));
}

// An escape doubles a byte at most, since none of these texts has control characters.
std::size_t size_in_json(const api::Client& client) {
    std::size_t size = client.user.size() + client.name.size() + client.queue.size() +
                       client.group.size() + client.durable.size() + client.error.size();
    for (const std::string& topic : client.topics) size += topic.size() + 2;
    return kClientOverhead + 2 * size;
}

// Puts the patterns that overlap `wanted` first. Returns whether there are any.
bool narrow_topics(api::Client& client, std::string_view wanted) {
    const auto others = std::stable_partition(
        client.topics.begin(), client.topics.end(),
        [&](const std::string& one) { return wanted.empty() || globs_overlap(one, wanted); });
    const bool is_wanted = wanted.empty() || others != client.topics.begin();
    const std::size_t count = std::min(client.topics.size(), ProgramTable::kTopicsListed);
    client.more_topics = client.topics.size() - count;
    client.topics.resize(count);
    return is_wanted;
}

// Returns how many it has left out, and takes the size of the others from `room`.
std::size_t cut_to_limits(std::vector<api::Client>& clients, std::size_t count_max,
                          std::size_t& room) {
    std::ranges::stable_sort(clients, {}, [](const api::Client& one) {
        return std::tuple(one.problem.empty(), one.cause.empty());
    });
    std::size_t count = 0;
    while (count < std::min(clients.size(), count_max) && size_in_json(clients[count]) < room)
        room -= size_in_json(clients[count++]);
    const std::size_t omitted = clients.size() - count;
    clients.resize(count);
    return omitted;
}

api::Client listing_of(const AbsentReader& reader) {
    api::Client listed;
    listed.kind = ClientKind::subscriber;
    listed.topics = reader.patterns;
    listed.durable = reader.name;
    listed.dropped = reader.expired;
    listed.lag = reader.age;
    listed.backlog = reader.backlog.messages;
    listed.backlog_bytes = reader.backlog.bytes;
    listed.problem = reader.expired > 0 || reader.is_half_expired ? "absent" : "";
    listed.has_ended = true;
    return listed;
}

// A link to the console opens the errors of queues' jobs, and no other text of a program.
bool may_see_error(const Caller* caller, const api::Client& client, std::string_view topic) {
    if (caller == nullptr) return false;
    return client.queue.empty() ? caller->may(ApiRight::read, topic)
                                : caller->may_see_errors(topic);
}

}  // namespace

void ProgramTable::look_at(SubscriberConnection& client, Instant now) {
    SocketProgram& program = client.program();
    SocketProgram::Reading& reading = program.reading();
    const auto note = [&](std::uint64_t total, std::uint64_t& noted, std::string_view cause) {
        if (total > noted)
            program.record(ClientKind::subscriber).note_dropped(total - noted, cause, now);
        noted = total;
    };
    // A connection that only follows events can lag too.
    if (reading.first_pattern.empty()) return;
    note(client.output().backlog().missed_total(), reading.lagged, "slow");
    // A look may copy a batch of 1 MiB, so channels are too many for it.
    if (!client.output().is_channel() && now >= reading.look_for_losses_at) {
        reading.look_for_losses_at = now + std::chrono::seconds(1);
        client.follower().look_for_losses();
    }
    note(client.reader().missed(), reading.missed, "gap");
    if (program.queued() > 0 || program.is_lagging() || client.follower().waits_for_reader())
        reading.behind_since = reading.behind_since.value_or(now);
    else
        reading.behind_since.reset();
}

void ProgramTable::keep_house() {
    const Instant now = now_().monotonic;
    for_each_([&](SubscriberConnection& client) { look_at(client, now); });
    std::erase_if(ended_, [&](const Ended& one) {
        return one.record.troubled_at() + kTroubleShownFor < now;
    });
    std::erase_if(ended_callers_, [&](const auto& one) {
        return one.second.record.used_at() + kTroubleShownFor < now;
    });
    ledger_.forget_idle(now);
    calls_.keep_house(now);
}

void ProgramTable::keep_calls(const SocketProgram& program) {
    for (const auto& [service, record] : program.call_records()) {
        const CallerKey key{program.user(), program.output().caller().program_name, service, 0};
        if (ended_callers_.size() >= kEndedCallersMax && !ended_callers_.contains(key))
            ended_callers_.erase(std::ranges::min_element(
                ended_callers_, {}, [](const auto& one) { return one.second.record.used_at(); }));
        EndedCaller& ended = ended_callers_[key];
        ended.pid = program.process();
        ended.record.append(record);
    }
}

// A caller has the problem of its service, if its own calls have met that.
std::vector<api::Client> ProgramTable::list_callers(
    std::string_view topic, const std::function<std::string(uid_t)>& user_of) {
    const Instant now = now_().monotonic;
    std::map<CallerKey, WorkRecord> records;
    for (const auto& [key, ended] : ended_callers_)
        records[{std::get<0>(key), std::get<1>(key), std::get<2>(key), ended.pid}] = ended.record;
    std::set<pid_t> connected;
    for_each_([&](SubscriberConnection& client) {
        const SocketProgram& program = client.program();
        connected.insert(program.process());
        for (const auto& [service, record] : program.call_records())
            records[{program.user(), client.output().caller().program_name, service,
                     program.process()}]
                .append(record);
    });
    const std::vector<api::CalledService> services = calls_.list(now);
    std::vector<api::Client> callers;
    for (const auto& [key, record] : records) {
        const auto& [user, name, service, pid] = key;
        api::Client listed{ClientKind::caller, static_cast<std::uint64_t>(pid), user_of(user),
                           name};
        if (!service.empty()) listed.topics = {service};
        if (!narrow_topics(listed, topic)) continue;
        listed.has_ended = !connected.contains(pid);
        record.describe(listed, now);
        const auto called = std::ranges::find(services, service, &api::CalledService::topic);
        if (called != services.end() && record.troubled_at() + kTroubleShownFor > now)
            listed.problem = called->problem;
        callers.push_back(std::move(listed));
    }
    return callers;
}

// Who has given up its patterns is listed by that of its last failure or loss. `user` stays empty.
std::optional<api::Client> ProgramTable::identify(SubscriberConnection& client,
                                                  ClientKind kind) const {
    SocketProgram& program = client.program();
    const WorkRecord* const record = program.find_record(kind);
    const bool has_trouble = record != nullptr && !record->topic().empty();
    api::Client listed;
    if (kind == ClientKind::subscriber) {
        listed.topics = client.patterns();
        if (listed.topics.empty() && record != nullptr)
            listed.topics = {program.reading().first_pattern};
        listed.durable = program.reading().durable;
        listed.done = program.reading().messages;
    } else if (kind == ClientKind::responder) {
        listed.topics = messaging_.questions().answering().patterns_of(program);
        if (listed.topics.empty() && has_trouble) listed.topics = {record->subject()};
    } else if (const WorkerConnection* const worker = messaging_.workers().worker_of(program)) {
        const GroupName& group = worker->group();
        (group.is_queue ? listed.queue : listed.group) = group.name;
        listed.topics =
            worker->takes_all ? messaging_.queues().topics_of(group.name) : worker->topics.texts();
    } else if (has_trouble) {
        (record->kind() == WorkEnd::Kind::queue ? listed.queue : listed.group) = record->subject();
        listed.topics = {record->topic()};
    }
    if (listed.topics.empty() && listed.queue.empty() && listed.group.empty()) return std::nullopt;
    const Caller& caller = client.output().caller();
    listed.kind = kind;
    listed.pid = static_cast<std::uint64_t>(caller.peer().pid);
    listed.name = caller.program_name;
    return listed;
}

// The jobs of a paused queue or a blocked key wait for an operator, and not for a worker.
std::map<GroupName, ProgramTable::Backlog> ProgramTable::find_backlogs() const {
    std::map<GroupName, Backlog> backlogs;
    for (const api::Queue& queue : messaging_.queues().list().queues) {
        if (!queue.counts || queue.is_paused || queue.counts->waiting <= queue.running) continue;
        const bool is_at_limit = queue.max_running > 0 && queue.running >= queue.max_running;
        backlogs[{queue.name, true}] = {queue.counts->waiting - queue.running,
                                        is_at_limit || (queue.is_keyed && !queue.counts->blocked)};
    }
    for (const api::Group& group : messaging_.groups().list(true))
        backlogs[{group.name}] = {group.waiting.value_or(0)};
    return backlogs;
}

std::uint64_t ProgramTable::count_held_up(const SocketProgram& program, ClientKind kind,
                                          const OpenWork& open, Backlogs& backlogs) const {
    const WorkRecord* const record = program.find_record(kind);
    const Workers::Places places = messaging_.workers().places_of(program);
    // The latency of a hung worker includes the attempts that have timed out.
    const bool has_usual = record != nullptr && !places.is_hung;
    const Duration usual = has_usual ? record->latency().value_or(Duration{}) : Duration{};
    const Instant long_ago = now_().monotonic - std::max(kBehindAfter, kStuckLatencies * usual);
    if (kind == ClientKind::subscriber || !open.since || *open.since > long_ago) return 0;
    if (kind == ClientKind::responder) {
        std::uint64_t waiting = 0;
        const auto since = messaging_.questions().answering().full_since(program, waiting);
        return since && *since <= long_ago ? waiting : 0;
    }
    const WorkerConnection& worker = *messaging_.workers().worker_of(program);
    if (open.newest > long_ago) return 0;
    if (!backlogs) backlogs = find_backlogs();
    const Backlog& backlog = (*backlogs)[worker.group()];
    const bool is_full = places.is_hung || open.count >= worker.options.limit;
    return places.prefetched + (is_full || backlog.waits_for_running ? backlog.jobs : 0);
}

void ProgramTable::note_end(SubscriberConnection& client) {
    const Instant now = now_().monotonic;
    look_at(client, now);
    keep_calls(client.program());
    for (const ClientKind kind : kClientKinds) {
        const WorkRecord* const record = client.program().find_record(kind);
        if (record == nullptr || record->troubled_at() + kEndedCountsFor < now) continue;
        std::optional<api::Client> listed = identify(client, kind);
        if (!listed) continue;
        listed->user = client.output().caller().user();
        listed->has_ended = true;
        Ended ended{std::move(*listed), *record};
        const auto identity = [](const Ended& one) {
            return std::tie(one.listed.kind, one.listed.user, one.listed.name, one.listed.queue,
                            one.listed.group,
                            one.listed.kind == ClientKind::worker ? one.record.subject()
                                                                  : one.listed.topics.front());
        };
        if (const auto earlier = std::ranges::find(ended_, identity(ended), identity);
            earlier != ended_.end()) {
            ended.listed.done += earlier->listed.done;
            ended.record = std::move(earlier->record);
            ended.record.append(*record);
            ended_.erase(earlier);
        }
        if (ended_.size() == kEndedMax) ended_.pop_front();
        ended_.push_back(std::move(ended));
    }
}

api::HostClients ProgramTable::list(const Query& query) {
    const Instant now = now_().monotonic;
    api::HostClients host;
    const auto add = [&](api::Client listed, const WorkRecord* record) {
        if (!narrow_topics(listed, query.topic)) return;
        // A backlog counts its losses before its program has come to their gap.
        const std::uint64_t dropped = listed.durable.empty() ? 0 : listed.dropped;
        if (record != nullptr) record->describe(listed, now);
        listed.dropped = std::max(listed.dropped, dropped);
        if (!listed.error.empty() &&
            !may_see_error(query.reader_of_errors, listed, record->topic()))
            listed.error.clear();
        host.clients.push_back(std::move(listed));
    };
    std::map<const Program*, OpenWork> requests;
    messaging_.questions().answering().for_each_open(
        [&](const Program& program, const IncomingQuestion&, Instant came) {
            requests[&program].add(came);
        });
    // Each name costs a read of /etc/passwd, and one user may have thousands of channels.
    std::map<uid_t, std::string> users;
    const auto user_of = [&](uid_t uid) {
        const auto [user, is_new] = users.try_emplace(uid);
        if (is_new) user->second = audit_.name_of(uid);
        return user->second;
    };
    Backlogs backlogs;
    for_each_([&](SubscriberConnection& client) {
        look_at(client, now);
        SocketProgram& program = client.program();
        for (const ClientKind kind : kClientKinds) {
            const WorkRecord* const record = program.find_record(kind);
            OpenWork open{.since = program.reading().behind_since};
            if (kind == ClientKind::responder)
                open = requests.contains(&program) ? requests.at(&program) : OpenWork{};
            if (kind == ClientKind::worker) open = messaging_.workers().places_of(program).taken;
            const Duration lag = now - open.since.value_or(now);
            std::string_view problem =
                record == nullptr ? "" : record->problem(now - kTroubleShownFor);
            const BacklogTotals kept =
                kind == ClientKind::subscriber ? client.follower().backlog() : BacklogTotals();
            if (problem.empty() && kept.dropped > 0) problem = "dropping";
            if (problem.empty() && kind == ClientKind::subscriber && lag > kBehindAfter)
                problem = "behind";
            const std::uint64_t held_up = count_held_up(program, kind, open, backlogs);
            if (problem.empty() && held_up > 0) problem = "stuck";
            if (query.only_problems && problem.empty()) continue;
            std::optional<api::Client> listed = identify(client, kind);
            if (!listed) continue;
            listed->user = user_of(program.user());
            listed->problem = problem;
            listed->waiting = held_up;
            listed->open = open.count;
            listed->lag = lag;
            listed->unread = program.queued();
            listed->backlog = kept.messages;
            listed->backlog_bytes = kept.bytes;
            listed->dropped = kept.dropped;
            add(std::move(*listed), record);
        }
    });
    for (Ended& ended : ended_) {
        ended.listed.problem = ended.record.problem(now - kEndedCountsFor);
        if (!query.only_problems || !ended.listed.problem.empty()) add(ended.listed, &ended.record);
    }
    for (const AbsentReader& reader : find_absent_readers(messaging_.feed())) {
        api::Client listed = listing_of(reader);
        if (query.only_problems && listed.problem.empty()) continue;
        listed.user = user_of(reader.user);
        add(std::move(listed), nullptr);
    }
    if (!query.only_problems) host.callers = list_callers(query.topic, user_of);
    std::size_t room = kListedBytesMax;
    host.omitted = cut_to_limits(host.callers, kCallersListedMax, room);
    host.omitted += cut_to_limits(host.clients, kListedMax, room);
    return host;
}

std::vector<api::Client> ProgramTable::problems(const Caller& caller) {
    api::HostClients host = list({.only_problems = true});
    hide_from(caller, host);
    return std::move(host.clients);
}

std::vector<api::WorkTotals> ProgramTable::totals(const Caller& caller) const {
    std::vector<api::WorkTotals> listed = ledger_.list();
    if (caller.is_restricted())
        std::erase_if(listed, [&](const api::WorkTotals& one) {
            return one.kind == "request"
                       ? one.subject.empty() || !covers_topic(caller, one.subject)
                       : !covers_group(caller, {one.subject, one.kind == "queue"});
        });
    return listed;
}

std::vector<api::CalledService> ProgramTable::called_services(const Caller& caller) {
    std::vector<api::CalledService> listed = calls_.list(now_().monotonic);
    if (caller.is_restricted())
        std::erase_if(listed, [&](const api::CalledService& one) {
            return one.topic.empty() || !covers_topic(caller, one.topic);
        });
    return listed;
}

void hide_from(const Caller& caller, api::HostClients& host) {
    if (!caller.is_restricted()) return;
    std::erase_if(host.callers, [&](const api::Client& one) {
        return one.topics.empty() || !covers_topic(caller, one.topics.front());
    });
    for (api::Client& client : host.clients) {
        std::erase_if(client.topics,
                      [&](const std::string& one) { return !covers_topic(caller, one); });
        client.more_topics = 0;
    }
    std::erase_if(host.clients, [&](const api::Client& client) {
        return client.topics.empty() && !covers_group(caller, {client.queue, true}) &&
               !covers_group(caller, {client.group});
    });
}

}  // namespace hearsay::host
