#include "daemon/messaging/queues/accepted_batches.h"

#include <algorithm>

#include "daemon/messaging/queues/job_batch.h"

namespace hearsay::host {

// A batch without jobs counts as well: holders that know more patterns may find jobs in it.
void AcceptedBatches::add(const gossip::Event& accepted) {
    const bool has_jobs = !accepted.batch.empty();
    if (accepted.seq == 0 || (!has_jobs && last_seq_.empty())) return;
    const std::uint64_t stream =
        job_stream_of(accepted.member, accepted.epoch, false, accepted.name);
    if (!has_jobs && !last_seq_.contains(stream)) return;
    std::uint64_t& last_seq = last_seq_.try_emplace(stream, accepted.seq).first->second;
    const std::uint64_t after = std::min(accepted.seq - 1, std::exchange(last_seq, accepted.seq));
    if (has_jobs) accepted_.push_back({accepted.id.uid, accepted.batch, after});
}

void AcceptedBatches::when_stored(const JobId& job,
                                  std::function<void(const StoredJobs&)> on_stored) {
    if (accepted_.empty() || accepted_.back().uid != job.uid) accepted_.push_back({job.uid, {}});
    accepted_.back().waiters.push_back({job.index, std::move(on_stored)});
}

void AcceptedBatches::store(const FindQueues& find_queues, Instant now) {
    for (Accepted& accepted : std::exchange(accepted_, {}))
        store(std::move(accepted), find_queues, now);
}

// Of one batch on its way to the disks.
struct AcceptedBatches::Progress {
    struct Part {
        std::string queue;
        bool has_company = false;
        std::vector<bool> takes;  // by the index of the message
        JobCopies copies{};
    };

    StoredJobs result_for(std::uint32_t index) const {
        StoredJobs stored{{}, 0, "the queue has been deleted, or has lost the topic"};
        for (const auto& [queue, has_company, takes, copies] : parts) {
            if (index >= takes.size() || !takes[index]) continue;
            if (stored.queues.empty() || copies.count < stored.copies) {
                stored.copies = copies.count;
                stored.problem = copies.problem;
            }
            stored.queues.push_back(queue);
            stored.has_company = has_company;
            stored.lacks_copy |= copies.count == 1 && !copies.is_enough;
            stored.is_only_here |= copies.is_only_here && !copies.is_enough;
            stored.is_unordered |= copies.is_unordered;
            for (const JobId& id : copies.duplicates) stored.duplicates.emplace_back(queue, id);
        }
        return stored;
    }
    void end_one() {
        if (--open > 0) return;
        for (const Waiter& waiter : waiters) waiter.on_stored(result_for(waiter.index));
    }

    std::vector<Waiter> waiters;
    std::vector<Part> parts;
    std::size_t open = 1;  // the queues that have yet to answer, and store()
};

void AcceptedBatches::store(Accepted accepted, const FindQueues& find_queues, Instant now) {
    const auto progress = std::make_shared<Progress>();
    progress->waiters = std::move(accepted.waiters);
    const auto opened = node_.open_batch(std::move(accepted.batch), false);
    std::shared_ptr<const Bytes> bytes;
    for (LocalQueue* const queue :
         opened == nullptr ? std::vector<LocalQueue*>() : find_queues(*opened)) {
        auto batch = jobs_in(*opened, [&](const gossip::Delivery& message) {
            return jobs_since(queue->record(), message.topic).has_value();
        });
        if (!batch) continue;
        batch->head.after = accepted.after;
        std::vector<bool> takes(batch->head.count);
        for (const StoredJob& job : batch->jobs) takes[job.index] = true;
        const auto on_stored = [progress, part = progress->parts.size()](const JobCopies& copies) {
            progress->parts[part].copies = copies;
            progress->end_one();
        };
        progress->parts.push_back({queue->name(), queue->has_company(), std::move(takes)});
        ++progress->open;
        if (!bytes) bytes = std::make_shared<const Bytes>(std::move(batch->bytes));
        queue->own_jobs().add(std::move(*batch), bytes, !opened->letter.to.empty(), on_stored, now);
        queue->wake();
    }
    progress->end_one();
}

}  // namespace hearsay::host
