#include "tests/unit/daemon/api/groups/world.h"

namespace hearsay::host::group_sim {
namespace {

constexpr Duration kFailedAfter = 2s;
constexpr Duration kRepairPause = 100ms;
constexpr Duration kUpdateLifetime = 10s;
// What a daemon that has just started waits for the values of the others.
constexpr Duration kLearnTime = 500ms;

}  // namespace

// ---- hosts and workers --------------------------------------------------------------------------

void World::start_host(std::size_t number) {
    if (number == hosts.size()) hosts.emplace_back();
    Host& host = hosts[number];
    host.group = std::make_unique<Group>(
        [this, number](const auto& to, ByteView bytes) { return send(number, to, bytes); });
    host.value = {.host = {{static_cast<std::uint8_t>(number)}},
                  .id = random_() | 1,
                  .stamp = host.value.stamp};
    host.group->set_members(host.value.id, {}, now_);
    host.started_at = now();
    ByteReader reader(host.disk);
    INSIST(host.disk.empty() || host.group->restore(reader, now_));
    save(host);
    for (const Bytes& farewell : farewells_) host.group->handle_update(farewell, now_);
    for (const auto& [first, count] : batches_) deliver(number, first, count);
    for (std::size_t other = 0; other < hosts.size(); ++other)
        if (other != number) spread(other, number, hosts[other].value);
    announce(number);
}

void World::stop_host(std::size_t number) {
    Host& host = hosts[number];
    host.group->leave(now_);
    save(host);
    host.value.is_alive = false;
    announce(number);
    host = {.value = host.value, .disk = host.disk, .side = host.side};
}

void World::kill_host(std::size_t number) {
    Host& host = hosts[number];
    for (auto& [id, fate] : fates) fate.known_by.erase(number);
    host = {.value = host.value, .disk = host.disk, .side = host.side};
}

void World::save(Host& host) {
    host.disk.clear();
    ByteWriter writer(host.disk);
    host.group->save(writer);
}

Worker& World::add_worker(std::size_t host, std::uint64_t limit, Duration job_time,
                          const std::string& topic) {
    Worker& worker = hosts[host].workers.emplace_back();
    worker.job_time = job_time;
    const auto accepts = [topic](const JobMessage& job) {
        return topic.empty() || job.topic == topic;
    };
    hosts[host].group->workers().set(worker, "for " + topic, accepts, {limit, 3s, kAttempts});
    announce(host);
    return worker;
}

void World::dismiss_worker(std::size_t host, Worker& worker) {
    worker.is_leaving = true;
    hosts[host].group->workers().drain(worker);
    announce(host);
}

void World::kill_worker(std::size_t host, Worker& worker) {
    hosts[host].group->workers().remove(worker, now_);
    hosts[host].workers.remove_if([&](const Worker& one) { return &one == &worker; });
    announce(host);
}

// One that leaves finishes the job that it has begun, and releases the others.
void World::work(Host& host) {
    Workers& workers = host.group->workers();
    for (Worker& worker : host.workers)
        while (!worker.taken.empty() && worker.paused_until <= now()) {
            const Worker::Taken job = worker.taken.front();
            Fate& fate = fates.at(job.id);
            if (!worker.done_at && !worker.is_leaving) {
                worker.done_at = now() + worker.job_time;
                ++fate.starts;
                fate.unflagged_starts += job.is_repeat ? 0 : 1;
            }
            if (worker.done_at > now()) break;
            if (!worker.done_at)
                workers.release(worker, job.id, {}, false, now_);
            else if (fate.starts <= fate.failures)
                workers.release(worker, job.id, up_to(100ms), true, now_);
            else if (workers.confirm(worker, job.id, now_))
                ++fate.confirmations;
            worker.done_at.reset();
            worker.taken.pop_front();
            host.is_dirty = true;
        }
    host.workers.remove_if([&](Worker& worker) {
        const bool has_left = worker.is_leaving && worker.taken.empty();
        if (has_left) workers.remove(worker, now_);
        return has_left;
    });
}

// Only when a daemon would: so a deadline that is missing leaves jobs undone.
void World::serve(Host& host) {
    const auto due = host.group->next_deadline();
    if (!std::exchange(host.is_dirty, false) && (!due || *due > now())) return;
    host.group->serve(now_);
    for (const auto& job : std::exchange(host.group->jobs().failed, {}))
        fates.at(job.id).is_failed = true;
    for (const auto& job : std::exchange(host.group->jobs().expired, {}))
        fates.at(job.id).is_expired = true;
}

void World::run_for(Duration time) {
    for (const Instant end = now() + time; now() < end;) {
        now_.monotonic += kStep;
        now_.wall.ms += kStep / 1ms;
        while (!events_.empty() && events_.begin()->first <= now())
            events_.extract(events_.begin()).mapped()();
        for (std::size_t number = 0; number < hosts.size(); ++number) {
            if (!is_running(number)) continue;
            if (now_.wall.ms % 50 == 0) detect(number);
            if (now_.wall.ms % 1000 == 0) save(hosts[number]);
            work(hosts[number]);
            serve(hosts[number]);
        }
    }
}

// ---- messages -----------------------------------------------------------------------------------

void World::publish(std::uint32_t count, Duration lifetime, const Fate& kind) {
    JobId first;
    for (std::uint8_t& byte : first.uid.bytes) byte = static_cast<std::uint8_t>(random_());
    for (JobId id = first; id.index < count; ++id.index) {
        Fate& fate = fates[id] = kind;
        fate.id = id;
        fate.created = now_.wall;
        fate.ends_ms = now_.wall.ms + static_cast<std::uint64_t>(lifetime / 1ms);
    }
    batches_.emplace_back(first, count);
    for (std::size_t host = 0; host < hosts.size(); ++host)
        events_.emplace(soon(), [=, this] { deliver(host, first, count); });
}

// The publisher is on side 0 of a partition.
void World::deliver(std::size_t number, const JobId& first, std::uint32_t count) {
    Host& host = hosts[number];
    const Fate& fate = fates.at(first);
    const bool is_addressed = fate.recipient != SIZE_MAX;
    if (!host.group || fate.ends_ms <= now_.wall.ms || (is_addressed && fate.recipient != number))
        return;
    if (!is_running(number) || host.side != 0) {
        events_.emplace(soon() + kRepairPause, [=, this] { deliver(number, first, count); });
        return;
    }
    if (!host.store.insert(first).second) return;
    for (JobId id = first; id.index < count; ++id.index) {
        host.group->jobs().add(id, {fate.topic, fate.created.ms, 1, is_addressed}, fate.ends_ms,
                               now_);
        fates.at(id).known_by.insert(number);
    }
    host.is_dirty = true;
}

bool World::send(std::size_t from, const std::vector<crypto::NodeId>& to, ByteView bytes) {
    const auto decoded = decode_update(bytes);
    INSIST(decoded && std::ranges::equal(encode_update(*decoded), bytes));
    ++updates_sent;
    if (to.empty()) farewells_.emplace_back(bytes.begin(), bytes.end());
    for (std::size_t host = 0; host < hosts.size(); ++host) {
        if (host == from || (!to.empty() && std::ranges::count(to, hosts[host].value.host) == 0))
            continue;
        const bool is_lost = below(100) < loss_percent;
        const Update update{
            from, host, {bytes.begin(), bytes.end()}, is_lost ? now() : now() + kUpdateLifetime};
        events_.emplace(is_lost ? now() + kUpdateLifetime : soon(), [=, this] { deliver(update); });
    }
    return true;
}

void World::deliver(const Update& update) {
    Host& host = hosts[update.to];
    if (!host.group) return;
    if (!reaches(update.from, update.to))
        return void(events_.emplace(soon() + kRepairPause, [=, this] { deliver(update); }));
    if (now() < update.ends)
        host.group->handle_update(update.bytes, now_);
    else
        host.group->note_loss(hosts[update.from].value.host);
    host.is_dirty = true;
}

// ---- values and failure detection ---------------------------------------------------------------

void World::announce(std::size_t number) {
    Host& host = hosts[number];
    host.value.workers = host.group->workers().count();
    host.value.stamp = std::max(now_.wall.ms, host.value.stamp + 1);
    host.seen[number] = {host.value, now()};
    host.is_dirty = true;
    for (std::size_t other = 0; other < hosts.size(); ++other)
        if (other != number) spread(number, other, host.value);
}

void World::spread(std::size_t from, std::size_t to, const GroupMember& value) {
    events_.emplace(soon(), [=, this] {
        if (!hosts[to].group) return;
        if (!reaches(from, to))
            return void(
                events_.emplace(now() + kRepairPause, [=, this] { spread(from, to, value); }));
        Host::Seen& seen = hosts[to].seen[from];
        if (seen.member.stamp < value.stamp) seen = {value, now()};
        detect(to);
    });
}

// A host that was paused itself gives the others time before it calls them failed.
void World::detect(std::size_t number) {
    Host& host = hosts[number];
    if (now() < host.started_at + kLearnTime) return;
    std::vector<GroupMember> members;
    for (auto& [other, seen] : host.seen) {
        if (reaches(number, other) && hosts[other].value.id == seen.member.id)
            seen.heard_at = now();
        members.push_back(seen.member);
        members.back().is_alive &=
            now() < std::max(seen.heard_at, host.paused_until) + kFailedAfter;
    }
    if (members == host.members) return;
    host.members = members;
    host.group->set_members(host.value.id, members, now_);
    host.is_dirty = true;
}

}  // namespace hearsay::host::group_sim
