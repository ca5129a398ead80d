#include "daemon/messaging/queues/replicator.h"

#include <algorithm>

#include "daemon/messaging/queues/job_batch.h"

namespace hearsay::host {
namespace {

// About what it takes in a page.
std::size_t size_in_page(const JobBatch& batch) {
    std::size_t size = batch.bytes.size();
    for (const StoredJob& job : batch.jobs) size += 64 + job.failure.error.size();
    return size;
}

// Whether the batch is of that run of that host.
auto is_of_run(const crypto::NodeId& host, std::uint64_t epoch) {
    const std::array runs{
        job_stream_of(host, epoch, false, "") >> kStreamTopicBits,
        job_stream_of(host, epoch | wire::kLetterEpoch, false, "") >> kStreamTopicBits};
    return [runs](const BatchHead& head) {
        return std::ranges::count(runs, head.stream >> kStreamTopicBits) > 0;
    };
}

}  // namespace

void StoredBatches::add(const JobBatch& batch, JobStore& store) {
    heads.push_back(batch.head);
    for (const StoredJob& job : batch.jobs) {
        if (!job.key || !store.is_twin(batch, job)) continue;
        duplicates.insert(duplicates.end(), store.has_chosen_twin(job) ? 2 : 1,
                          {batch.uid, job.index});
        if (!store.job_with_key(*job.key)) done_twins.push_back(duplicates.back());
    }
}

// The pages for all holders share this host's link.
Duration Replicator::time_to_acknowledge(std::size_t bytes) {
    return kLagMax +
           std::chrono::seconds(bytes * HolderChoice::kWanted / gossip::DeliverySnapshot::kRateMin);
}

void Replicator::Progress::follow(std::uint64_t acknowledged, std::uint64_t last_batch,
                                  Instant now) {
    // Each transaction is followed by this call, so any further batches have just been stored.
    if (std::exchange(has_all, acknowledged >= last_batch)) has_all_until = now;
    if (acknowledged < marked_batch) return;
    has_all_until = std::max(has_all_until, std::exchange(marked_at, now));
    marked_batch = last_batch;
}

void Replicator::follow(const Rosters& rosters) {
    epoch_ = rosters.snapshot.epoch;
    last_serial_ = std::max(last_serial_, epoch_ << 16 & kNever);
    follow_holders();
    if (record_.is_keyed) completeness_.follow(rosters, now_().monotonic);
    std::erase_if(emptied_, [&](const auto& host) { return !is_stranded(record_, host); });
    // No job is handed out during the wait, and these hosts will bring nothing.
    std::erase_if(former_, [&](const auto& entry) {
        const gossip::MemberSnapshot* const host = rosters.member(entry.first);
        return host == nullptr || host->is_gone() || !node_.allows(host->id, key_);
    });
}

// An acknowledgement counts only in its own term. So a host that drops a job always relies on hosts
// that were holders later than it was, and no two drop it relying on each other.
void Replicator::follow_holders() {
    if (std::exchange(term_, holders_.term) != holders_.term) {
        for (const auto& [host, peer] : std::exchange(peers_, {}))
            if (peer.is_holder && peer.is_alive) former_[host] = now_().monotonic + kCompareWaitMax;
    }
    for (auto& [host, peer] : peers_) peer.is_holder = false;
    for (const Holders::Holder& holder : holders_.all) {
        if (holder.is_self || holder.id.is_zero()) continue;
        former_.erase(holder.id);
        Peer& peer = peers_[holder.id];
        if (peer.epoch != holder.epoch && peer.epoch != 0) peer = {};
        if (!peer.is_alive)
            peer = {.session = peer.session,
                    .changes = peer.changes,
                    .batches = peer.batches,
                    .early = peer.early,
                    .older_ids = peer.older_ids,
                    .has_asked = peer.has_asked,
                    .heard_at = now_().monotonic,
                    .comparing_since = now_().monotonic};
        peer.is_holder = true;
        peer.is_alive = holder.is_alive;
        peer.epoch = holder.epoch;
        peer.is_unreadable = holder.is_silent || holder.is_unreadable();
    }
}

void Replicator::compare_again() {
    completeness_.begin_round(now_().monotonic);
    for (auto& [host, peer] : peers_) {
        peer.has_compared = peer.has_brought_all = false;
        peer.has_answered &= !holders_.has_self;
        peer.next_at = peer.heard_at = peer.comparing_since = now_().monotonic;
    }
}

void Replicator::note_clock_step() {
    for (auto& [host, peer] : peers_) {
        peer.serial = 0;
        peer.sent.reset();
        peer.patience = kPatienceMin;
        peer.silent_from.reset();
    }
    completeness_.forget_silence();
    compare_again();
}

// The answer to a page that is under way would move the holder's position forward again.
void Replicator::offer_again(std::uint64_t first_batch) {
    for (auto& [host, peer] : peers_) {
        peer.batches = std::min(peer.batches, first_batch - 1);
        peer.serial = 0;
        peer.sent.reset();
    }
}

// An answer to an earlier page does not count, or two holders could stop relying on each other.
void Replicator::stop() {
    is_stopping_ = true;
    for (auto& [host, peer] : peers_) {
        peer.has_answered = false;
        peer.serial = 0;
        peer.sent.reset();
        peer.patience = kPatienceMin;
        peer.next_at = now_().monotonic;
    }
}

bool Replicator::has_compared() const {
    return holders_.are_known && former_.empty() &&
           std::ranges::all_of(peers_, [&](const auto& entry) {
               const Peer& peer = entry.second;
               return !peer.is_holder || !peer.is_alive || peer.is_unreadable ||
                      peer.has_compared || now_().monotonic >= peer.heard_at + kCompareWaitMax;
           });
}

bool Replicator::is_informed(const std::function<bool(const crypto::NodeId&)>& counts) const {
    std::size_t compared = 0;
    for (const auto& [host, peer] : peers_) {
        if (!peer.is_holder || !peer.has_compared || !counts(host)) continue;
        if (!peer.is_booting) return true;
        ++compared;
    }
    return compared + 1 == holders_.all.size();
}

bool Replicator::is_filling() const {
    return database_.is_salvaging() || !has_compared() ||
           (record_.is_keyed && !is_complete() && !database_.is_failing()) ||
           std::ranges::any_of(peers_, [](const auto& entry) {
               return entry.second.is_holder && entry.second.is_alive && entry.second.has_more;
           });
}

// Its first page may have been on its way since before this host was away, so its count matters
// too. Only an answer to this host has a current one, since its value can be seconds old. That
// count lags behind busy workers, and is therefore believed only for a while.
bool Replicator::has_more_jobs(const Peer& peer) const {
    const bool may_have_more = !peer.has_answered || peer.jobs > database_.status().counts.jobs();
    return peer.has_unfetched ||
           (may_have_more && now_().monotonic < peer.comparing_since + kCompareWaitMax);
}

bool Replicator::is_catching_up() const {
    return std::ranges::any_of(peers_, [&](const auto& entry) {
        const Peer& peer = entry.second;
        return peer.is_holder && peer.is_alive && !peer.is_unreadable && !peer.has_brought_all &&
               has_more_jobs(peer);
    });
}

bool Replicator::lacks_batches() const {
    return std::ranges::any_of(peers_, [](const auto& entry) {
        return entry.second.is_alive && entry.second.has_unfetched;
    });
}

std::pair<std::uint64_t, std::uint64_t> Replicator::uncopied() const {
    if (holders_.count_able_others() == 0) return {0, database_.status().last_batch};
    std::uint64_t copied = 0;
    for (const auto& [host, peer] : peers_)
        if (peer.is_holder && peer.is_alive) copied = std::max(copied, peer.batches);
    return {copied, offered_};
}

bool Replicator::is_silent(const Holders::Holder& holder) const {
    const auto peer = peers_.find(holder.id);
    return holder.is_other() && peer != peers_.end() && peer->second.epoch == holder.epoch &&
           peer->second.silent_from.value_or(Instant::max()) <= now_().monotonic;
}

std::optional<Duration> Replicator::lag_of(const Holders::Holder& holder) const {
    const auto found = peers_.find(holder.id);
    if (!holder.is_other() || found == peers_.end() ||
        found->second.batches >= database_.status().last_batch)
        return std::nullopt;
    const Progress& progress = found->second.progress;
    const Instant now = now_().monotonic;
    return progress.has_all ? Duration{} : now - std::max(progress.has_all_until, now - kLagMax);
}

std::uint64_t Replicator::acknowledged(std::uint64_t Peer::*cursor) const {
    std::vector<std::uint64_t> all;
    for (const auto& [host, peer] : peers_)
        if (peer.is_holder) all.push_back(peer.*cursor);
    std::ranges::sort(all, std::greater<>());
    return all.size() < holders_.needed ? 0 : all[holders_.needed - 1];
}

bool Replicator::has_shared(std::uint64_t revision) const {
    return std::ranges::all_of(peers_, [&](const auto& entry) {
        const Peer& peer = entry.second;
        return !peer.is_holder || !peer.is_alive || peer.is_unreadable || peer.changes >= revision;
    });
}

bool Replicator::has_handed_over() const {
    const StoreStatus& status = database_.status();
    return database_.is_known() && !database_.has_failed() && !database_.is_salvaging() &&
           !holders_.has_self && status.counts.jobs() == 0 &&
           acknowledged(&Peer::changes) >= status.revision &&
           std::ranges::none_of(peers_, [](const auto& entry) {
               return entry.second.is_alive && entry.second.older_ids > 0;
           });
}

bool Replicator::has_copied(const StoreStatus& status) const {
    return std::ranges::any_of(peers_, [&](const auto& entry) {
        const Peer& peer = entry.second;
        return peer.is_alive && peer.has_answered && !stopping_.contains(entry.first) &&
               peer.batches >= status.last_batch && peer.changes >= status.revision;
    });
}

// ---- sending ------------------------------------------------------------------------------------

void Replicator::serve(Alarm& alarm) {
    const Instant now = now_().monotonic;
    if (std::exchange(resets_, database_.resets()) != database_.resets()) {
        peers_.clear();
        offered_ = dropped_ = 0;
        next_offer_.reset();
        follow_holders();
    }
    if (is_stopping_) next_offer_ = {now, database_.status().last_batch};
    if (next_offer_ && next_offer_->first <= now)
        offered_ = std::max(offered_, std::exchange(next_offer_, std::nullopt)->second);
    if (!next_offer_ && offered_ < database_.status().last_batch)
        next_offer_ = {now + kFloodLead, database_.status().last_batch};
    if (next_offer_) alarm.set(next_offer_->first);
    std::erase_if(former_, [&](const auto& entry) { return entry.second <= now; });
    for (const auto& [host, until] : former_) alarm.set(until);

    std::erase_if(peers_, [&](const auto& entry) {
        return !entry.second.is_holder && entry.second.subscribed_until <= now;
    });
    if (record_.is_keyed)
        completeness_.serve(!is_booting && has_compared(), is_stopping_, now, alarm);
    for (auto& [host, peer] : peers_)
        if (database_.is_known())
            peer.progress.follow(peer.batches, database_.status().last_batch, now);
    if (!database_.exists()) return;
    for (auto& [host, peer] : peers_)
        if (peer.is_alive || !peer.is_holder) serve(host, peer, alarm);
    drop_handed_over();
}

// A host that cannot hand its jobs over has to learn which of them are done.
bool Replicator::wants_changes(const crypto::NodeId& host, const Peer& peer) const {
    if (!peer.is_holder) return false;
    if (holders_.has_self)
        return !peer.has_compared || !(peer.has_answered || peer.has_brought_all) ||
               completeness_.lacks_echo_of(host);
    return database_.status().counts.jobs() > 0 && holders_.count_able_others() < holders_.needed &&
           now_().monotonic >= peer.subscribed_until - kSubscribedFor / 2;
}

// A host that may not change the record tells the holders until they have.
bool Replicator::is_emptied() const {
    return !record_.stranded.empty() && is_stranded(record_, node_.identity().id) &&
           has_handed_over();
}

void Replicator::serve(const crypto::NodeId& host, Peer& peer, Alarm& alarm) {
    const Instant now = now_().monotonic;
    const auto wake_at = [&](Instant at) { at > now ? alarm.set(at) : void(); };
    if (peer.is_holder && holders_.has_self && !peer.has_compared)
        wake_at(peer.heard_at + kCompareWaitMax);
    peer.has_brought_all |= holders_.are_known && peer.has_compared && !has_more_jobs(peer);
    if (peer.is_holder && holders_.has_self && !peer.has_brought_all)
        wake_at(peer.comparing_since + kCompareWaitMax);
    if (peer.is_holder && !holders_.has_self && database_.status().counts.jobs() > 0)
        wake_at(peer.subscribed_until - kSubscribedFor / 2);
    if (peer.silent_from) wake_at(*peer.silent_from);
    if (peer.sent && now >= peer.sent->at + peer.patience) {
        peer.patience = std::min(2 * peer.patience, kPatienceMax);
        peer.sent.reset();
        peer.serial = 0;
        peer.has_asked = true;
    } else if (peer.sent) {
        alarm.set(peer.sent->at + peer.patience);
    }
    const bool is_awaited = completeness_.is_page_urgent(host);
    // A holder that asks has been away, so the flood may not bring it the newest batches.
    if (is_awaited || (peer.has_asked && peer.is_holder)) offered_ = database_.status().last_batch;
    const bool has_news = is_awaited || peer.changes < database_.status().revision ||
                          (peer.is_holder && (peer.batches < offered_ || peer.older_ids > 0));
    const bool needs_answer = peer.is_holder && ((is_stopping_ && !peer.has_answered) ||
                                                 is_emptied() || completeness_.is_page_due(host));
    if (peer.serial != 0 ||
        !(has_news || peer.has_asked || needs_answer || wants_changes(host, peer)))
        return;
    if (!peer.wanted.empty() && !database_.has_memory()) return;
    // That holder keeps jobs back until it hears that they are chosen, or that their ids are free.
    const bool is_urgent = (peer.is_holder && peer.changes < database_.status().last_choice) ||
                           (is_awaited && !peer.is_refusing);
    now < peer.next_at && !is_urgent ? alarm.set(peer.next_at) : send_page(host, peer);
}

void Replicator::send_page(const crypto::NodeId& host, Peer& peer) {
    SyncPage begun{peer.serial = ++last_serial_, session(), wants_changes(host, peer)};
    begun.is_booting = is_booting;
    begun.is_emptied = is_emptied();
    if (begun.wants_changes) peer.subscribed_until = now_().monotonic + kSubscribedFor;
    peer.has_asked = false;
    // Only this host can bring its new keyed jobs, so it saves the round trip of offering them.
    std::function<bool(const BatchHead&)> goes_unasked;
    if (peer.wanted.empty() && peer.batches < completeness_.awaited_batch() &&
        database_.has_memory())
        goes_unasked = is_of_run(node_.identity().id, epoch_);
    if (!peer.wanted.empty() || goes_unasked) database_.reserve(QueueDatabase::kReadBytesMax);
    const auto read = [begun, changes = peer.changes, batches = peer.batches, wanted = peer.wanted,
                       is_holder = peer.is_holder, older_ids = peer.older_ids, goes_unasked,
                       until = peer.is_holder ? offered_ : 0](JobStore& store) {
        SyncPage page = begun;
        page.changes = store.changes(changes);
        Sent sent{page.serial, page.changes.end, batches, {}, true};
        if (is_holder) sent.older_ids = store.add_older_ids(changes, older_ids, page.changes);
        if (page.changes.last_batch > batches)
            sent.early = {changes, page.changes.last_batch, page.changes.end};
        if (!page.changes.is_last) return std::pair(std::move(page), std::move(sent));
        // While batches travel, each page gets only a little further.
        const std::size_t limit = wanted.empty() ? kHeadsPerPage : 2 * kBatchesPerPage;
        sent.heads = store.heads(batches, until, limit);
        sent.has_more = page.has_more_heads = sent.heads.size() == limit;
        sent.batches_end = sent.has_more ? sent.heads.back().first : std::max(batches, until);
        for (const auto& [number, head] : sent.heads) page.heads.push_back(head);
        std::span<const BatchHead> brought = wanted;
        // They must not pass an earlier batch, which the holder may lack too.
        if (goes_unasked && page.heads.size() <= kBatchesPerPage)
            brought = {page.heads.begin(), std::ranges::find_if_not(page.heads, goes_unasked)};
        for (const BatchHead& head : brought) {
            auto batch = sent.bytes < kBytesPerPage ? store.load(head) : std::nullopt;
            if (batch) sent.bytes += size_in_page(page.batches.emplace_back(std::move(*batch)));
        }
        return std::pair(std::move(page), std::move(sent));
    };
    database_.query(read, [this, host, serial = peer.serial](auto result) {
        const auto found = peers_.find(host);
        if (found == peers_.end() || found->second.serial != serial) return;
        if (!result) return void(found->second.serial = 0);
        result->second.at = now_().monotonic;
        if (!found->second.silent_from)
            found->second.silent_from =
                now_().monotonic + time_to_acknowledge(result->second.bytes);
        found->second.sent = std::move(result->second);
        // An import may have begun in the very transaction that has read the page.
        if (record_.is_keyed) result->first.order = completeness_.tell(host);
        send_(host, std::move(result->first));
    });
}

void Replicator::note_session(Peer& peer, std::uint64_t session) const {
    if (const std::uint64_t before = std::exchange(peer.session, session);
        before == 0 || before == session)
        return;
    peer.changes = peer.safe_changes = peer.batches = peer.serial = 0;
    peer.progress = {};
    peer.early.reset();
    peer.wanted.clear();
    peer.sent.reset();
    peer.next_at = now_().monotonic;
}

void Replicator::handle_ack(const crypto::NodeId& sender, const SyncAck& ack) {
    const auto found = peers_.find(sender);
    if (found == peers_.end()) return;
    Peer& peer = found->second;
    // Any acknowledgement shows that the link works, though the last page may still be on its way.
    peer.silent_from.reset();
    if (peer.sent && ack.serial != peer.serial)
        peer.silent_from = now_().monotonic + time_to_acknowledge(peer.sent->bytes);
    if (ack.serial == 0)
        return peer.is_holder ? on_stored(sender, {ack.heads, ack.duplicates}) : void();
    if (ack.serial != peer.serial) return;
    note_session(peer, ack.session);
    if (!peer.sent) return;
    const Instant now = now_().monotonic;
    const Sent sent = *std::exchange(peer.sent, std::nullopt);
    peer.serial = 0;
    peer.patience = std::clamp(3 * (now - sent.at), kPatienceMin, kPatienceMax);
    peer.changes = sent.changes_end;
    peer.older_ids = sent.older_ids;
    // A holder takes its time with old job ids, but a former one may be about to go.
    const bool has_more = sent.has_more || (sent.older_ids > 0 && !holders_.has_self);
    peer.next_at = has_more ? now : now + kPause;
    if (!peer.is_holder) return;
    // Later pages are sent again with the first, which must not wait for a pause in publishing.
    if (!peer.early && sent.early && sent.early->end > peer.safe_changes) {
        peer.early = sent.early;
        peer.early->revision = std::max(peer.early->revision, peer.safe_changes);
    }
    peer.is_refusing = ack.term != term_;
    if (peer.is_refusing) return void(peer.next_at = now + kPause);

    peer.has_answered = true;
    peer.jobs = ack.jobs;
    if (is_stopping_ && ack.is_stopping) stopping_.insert(sender);
    if (!ack.is_stopping) stopping_.erase(sender);

    // What it lacks is in the order of the page.
    const bool has_sent_batches = !std::exchange(peer.wanted, {}).empty();
    std::uint64_t end = sent.batches_end;
    std::vector<BatchHead> stored;
    auto lacking = ack.heads.begin();
    for (const auto& [number, head] : sent.heads) {
        if (lacking == ack.heads.end() || !lacking->is(head)) {
            stored.push_back(head);
            continue;
        }
        ++lacking;
        end = std::min(end, number - 1);
        if (peer.wanted.size() < kBatchesPerPage) peer.wanted.push_back(head);
    }
    peer.is_refusing = has_sent_batches && end == peer.batches && !peer.wanted.empty();
    if (!peer.wanted.empty()) peer.next_at = peer.is_refusing ? now + kPatienceMin : now;
    peer.batches = end;
    if (ack.order)
        completeness_.handle_ack(sender, *ack.order,
                                 !sent.has_more && ack.heads.size() <= kBatchesPerPage);
    if (peer.early && peer.early->batch <= end) {
        peer.changes = peer.early->revision;
        peer.safe_changes = std::exchange(peer.early, std::nullopt)->end;
    }
    on_stored(sender, {std::move(stored), ack.duplicates});
}

void Replicator::drop_handed_over() {
    std::uint64_t until = holders_.has_self ? 0 : acknowledged(&Peer::batches);
    // A third holder must not get a later job of a key from here without the earlier ones.
    if (record_.is_keyed) until = std::min(until, completeness_.settled());
    if (until <= dropped_ || std::exchange(is_dropping_, true)) return;
    database_.query([until](JobStore& store) { return store.drop(until); },
                    [this, until](std::optional<bool> is_through) {
                        is_dropping_ = false;
                        if (is_through.value_or(false)) dropped_ = until;
                    });
}

// ---- receiving ----------------------------------------------------------------------------------

// Leaves in the page what is proven and what its sender may say. A host that may not work on the
// queue can only bring its own jobs, as it has published them. While it is stranded it may bring
// those of others too. It can never call a job done.
void Replicator::check_page(const crypto::NodeId& sender, std::uint64_t epoch,
                            SyncPage& page) const {
    const bool is_trusted = node_.allows(sender, key_);
    const bool was_holder = is_stranded(record_, sender);
    if (!is_trusted) page.changes = {};
    page.batches.resize(holders_.has_self ? std::min(page.batches.size(), kBatchesPerPage) : 0);
    if (!holders_.has_self) page.heads.clear();
    std::erase_if(page.heads, [](const BatchHead& head) { return head.seq == 0; });
    if (!is_trusted) {
        const auto is_senders = is_of_run(sender, epoch);
        for (BatchHead& head : page.heads)
            if (!is_senders(head)) head.after = head.seq - 1;
    }

    for (JobBatch& brought : std::exchange(page.batches, {})) {
        const auto opened = node_.open_batch(std::move(brought.bytes), true);
        if (opened == nullptr) continue;
        std::map<std::uint32_t, StoredJob*> open;
        for (StoredJob& job : brought.jobs) open[job.index] = &job;
        auto batch = jobs_in(*opened, [&](const gossip::Delivery& message) {
            return open.contains(message.id.index) &&
                   (is_trusted || ((was_holder || message.publisher == sender) &&
                                   (jobs_since(record_, message.topic) ||
                                    was_job_topic(record_, message.topic))));
        });
        if (!batch || !batch->head.is(brought.head)) continue;
        // The sender would drop the other jobs too, so it has to bring all of them again.
        if (!is_trusted && batch->jobs.size() < open.size()) continue;
        if (is_trusted || batch->publisher == sender) batch->head.after = brought.head.after;
        for (StoredJob& job : batch->jobs) {
            StoredJob& told = *open.at(job.index);
            if (batch->publisher == sender && !node_.allows(sender, job.topic)) {
                // Later its admission may be gone, and then nobody could tell.
                job.state = {.version = 1, .due_ms = kNever};
                job.failure = {sender, "its publisher may no longer publish on its topic"};
            } else if ((is_trusted || was_holder) && told.state.version > 0) {
                job.state = told.state;
                job.failure = std::move(told.failure);
            }
        }
        page.batches.push_back(std::move(*batch));
    }
}

void Replicator::handle_page(const crypto::NodeId& sender, std::uint64_t epoch, SyncPage page) {
    if (database_.is_backed_up() || (!page.batches.empty() && !database_.has_memory())) return;
    // This host has yet to hear that the queue is keyed, and the page will come again.
    if (page.order && !record_.is_keyed) return;
    check_page(sender, epoch, page);
    if (page.order && node_.allows(sender, key_))
        completeness_.handle_page(sender, *page.order, now_().monotonic);
    if (page.is_emptied && is_stranded(record_, sender)) emptied_.insert(sender);
    if (page.serial != 0 && (page.wants_changes || peers_.contains(sender))) {
        Peer& peer = peers_[sender];
        note_session(peer, page.session);
        peer.heard_at = now_().monotonic;
        peer.is_booting = page.is_booting;
        if (page.wants_changes) {
            peer.has_asked = true;
            peer.next_at = peer.heard_at;
            if (!peer.is_holder) peer.subscribed_until = peer.heard_at + kSubscribedFor;
        }
    }
    // All of it counts, as pages pile up while a disk hangs.
    std::size_t size =
        sizeof(SyncPage) + page.heads.size() * sizeof(BatchHead) +
        sizeof(JobChanges::State) *
            (page.changes.done.size() + page.changes.keys.size() + page.changes.states.size());
    for (const JobBatch& batch : page.batches) size += size_in_page(batch);
    const auto on_saved = [this, sender, serial = page.serial, is_last = page.changes.is_last,
                           has_more = page.has_more_heads, term = holders_.has_self ? term_ : 0](
                              std::optional<StoredBatches> told) {
        if (!told) return;
        if (serial == 0) return acknowledge(sender, std::move(*told));
        if (is_last) former_.erase(sender);
        if (const auto peer = peers_.find(sender); peer != peers_.end()) {
            peer->second.has_compared |= is_last;
            peer->second.has_unfetched = has_more || !told->heads.empty();
            if (is_last && (!has_more || !told->heads.empty())) peer->second.has_more = has_more;
        }
        send_(sender, ack_of(serial, term == term_ ? term : 0, std::move(*told)));
    };
    auto save = [page = std::move(page)](JobStore& store) {
        store.merge(page.changes);
        StoredBatches stored;
        for (const JobBatch& batch : page.batches) {
            if (store.add(batch) != JobStore::Added::no_room)
                stored.add(batch, store);
            else if (page.order)
                break;
        }
        if (page.serial == 0) return stored;
        std::vector<BatchHead> lacking;
        for (const BatchHead& head : page.heads)
            if (std::ranges::none_of(stored.heads,
                                     [&](const BatchHead& one) { return one.is(head); }) &&
                !store.has(head))
                lacking.push_back(head);
        return StoredBatches{std::move(lacking), std::move(stored.duplicates)};
    };
    database_.reserve(size);
    database_.query(std::move(save), on_saved, size);
}

SyncAck Replicator::ack_of(std::uint64_t serial, std::uint64_t term, StoredBatches batches) const {
    return {.serial = serial,
            .session = session(),
            .term = term,
            .heads = std::move(batches.heads),
            .jobs = database_.status().counts.jobs(),
            .bytes = database_.status().open_bytes,
            .is_stopping = is_stopping_,
            .duplicates = std::move(batches.duplicates),
            .order = record_.is_keyed ? std::optional(completeness_.ack()) : std::nullopt};
}

void Replicator::acknowledge(const crypto::NodeId& publisher, StoredBatches stored) {
    if (!stored.heads.empty()) send_(publisher, ack_of(0, term_, std::move(stored)));
}

}  // namespace hearsay::host
