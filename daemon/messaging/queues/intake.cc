#include "daemon/messaging/queues/intake.h"

#include <algorithm>

#include "daemon/gossip/types/kept.h"
#include "daemon/messaging/port/glob.h"
#include "daemon/messaging/queues/job_batch.h"

namespace hearsay::host {
namespace {

// A job whose twin seems to be open would be dropped, although the twin's id may have run out.
QueueDatabase::Confirmed confirmed_for(std::span<const JobBatch> batches) {
    for (const JobBatch& batch : batches)
        for (const StoredJob& job : batch.jobs)
            if (job.key) return QueueDatabase::Confirmed::first;
    return QueueDatabase::Confirmed::any_time;
}

JobBatch with_bytes(JobBatch batch, const Bytes& bytes) {
    batch.bytes = bytes;
    return batch;
}

}  // namespace

void OwnJobs::Waiting::note_chosen(const crypto::NodeId& holder,
                                   const std::vector<JobId>& duplicates) {
    for (std::size_t i = 1; i < duplicates.size(); ++i)
        if (duplicates[i].uid == uid && duplicates[i] == duplicates[i - 1])
            chosen_at[duplicates[i]].insert(holder);
}

void OwnJobs::expect(std::size_t size) {
    ++uncounted_jobs_;
    uncounted_bytes_ += size;
}

void OwnJobs::count(Waiting& waiting) {
    uncounted_jobs_ -= std::min(uncounted_jobs_, std::exchange(waiting.jobs, 0));
    uncounted_bytes_ -= std::min(uncounted_bytes_, std::exchange(waiting.bytes, 0));
}

void OwnJobs::add(JobBatch batch, std::shared_ptr<const Bytes> bytes, bool is_addressed,
                  OnStored on_stored, Instant now) {
    const std::size_t size = bytes->size();
    batch.bytes = Bytes();
    waiting_bytes_ += size;
    waiting_.push_back({batch.head, batch.uid, batch.jobs.size(), size, now, std::move(on_stored),
                        batch.has_lines(), size});
    for (const Holders::Holder& holder : holders_.all)
        if (is_addressed && !waiting_.back().has_lines && holder.is_other())
            send_(holder.id, SyncPage{.batches = {with_bytes(batch, *bytes)}});
    database_.create();
    const auto on_saved = [this, uid = batch.uid](std::optional<StoredBatches> stored) {
        const auto waiting = std::ranges::find(waiting_, uid, &Waiting::uid);
        if (waiting == waiting_.end()) return;
        waiting->is_here = stored && !stored->heads.empty();
        if (stored) {
            waiting->note_chosen({}, stored->duplicates);
            waiting->duplicates_here = std::move(stored->duplicates);
            std::ranges::copy(stored->done_twins, std::back_inserter(waiting->duplicates_there));
        }
        if (holders_.has_self) count(*waiting);
        waiting->number = database_.status().last_batch;
        if (waiting->has_lines) replicator_.completeness().await_batch(waiting->number);
    };
    // Publishers go on with the other holders, and their jobs would pile up in memory.
    if (is_disk_stalled && database_.is_backed_up() && holders_.count_able_others() > 0)
        return on_saved(std::nullopt);
    const auto confirmed = confirmed_for({&batch, 1});
    auto save = [batch = std::move(batch), bytes = std::move(bytes)](JobStore& store) {
        const JobBatch whole = with_bytes(batch, *bytes);
        StoredBatches stored;
        if (store.add(whole) != JobStore::Added::no_room) stored.add(whole, store);
        return stored;
    };
    database_.query(std::move(save), on_saved, size, confirmed);
}

bool OwnJobs::waits_for(const crypto::Uid& batch) const {
    return std::ranges::find(waiting_, batch, &Waiting::uid) != waiting_.end();
}

void OwnJobs::note_stored(const crypto::NodeId& holder, const StoredBatches& stored) {
    for (const JobId& id : stored.duplicates)
        if (!waits_for(id.uid)) note_twin(id);
    for (const BatchHead& head : stored.heads) {
        const auto waiting =
            std::ranges::find_if(waiting_, [&](const Waiting& one) { return one.head.is(head); });
        if (waiting == waiting_.end()) continue;
        has_progress_ |= waiting->holders.insert(holder).second;
        waiting->note_chosen(holder, stored.duplicates);
        for (const JobId& id : stored.duplicates)
            if (id.uid == waiting->uid) waiting->duplicates_there.push_back(id);
        if (!holders_.has_self) count(*waiting);
    }
}

// The batches of a long pipeline share a slow link, so the first may take as long as all together.
Instant OwnJobs::copy_due(const Waiting& waiting) const {
    constexpr Duration kWaitMax = std::chrono::minutes(5);
    return std::max(waiting.since, progress_at_) +
           std::min(Replicator::time_to_acknowledge(waiting_bytes_), kWaitMax);
}

bool OwnJobs::is_copy_slow(Instant now) const {
    return !waiting_.empty() && waiting_.front().is_here == true &&
           now >= waiting_.front().since + std::chrono::seconds(1);
}

// Holders get a keyed job only from this host's database.
bool OwnJobs::awaits_holder(const Waiting& waiting) const {
    if (waiting.has_lines && waiting.is_here == false) return false;
    return !holders_.are_known ||
           std::ranges::any_of(holders_.all, [&](const Holders::Holder& holder) {
               return holder.is_able() && !holder.is_self && !waiting.holders.contains(holder.id);
           });
}

bool OwnJobs::is_settled(const Waiting& waiting) const {
    return waiting.is_here == true && waiting.number <= replicator_.completeness().settled();
}

bool OwnJobs::awaits_settling(Waiting& waiting, Instant now, Alarm& alarm) {
    if (!waiting.has_lines || waiting.is_here != true) return false;
    // No holder is offered a batch whose jobs are done already, so none would name it.
    for (const Holders::Holder& holder : holders_.all)
        if (holder.is_other() && replicator_.last_batch_at(holder.id) >= waiting.number)
            waiting.holders.insert(holder.id);
    const Instant until = copy_due(waiting);
    if (is_settled(waiting) || now >= until ||
        (holders_.are_known && std::ranges::none_of(holders_.all, &Holders::Holder::is_alive)))
        return false;
    alarm.set(until);
    return true;
}

std::vector<JobId> OwnJobs::take_duplicates(Waiting& waiting) {
    if (waiting.is_here == true && (holders_.has_self || waiting.holders.empty()))
        return std::move(waiting.duplicates_here);
    for (const JobId& id : waiting.duplicates_there) note_twin(id);
    return std::move(waiting.duplicates_there);
}

std::size_t OwnJobs::count_holders(const Waiting& waiting) const {
    return waiting.holders.size() + (holders_.has_self && waiting.is_here == true ? 1 : 0);
}

// The flood may bring a duplicate to a holder only after that holder has cancelled its twin. So it
// counts as done once its publisher is told. One holder's word is not enough for that, as it may
// have missed an earlier cancellation. The flood brings no keyed job.
void OwnJobs::end_duplicates(const Waiting& waiting, const std::vector<JobId>& duplicates) {
    for (const auto& [id, holders] : waiting.chosen_at)
        if (!waiting.has_lines && std::ranges::count(duplicates, id) > 0 &&
            holders.size() >= std::max<std::size_t>(count_holders(waiting), 2))
            database_.run([head = waiting.head,
                           index = id.index](JobStore& store) { store.end_twin(head, index); },
                          [](bool) {});
}

// A host that is no holder has stored its duplicates too, and drops them at the holders' word. It
// would otherwise bring them again, perhaps after their twins have been cancelled.
void OwnJobs::note_twin(const JobId& id) {
    if (!holders_.has_self && twins_.size() < kTwinsMax)
        twins_.emplace_back(id, database_.status().last_batch);
}

// In a keyed queue, each holder that may serve has to get the job first.
void OwnJobs::drop_twins() {
    const std::uint64_t until =
        database_.status().is_keyed ? replicator_.completeness().settled() : UINT64_MAX;
    if (holders_.has_self) twins_.clear();
    std::vector<JobId> ids;
    for (; !twins_.empty() && twins_.front().second <= until; twins_.pop_front())
        ids.push_back(twins_.front().first);
    if (ids.empty()) return;
    database_.run(
        [ids = std::move(ids)](JobStore& store) {
            for (const JobId& id : ids) store.drop_twin(id);
        },
        [](bool) {});
}

void OwnJobs::serve(Instant now, Alarm& alarm) {
    const std::pair progress(replicator_.completeness().settled(), replicator_.uncopied().first);
    has_progress_ |= std::exchange(progress_, progress) != progress;
    if (std::exchange(has_progress_, false)) progress_at_ = now;
    drop_twins();
    while (!waiting_.empty()) {
        Waiting& first = waiting_.front();
        if (awaits_settling(first, now, alarm)) return;
        const bool stays_here =
            first.is_here.value_or(false) && (holders_.keeps_own_copy() || first.holders.empty());
        const std::uint64_t copies = first.holders.size() + (stays_here ? 1 : 0);
        const Instant until = copies > 0 ? copy_due(first) : first.since + kFirstCopyWaitMax;
        const bool awaits_own = !first.is_here && (copies == 0 || !is_disk_stalled);
        const bool needs_more =
            copies < 2 || (!first.chosen_at.empty() && count_holders(first) < 2);
        if (needs_more && now < until && (awaits_own || awaits_holder(first)))
            return alarm.set(until);
        count(first);
        const OnStored on_stored = std::move(first.on_stored);
        const bool is_enough = holders_.is_single && (holders_.has_self || !first.holders.empty());
        const bool is_only_here = first.holders.empty();
        const bool is_unordered = first.has_lines && !is_settled(first);
        std::vector<JobId> duplicates = take_duplicates(first);
        drop_twins();
        end_duplicates(first, duplicates);
        waiting_bytes_ -= first.size;
        waiting_.pop_front();
        const std::string problem =
            database_.is_failing() ? database_.problem() : "no disk has answered";
        on_stored({copies, copies > 0 ? "" : problem, is_enough, std::move(duplicates),
                   is_unordered, is_only_here});
    }
}

void OwnJobs::give_up(const std::string& problem) {
    waiting_bytes_ = 0;
    for (const Waiting& waiting : std::exchange(waiting_, {})) waiting.on_stored({0, problem});
}

// ---- from the flood -----------------------------------------------------------------------------

bool FloodedJobs::has_more() const {
    return reader_.cursor && !database_.is_backed_up() && !database_.is_failing() &&
           database_.has_memory() &&
           node_.state_of(*reader_.cursor) == gossip::ReplayState::readable;
}

// It goes back for a pattern that it has heard of late, and for what the disk has refused.
void FloodedJobs::follow_topics(const api::QueueRecord& record, WallTime now) {
    const bool is_reset = std::exchange(resets_, database_.resets()) != database_.resets();
    if (reader_.number == 0 || std::exchange(has_failed_, false) || is_reset) topics_.clear();
    if (topics_ == record.topics) return;
    std::uint64_t since_ms = now.ms;
    for (const auto& topic : record.topics)
        if (std::ranges::count(topics_, topic) == 0) since_ms = std::min(since_ms, topic.second);
    topics_ = record.topics;
    const std::chrono::milliseconds age(
        std::min<std::uint64_t>(now.ms - since_ms, gossip::KeptMessage::kLifetimeMsMax));
    // The record was dated by another clock.
    const gossip::ReplayStart from{.since = age + node_.config().flood.clock_skew_max,
                                   .takes_late = true};
    std::vector<std::string> patterns;
    for (const auto& topic : topics_)
        node_.look_back({&patterns.emplace_back(topic.first), 1}, from);
    watch_.rewind(reader_, std::move(patterns), node_.begin_replay(from));
}

bool FloodedJobs::reads_as_recipient(const api::QueueRecord& record, Now now) {
    const auto reaches_back = [&](const auto& topic) { return topic.second < record.created; };
    if (std::ranges::none_of(record.topics, reaches_back) ||
        now.wall.ms > record.created + gossip::KeptMessage::kLifetimeMsMax)
        return false;
    // Holders take another publisher's jobs only from a host that the ACLs admit to the queue.
    if (!node_.allows(node_.identity().id, GroupName{queue_, true}.key())) return false;
    if (!recipient_reads_until_ && reader_.number != 0 && !reader_.cursor)
        recipient_reads_until_ = now.monotonic + kRecipientReadsFor;
    return now.monotonic < recipient_reads_until_.value_or(Instant::max());
}

// A publisher that knows the queue brings its jobs to the holders itself.
bool FloodedJobs::is_left_to_recipient(const gossip::Delivery& message,
                                       const api::QueueRecord& record) const {
    return message.letter != nullptr && !message.letter->to.empty() &&
           message.created.ms <= record.created + whole_ms(node_.config().flood.clock_skew_max);
}

void FloodedJobs::read(const api::QueueRecord& record, bool is_holder, Now now) {
    if (std::exchange(is_holder_, is_holder) != is_holder) stop();  // to read from the start again
    if (!is_holder && !reads_as_recipient(record, now)) return stop();
    follow_topics(record, now.wall);
    if (!has_more()) return;
    const auto is_job = [&](const gossip::Delivery& message) {
        return message.created.ms >= jobs_since(record, message.topic).value_or(UINT64_MAX);
    };
    const gossip::ReplayFilter filter{
        [&](std::string_view topic) { return jobs_since(record, topic).has_value(); },
        [&](std::string_view pattern) {
            return std::ranges::any_of(record.topics, [&](const auto& topic) {
                return globs_overlap(topic.first, pattern);
            });
        }};
    std::vector<JobBatch> batches;
    std::vector<bool> are_awaited;
    for (std::size_t looks = FloodWatch::kLooksPerTurn; looks > 0 && has_more();) {
        const gossip::ReplayStep step = node_.replay(*reader_.cursor, filter, looks);
        if (step.messages.empty() || own_.waits_for(step.messages.front().id.uid)) continue;
        const gossip::Delivery& first = step.messages.front();
        if (!is_holder && !is_left_to_recipient(first, record)) continue;
        const auto publisher = publishers.find(first.publisher);
        const bool is_awaited = is_holder && publisher != publishers.end() &&
                                publisher->second == wire::run_of(first.epoch);
        const auto opened =
            node_.open_batch(node_.export_batch(first.id.uid).value_or(Bytes()), false);
        auto batch = opened == nullptr ? std::nullopt : jobs_in(*opened, is_job);
        if (!batch) continue;
        looks -= std::min(looks, batch->jobs.size() + batch->bytes.size() / 1024);
        // The flood keeps no order, and the publisher of these jobs brings them itself.
        if (std::ranges::any_of(batch->jobs, [&](const StoredJob& job) {
                return job.line && is_stamped_for(opened->messages[job.index], queue_);
            }))
            continue;
        // The publisher may know more patterns, and takes the word for all its jobs in the batch.
        are_awaited.push_back(is_awaited && batch->jobs.size() == batch->head.count);
        batches.push_back(std::move(*batch));
    }
    watch_.rest_if_at_end(reader_);
    if (!batches.empty()) store(std::move(batches), std::move(are_awaited));
}

void FloodedJobs::store(std::vector<JobBatch> batches, std::vector<bool> are_awaited) {
    struct Stored {
        std::map<crypto::NodeId, StoredBatches> awaited;
        bool is_whole = true;
    };
    std::size_t size = 0;
    for (const JobBatch& batch : batches) size += batch.bytes.size();
    const auto confirmed = confirmed_for(batches);
    auto save = [batches = std::move(batches), are_awaited = std::move(are_awaited)](JobStore& to) {
        Stored stored;
        for (std::size_t i = 0; i < batches.size(); ++i) {
            const JobStore::Added added = to.add(batches[i]);
            stored.is_whole &= added != JobStore::Added::no_room;
            if (added == JobStore::Added::is_new && are_awaited[i])
                stored.awaited[batches[i].publisher].add(batches[i], to);
        }
        return stored;
    };
    const auto on_saved = [this](std::optional<Stored> stored) {
        has_failed_ |= !stored || !stored->is_whole;
        if (!stored) return;
        for (auto& [publisher, own] : stored->awaited)
            replicator_.acknowledge(publisher, std::move(own));
    };
    database_.create();
    database_.reserve(size);
    database_.query(std::move(save), on_saved, size, confirmed);
}

}  // namespace hearsay::host
