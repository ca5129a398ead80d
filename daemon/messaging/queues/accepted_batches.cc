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

void AcceptedBatches::when_stored(const crypto::Uid& batch,
                                  std::function<void(const StoredJobs&)> on_stored) {
    if (accepted_.empty() || accepted_.back().uid != batch) accepted_.push_back({batch, {}});
    accepted_.back().on_stored.push_back(std::move(on_stored));
}

void AcceptedBatches::store(const std::vector<LocalQueue*>& queues, Instant now) {
    for (Accepted& accepted : std::exchange(accepted_, {})) store(std::move(accepted), queues, now);
}

void AcceptedBatches::store(Accepted accepted, const std::vector<LocalQueue*>& queues,
                            Instant now) {
    struct Progress {
        StoredJobs stored{{}, UINT64_MAX};
        std::size_t open = 1;  // the queues that have yet to answer, and this function
        std::vector<std::function<void(const StoredJobs&)>> on_stored;
    };
    const auto progress = std::make_shared<Progress>();
    progress->on_stored = std::move(accepted.on_stored);
    const auto note = [progress](const JobCopies& copies) {
        if (copies.count < progress->stored.copies) {
            progress->stored.copies = copies.count;
            progress->stored.problem = copies.problem;
        }
        progress->stored.lacks_copy |= copies.count == 1 && !copies.is_enough;
        if (--progress->open > 0) return;
        for (const auto& on_stored : progress->on_stored) on_stored(progress->stored);
    };
    const auto opened = node_.open_batch(std::move(accepted.batch), false);
    for (LocalQueue* const queue : opened == nullptr ? std::vector<LocalQueue*>() : queues) {
        auto batch = jobs_in(*opened, [&](const gossip::Delivery& message) {
            return jobs_since(queue->record(), message.topic).has_value();
        });
        if (!batch) continue;
        batch->head.after = accepted.after;
        ++progress->open;
        progress->stored.queues.push_back(queue->name());
        progress->stored.has_company = queue->has_company();
        const auto on_stored = [progress, note, name = queue->name()](const JobCopies& copies) {
            for (const JobId& id : copies.duplicates)
                progress->stored.duplicates.emplace_back(name, id);
            note(copies);
        };
        queue->own_jobs().add(std::move(*batch), !opened->letter.to.empty(), on_stored, now);
    }
    note(progress->open > 1 ? JobCopies{UINT64_MAX}
                            : JobCopies{0, "the queue has been deleted, or has lost the topic"});
}

}  // namespace hearsay::host
