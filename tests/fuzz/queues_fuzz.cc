#include <set>

#include "base/insist.h"
#include "daemon/job_store/sqlite_job_store.h"
#include "daemon/messaging/queues/protocol.h"
#include "tests/fuzz/program.h"

// One database of a durable queue, to which other hosts send anything that decodes.
namespace hearsay::host {
namespace {

constexpr std::uint64_t kNowMs = 1'700'000'000'000;

JobId any_id(fuzz::Program& program) {
    return {{{static_cast<std::uint8_t>(1 + program.below(4))}},
            static_cast<std::uint32_t>(program.below(5))};
}

JobState any_state(fuzz::Program& program) {
    return {.version = static_cast<std::uint32_t>(program.number()),
            .attempts = static_cast<std::uint32_t>(program.number()),
            .due_ms = program.coin() ? kNever : program.number()};
}

SyncPage any_page(fuzz::Program& program) {
    SyncPage page;
    const std::uint64_t first = program.below(5) << kJobIndexBits | program.below(4);
    if (program.coin())
        page.changes.done.push_back({1, first, first + program.number(), program.number()});
    if (program.coin())
        page.changes.keys.push_back({any_id(program).uid, kNowMs + program.number()});
    if (program.coin()) page.changes.states.push_back({any_id(program), any_state(program), {}});
    if (program.coin())
        page.heads.push_back(
            {1, program.number(), program.number(), static_cast<std::uint32_t>(program.number())});
    return page;
}

// Messages with appended fields, cut off anywhere.
void decode_other_kinds(fuzz::Program& program) {
    const std::array<QueueMessage::Body, 9> bodies{
        SyncAck{.is_stopping = true, .duplicates = {any_id(program)}},
        JobCommand{.stops = true},
        JobCommand{.query = {.line = "key"}, .job_id = "id"},
        CommandProgress{program.number()},
        CommandResult{.leases = {{any_id(program), {}, "worker"}}},
        JobRefused{program.number()},
        SyncAck{.order = AckOrder{program.number(), true, {crypto::NodeId{}}}},
        JobPage{.lines = std::vector{program.number()}},
        StampAnswer{program.number()}};
    Bytes bytes = encode_queue_message({"work", 1, 0, bodies.at(program.below(bodies.size()))});
    if (program.coin()) bytes[program.below(bytes.size())] = program.byte();
    if (program.coin()) bytes.resize(program.below(bytes.size()));
    if (const auto message = decode_queue_message(bytes)) {
        const Bytes again = encode_queue_message(*message);
        INSIST(encode_queue_message(decode_queue_message(again).value()) == again);
    }
}

// What a verified batch yields.
JobBatch any_batch(fuzz::Program& program) {
    const crypto::Uid uid = any_id(program).uid;
    JobBatch batch{{1, uid.bytes[0], program.below(uid.bytes[0]), 4}, Bytes(10), {}, uid};
    for (std::uint32_t index = 0; index < batch.head.count; ++index) {
        batch.jobs.push_back({index, {}, {}, "jobs", program.coin() ? 0 : kNowMs + program.byte()});
        if (program.coin()) batch.jobs.back().key = any_id(program).uid;
        if (program.coin())
            batch.jobs.back().line = {std::to_string(program.below(2)), program.below(8)};
    }
    return batch;
}

void run(fuzz::Program program) {
    SqliteJobStore store(":memory:", [] { return true; });
    std::set<JobId> done;
    for (std::uint64_t now_ms = kNowMs; !program.is_over(); now_ms += program.byte()) {
        store.set_time({now_ms});
        if (program.coin()) store.add(any_batch(program));
        Bytes bytes = encode_queue_message({"work", 1, 0, any_page(program)});
        if (program.coin()) bytes[program.below(bytes.size())] = program.byte();
        if (const auto message = decode_queue_message(bytes)) {
            const Bytes again = encode_queue_message(*message);
            INSIST(encode_queue_message(decode_queue_message(again).value()) == again);
            if (const auto* const page = std::get_if<SyncPage>(&message->body)) {
                store.merge(page->changes);
                for (const BatchHead& head : page->heads)
                    if (head.seq != 0) store.has(head);
            }
        }
        store.do_chores();
        const std::vector<ListedJob> jobs = store.list({.limit = 100});
        INSIST(jobs.size() == store.status().counts.jobs());
        for (const ListedJob& job : jobs) INSIST(!done.contains(job.id));
        if (jobs.empty() || program.coin()) continue;
        done.insert(jobs.front().id);
        store.apply({jobs.front().id, 1, kNever, {.status = JobStatus::confirmed}});
    }
}

}  // namespace
}  // namespace hearsay::host

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    hearsay::fuzz::Program program({data, size});
    hearsay::host::decode_other_kinds(program);
    hearsay::host::run(hearsay::fuzz::Program({data, size}));
    return 0;
}
