#include <algorithm>
#include <map>

#include "base/insist.h"
#include "daemon/messaging/groups/lease_file.h"
#include "tests/fuzz/program.h"
#include "tests/unit/daemon/gossip/stage.h"

// One host of a queue group, whose other members say anything while its worker does anything.
namespace hearsay::host {
namespace {

constexpr MemberId kSelf = 2;
constexpr std::size_t kMembers = 3;
constexpr Duration kTimeout = std::chrono::seconds(1);

struct Port final : WorkerPort {
    bool has_room() const override { return true; }
    Handed hand(const Job& job, bool) override {
        if (is_store_empty) return Handed::gone;
        // A durable queue tries a worker again once it has had twice its time.
        const auto earlier = unanswered.find(job.id);
        INSIST(earlier == unanswered.end() ||
               (is_durable && now >= earlier->second + 2 * kTimeout));
        unanswered[job.id] = now;
        return Handed::yes;
    }

    std::map<JobId, Instant> unanswered;  // and since when
    Instant now;
    bool is_durable = false;
    bool is_store_empty = false;
};

JobId any_id(fuzz::Program& program) {
    const auto batch = static_cast<std::uint8_t>(program.below(2));
    return {{{batch}}, static_cast<std::uint32_t>(program.below(8))};
}

JobRange any_range(fuzz::Program& program, Now now) {
    JobRange range{any_id(program), static_cast<std::uint32_t>(1 + program.below(4))};
    range.ends_ms = program.coin() ? now.wall.ms + program.below(5000) : program.number();
    range.state.status = static_cast<JobStatus>(program.below(5));
    if (range.state.is_finished()) return range;
    range.state.version = static_cast<std::uint32_t>(program.number());
    range.state.holder = range.state.taken_from = program.below(kMembers + 2);
    range.state.attempts = static_cast<std::uint32_t>(program.number());
    range.state.due_ms = program.coin() ? 0 : program.number();
    range.state.was_parked = program.coin();
    return range;
}

GroupUpdate any_update(fuzz::Program& program, const Group& group, Now now) {
    GroupUpdate update;
    update.sender = 1 + program.below(kMembers + 1);
    update.serial = program.number();
    update.doubt_ms = program.number();
    update.is_farewell = program.below(8) == 0;
    if (program.coin()) update.marker = {group.view().id(), update.serial};
    if (program.coin()) update.answers.push_back({kSelf, program.number()});
    if (program.coin()) update.claims.push_back({program.byte(), {any_range(program, now)}});
    if (program.coin()) update.jobs.push_back(any_range(program, now));
    if (program.coin()) update.stopped.push_back(any_range(program, now));
    if (program.coin()) update.echo_from.push_back(kSelf);
    update.answers_echoes = program.coin();
    if (program.coin()) {
        const JobRange job = any_range(program, now);
        update.leases.push_back(
            {job.first, job.state, {.host = {}, .grace_ms = program.byte()}, program.byte()});
    }
    return update;
}

void set_any_members(fuzz::Program& program, Group& group, Now now) {
    std::vector<GroupMember> members;
    for (MemberId id = 1; id <= kMembers; ++id)
        if (id == kSelf || program.coin())
            members.push_back({.host = {{static_cast<std::uint8_t>(id)}},
                               .id = id,
                               .workers = program.below(2),
                               .is_alive = id == kSelf || program.coin()});
    group.set_members(kSelf, members, now);
}

void answer_any(fuzz::Program& program, Workers& workers, Port& port, Now now) {
    const JobId id = any_id(program);
    port.unanswered.erase(id);
    if (port.is_durable && program.below(4) == 0)
        workers.resume(port, {id}, true, now);
    else if (program.coin())
        workers.confirm(port, id, now);
    else
        workers.release(port, id, {std::chrono::milliseconds(program.byte()), program.coin()}, now);
}

gossip::Position some_place() {
    static const gossip::Position place =
        gossip::ground::Stage().deliverer.history().begin({}, {}).position();
    return place;
}

void check_table(const JobTable& jobs) {
    const auto is_readable = [](const auto& entry) { return bool(entry.second.message.place); };
    INSIST(std::ranges::count_if(jobs.open(), is_readable) ==
           static_cast<std::ptrdiff_t>(jobs.readable_count()));
    for (const auto& [key, queue] : jobs.queues())
        for (const auto& [order, job] : queue.ready)
            INSIST(!job->is_running() && !jobs.is_finished(job->id));
}

void run(ByteView bytes) {
    if (const auto update = decode_update(bytes))
        INSIST(decode_update(encode_update(*update)) == update);
    fuzz::Program program(bytes);
    Now now{Instant(std::chrono::hours(1)), {1'800'000'000'000}};
    Port port;
    JobBudget budget;
    Group group([](const auto&, ByteView) { return true; }, budget, program.coin());
    port.is_durable = group.jobs().is_durable();
    port.now = now.monotonic;
    set_any_members(program, group, now);
    group.workers().set(port, {"all", [](const JobMessage&) { return true; }},
                        {2,
                         kTimeout,
                         3,
                         true,
                         port.is_durable,
                         {},
                         port.is_durable && program.coin() ? kTimeout : Duration{}});
    const ApiClock clock = [&] { return now; };
    LeaseFile file(clock);
    file.decode(bytes);
    if (port.is_durable) file.attach("", group, now);
    while (!program.is_over()) {
        switch (program.below(6)) {
            case 0:
                group.handle_update(encode_update(any_update(program, group, now)), now);
                break;
            case 1:
                set_any_members(program, group, now);
                break;
            case 2:
                answer_any(program, group.workers(), port, now);
                break;
            case 3:
                port.is_store_empty = program.below(4) == 0;
                break;
            case 4:
                group.jobs().add(any_id(program), {"t", now.wall.ms, some_place()},
                                 now.wall.ms + 60'000, now);
                break;
            default: {
                const std::size_t step_ms = program.below(1400);
                now.monotonic += std::chrono::milliseconds(step_ms);
                now.wall.ms += step_ms;
                port.now = now.monotonic;
            }
        }
        group.serve(now);
        check_table(group.jobs());
        // An id that was dropped and is used again names another job.
        std::erase_if(port.unanswered,
                      [&](const auto& job) { return group.jobs().find(job.first) == nullptr; });
    }
    Bytes saved;
    ByteWriter writer(saved);
    group.save(writer);
    ByteReader reader(saved);
    INSIST(Group({}, budget, group.jobs().is_durable()).restore(reader, now));
    group.leave(now);
    LeaseFile next_file(clock);
    INSIST(next_file.decode(file.begin_saving()));
    Group next({}, budget, true);
    next_file.attach("", next, now);
    check_table(next.jobs());
}

}  // namespace
}  // namespace hearsay::host

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::host::run({data, size});
    return 0;
}
