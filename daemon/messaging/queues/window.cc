#include "daemon/messaging/queues/window.h"

#include <algorithm>

#include "daemon/gossip/types/portable_batch.h"
#include "daemon/messaging/port/glob.h"
#include "daemon/messaging/queues/job_batch.h"

namespace hearsay::host {
namespace {

// Nothing tells a window when another user has freed memory, so it looks again after this.
constexpr Duration kMemoryPause = std::chrono::seconds(1);

bool is_large(const JobPage& page) {
    std::size_t size = 0;
    for (const JobBatch& batch : page.batches) size += batch.bytes.size();
    return size > MemoryAccount::kAssuredBytes;
}

std::uint64_t line_hash_of(const gossip::Delivery& message) {
    const std::optional<JobLine> line = line_of(message);
    return line ? line_hash(line->key) : 0;
}

// A batch that was made of an excerpt has only that message.
const gossip::Delivery& delivery_in(const gossip::OpenedBatch& batch, std::uint32_t index) {
    return batch.messages[index - batch.messages.front().id.index];
}

JobMessage message_in(const std::shared_ptr<const gossip::OpenedBatch>& batch,
                      std::uint32_t index) {
    const gossip::Delivery& one = delivery_in(*batch, index);
    return {.topic = std::string(one.topic),
            .created_ms = one.created.ms,
            .is_addressed = !batch->letter.to.empty(),
            .is_sealed = batch->letter.is_sealed,
            .batch = batch,
            .publisher = gossip::first_bytes_of(one.publisher),
            .line = line_hash_of(one)};
}

}  // namespace

// It rises with the clock, so no page for an earlier reader is taken for a later one's.
std::uint64_t JobWindow::next_number(WallTime now) {
    return last_number_ = std::max(last_number_ + 1, now.ms << 10);
}

void JobWindow::read_again() {
    group_.jobs().drop_messages();
    while (!kept_.empty()) release_oldest_kept();
    readers_.clear();
    fetch_.reset();
}

void JobWindow::release_oldest_kept() {
    const auto is_done = [&](const auto& message) { return group_.jobs().is_finished(message.id); };
    if (!std::ranges::all_of(kept_.front()->messages, is_done)) digests_.add(*kept_.front());
    kept_.pop_front();
}

void JobWindow::follow_imports(const JobImports& imports) {
    if (imports == imports_) return;
    imports_ = imports;
    if (std::exchange(awaits_import_until_, std::nullopt)) read_again();
}

// A job's batch stays in memory until the job has ended, so the budget bounds a large `limit` too.
// An idle worker is served for longest, as it ends jobs and so frees memory.
bool JobWindow::has_memory(const JobTable::Queue& queue, Instant now) const {
    const bool is_idle = group_.workers().demand(queue.key, now).is_idle;
    return queue.memory.has_room(0, is_idle ? MemoryNeed::prompt : MemoryNeed::backlog);
}

bool JobWindow::wants_more(const JobTable::Queue& queue, Instant now) const {
    if (group_.jobs().is_full()) return false;
    const Workers::Demand demand = group_.workers().demand(queue.key, now);
    const std::size_t needed = demand.jobs + demand.overdue;
    if (queue.memory.has_room(0, MemoryNeed::spare))
        return queue.ready.size() < needed + (bytes_->batches < kBytesMax ? kReadyMin : 0);
    const bool awaits_worker = std::ranges::any_of(group_.jobs().granted, [&](const JobId& id) {
        const Job* const job = group_.jobs().find(id);
        return job != nullptr && queue.accepts(job->message);
    });
    return demand.jobs > 0 && queue.ready.size() <= demand.overdue && !awaits_worker &&
           has_memory(queue, now);
}

// The workers that a fetched job is charged to; null: none that take it have memory.
const JobTable::Queue* JobWindow::find_payer(const Job& job, Instant now) const {
    for (const auto& [key, queue] : group_.jobs().queues())
        if (queue.accepts(job.message) && has_memory(queue, now)) return &queue;
    return nullptr;
}

void JobWindow::serve(const std::optional<crypto::NodeId>& source, Now now, Alarm& alarm) {
    const auto& queues = group_.jobs().queues();
    if (std::ranges::any_of(readers_, [&](const auto& one) { return !queues.contains(one.first); }))
        read_again();
    if (!source) return;
    if (std::exchange(source_, source) != source) {
        readers_.clear();
        fetch_.reset();
    }
    fetch_granted(*source, now, alarm);
    const bool takes_outlines = group_.view().other_workers() > 0 && *source != node_.identity().id;
    for (const auto& [key, queue] : queues) {
        Reader& reader = readers_[key];
        if (reader.asked_at && now.monotonic >= *reader.asked_at + kPatience)
            reader.asked_at.reset();
        if (!reader.asked_at && wants_more(queue, now.monotonic)) {
            if (reader.number == 0) {
                reader.number = next_number(now.wall);
                reader.found_at = now.monotonic;
            }
            reader.asked_at = now.monotonic;
            send_(*source, JobRead{reader.number, reader.after, queue.patterns, takes_outlines});
        }
        while (!kept_.empty() && !queue.memory.has_room(0, MemoryNeed::spare))
            release_oldest_kept();
        if (reader.asked_at)
            alarm.set(*reader.asked_at + kPatience);
        else if (!queue.memory.has_room(0, MemoryNeed::spare))
            alarm.set(now.monotonic + kMemoryPause);
    }
}

void JobWindow::fetch_granted(const crypto::NodeId& source, Now now, Alarm& alarm) {
    if (!fetch_) {
        std::set<crypto::Uid> batches;
        std::vector<JobId> jobs;
        const JobTable::Queue* payer = nullptr;
        bool wants_excerpts = false;
        std::vector<JobId> wanted = group_.jobs().granted;
        if (bytes_->batches < kBytesMax) wanted.insert(wanted.end(), ahead_.begin(), ahead_.end());
        ahead_.clear();
        for (const JobId& id : wanted) {
            const Job* const job = group_.jobs().find(id);
            if (job == nullptr || !job->message.is_outline) continue;
            if (payer == nullptr) payer = find_payer(*job, now.monotonic);
            if (payer == nullptr || jobs.size() == JobServer::kFetchedMax ||
                !payer->accepts(job->message))
                continue;
            if (jobs.empty()) wants_excerpts = digests_.contains(id.uid);
            if (wants_excerpts == digests_.contains(id.uid) &&
                (wants_excerpts || batches.insert(id.uid).second))
                jobs.push_back(id);
        }
        if (jobs.empty()) return;
        fetch_ = Fetch{next_number(now.wall), std::move(jobs), payer->memory, wants_excerpts};
    }
    if (now.monotonic >= fetch_->ask_at) {
        JobRead read{.reader = fetch_->number, .fetch = fetch_->jobs};
        if (fetch_->wants_excerpts) read.wants_excerpts = true;
        send_(source, std::move(read));
        fetch_->ask_at = now.monotonic + fetch_->patience;
        fetch_->patience = std::min(2 * fetch_->patience, kPatience);
    }
    alarm.set(fetch_->ask_at);
}

// The page has the first few batches in the order asked, without bytes if the holder lacks one. Its
// jobs then go back, which costs them no attempt. A holder of 0.6.0 sends batches in the place of
// excerpts.
void JobWindow::handle_fetched(const Fetch& fetch, JobPage page, Now now) {
    const std::vector<JobId>& asked = fetch.jobs;
    JobTable& jobs = group_.jobs();
    for (std::size_t i = 0; i < std::min(asked.size(), page.batches.size()); ++i) {
        if (fetch.wants_excerpts && !digests_.contains(asked[i].uid)) continue;  // it asks again
        if (auto single =
                fetch.wants_excerpts ? digests_.open(asked[i], page.batches[i].bytes) : nullptr) {
            if (const Job* const job = jobs.find(asked[i]);
                job != nullptr && job->message.is_outline)
                jobs.add(asked[i],
                         message_in(charge(std::move(single), fetch.memory), asked[i].index),
                         kNever, now);
            continue;
        }
        const auto fetched =
            open(std::move(page.batches[i].bytes), false, fetch.memory, now.monotonic);
        if (jobs.is_keyed && fetched != nullptr && fetched->messages.size() > 1)
            kept_.push_back(fetched);
        while (kept_.size() > kKeptMin && bytes_->batches > kKeptBytesMax) release_oldest_kept();
        for (auto entry = jobs.open().lower_bound({asked[i].uid, 0});
             entry != jobs.open().end() && entry->first.uid == asked[i].uid; ++entry) {
            const JobId& id = entry->first;
            if (!entry->second.message.is_outline) continue;
            const bool has_come = fetched != nullptr && find_opened(id) == fetched;
            jobs.add(id,
                     has_come ? message_in(fetched, id.index)
                              : JobMessage{.topic = entry->second.message.topic},
                     kNever, now);
        }
    }
}

void JobWindow::handle_page(const crypto::NodeId& sender, JobPage page, Now now) {
    if (fetch_ && sender == source_ && page.reader == fetch_->number) {
        handle_fetched(*fetch_, std::move(page), now);
        return fetch_.reset();
    }
    const auto found = std::ranges::find_if(
        readers_, [&](const auto& entry) { return entry.second.number == page.reader; });
    if (sender != source_ || found == readers_.end() || found->second.after != page.after) return;
    Reader& reader = found->second;
    const auto queue = group_.jobs().queues().find(found->first);
    if (queue == group_.jobs().queues().end() ||
        (reader.session != 0 && reader.session != page.session))
        return void(reader = {});
    reader.asked_at.reset();
    // Many readers may have asked while there was memory. This one asks again when there is more.
    if (is_large(page) && !has_memory(queue->second, now.monotonic)) return;
    reader.session = page.session;
    reader.after = page.end;
    bool has_found = false;
    for (JobBatch& batch : page.batches)
        has_found |= add_jobs(queue->second, std::move(batch), sender == node_.identity().id, now);
    has_found |= add_outlines(queue->second, page, now);
    if (has_found) {
        reader.found_at = now.monotonic;
        reader.rewind_pause = kRewindPauseMin;
    }
    if (!page.batches.empty() || !page.outlines.empty()) return;
    while (!kept_.empty()) release_oldest_kept();
    if (group_.jobs().open().empty()) digests_.clear();
    if (now.monotonic >= reader.found_at + reader.rewind_pause)
        reader = {.rewind_pause = std::min(2 * reader.rewind_pause, kRewindPauseMax)};
}

// Null if it is not proven, or not for this host.
std::shared_ptr<const gossip::OpenedBatch> JobWindow::open(Bytes bytes, bool is_own,
                                                           const MemoryAccount& memory,
                                                           Instant now) {
    if (const auto former = gossip::former_network_of(bytes);
        former && !imports_.contains(*former)) {
        awaits_import_until_ = awaits_import_until_.value_or(now + kImportPatience);
        if (now < *awaits_import_until_) return nullptr;
    }
    auto opened = node_.open_batch(std::move(bytes), !is_own);
    if (opened == nullptr || !opened->is_readable) return nullptr;
    if (opened_.size() >= sweep_opened_at_) {
        std::erase_if(opened_, [](const auto& entry) { return entry.second.expired(); });
        sweep_opened_at_ = 2 * opened_.size() + kReadyMin;
    }
    auto& known = opened_[opened->messages.front().id.uid];
    if (auto shared = known.lock()) return shared;
    auto shared = charge(std::move(opened), memory);
    known = shared;
    return shared;
}

// The batch counts against the windows and against that account for as long as it lives.
std::shared_ptr<const gossip::OpenedBatch> JobWindow::charge(
    std::unique_ptr<const gossip::OpenedBatch> opened, const MemoryAccount& memory) {
    const std::size_t size = opened->bytes.size() + opened->text.size() +
                             opened->messages.size() * sizeof(gossip::Delivery);
    bytes_->batches += size;
    const auto charged = std::make_shared<MemoryCharge>(
        memory, size + opened->messages.size() * JobBudget::kJobBytes);
    return {opened.release(), [total = bytes_, size, charged](const gossip::OpenedBatch* last) {
                total->batches -= size;
                charged->set(0);  // a weak pointer may keep this deleter for long
                delete last;
            }};
}

// Returns whether the workers of that queue take any of them.
bool JobWindow::add_jobs(const JobTable::Queue& queue, JobBatch batch, bool is_own, Now now) {
    const auto shared = open(std::move(batch.bytes), is_own, queue.memory, now.monotonic);
    if (shared == nullptr) return false;
    bool has_added = false;
    for (const StoredJob& job : batch.jobs)
        if (job.index < shared->messages.size())
            has_added |= add_job(queue, shared->messages[job.index].id, job.state,
                                 message_in(shared, job.index), now);
    return has_added;
}

bool JobWindow::add_outlines(const JobTable::Queue& queue, JobPage& page, Now now) {
    std::map<crypto::Uid, std::size_t> keyed;  // how many jobs, by their batch
    bool has_added = false;
    for (std::size_t i = 0; i < page.outlines.size(); ++i) {
        JobOutline& job = page.outlines[i];
        if (page.lines && i < page.lines->size() && (*page.lines)[i] >= JobRange::kLineMin)
            job.line = (*page.lines)[i];
        if (job.line != 0 && ++keyed[job.id.uid] == 2 && ahead_.size() < JobServer::kFetchedMax)
            ahead_.push_back(job.id);
        has_added |= add_outline(queue, std::move(job), now);
    }
    return has_added;
}

// An outline is not signed. A worker is chosen by the fetched message, which is.
bool JobWindow::add_outline(const JobTable::Queue& queue, JobOutline job, Now now) {
    if (const auto batch = find_opened(job.id))
        return add_job(queue, job.id, job.state, message_in(batch, job.id.index), now);
    return job.id.index < JobRange::kIndexEnd && job.topic.size() <= UINT8_MAX &&
           add_job(queue, job.id, job.state,
                   {.topic = std::move(job.topic),
                    .created_ms = job.created_ms,
                    .publisher = gossip::first_bytes_of(job.publisher),
                    .is_outline = true,
                    .line = job.line},
                   now);
}

bool JobWindow::add_job(const JobTable::Queue& queue, const JobId& id, const JobState& state,
                        JobMessage message, Now now) {
    if (!queue.accepts(message)) return false;
    if (state.version > 0) group_.jobs().merge({id, 1, kNever, state}, now);
    // The holder has missed that failure. With its message the job would stay in the table for
    // good.
    if (const Job* const job = group_.jobs().find(id);
        job != nullptr && job->state.is_set_aside()) {
        append_jobs(group_.jobs().unsaved, job->range());
        append_jobs(group_.jobs().untold, job->range());
        return false;
    }
    group_.jobs().add(id, std::move(message), kNever, now);
    group_.jobs().put_first(id);
    return true;
}

std::shared_ptr<const gossip::OpenedBatch> JobWindow::find_opened(const JobId& job) const {
    const auto found = opened_.find(job.uid);
    const auto batch = found == opened_.end() ? nullptr : found->second.lock();
    return batch != nullptr && job.index < batch->messages.size() ? batch : nullptr;
}

std::optional<const gossip::Delivery*> JobWindow::find(const Job& job) {
    const gossip::Delivery& message = delivery_in(*job.message.batch, job.id.index);
    const auto former = gossip::former_network_of(job.message.batch->bytes);
    if (former && std::ranges::none_of(imports_, [&](const auto& one) {
            return one.first == *former && node_.allows(one.second, message.topic);
        }))
        return nullptr;
    // A host that was left behind in a former network may be the reason for the move.
    return node_.allows(message.publisher, message.topic) ||
                   (!former && node_.allows_former(message.publisher, message.topic)) ||
                   (is_released && is_released(message))
               ? &message
               : nullptr;
}

// ---- the holder's side --------------------------------------------------------------------------

void JobServer::handle_read(const crypto::NodeId& sender, JobRead read, Instant now) {
    if (waiting_.size() >= kReadsMax || read.patterns.size() > TopicPatterns::kCountMax ||
        read.fetch.size() > kFetchedMax)
        return;
    const Name name{sender, read.reader};
    const std::uint64_t after = read.after;
    waiting_.try_emplace(name, Waiting{std::move(read), after, now + kWaitMax});
}

void JobServer::serve(bool may_read, std::uint64_t session, Instant now, Alarm& alarm,
                      bool serves_others) {
    turns.deal(waiting_, session, now, alarm);
    for (auto entry = waiting_.begin(); entry != waiting_.end();) {
        auto& [name, waiting] = *entry++;
        if (waiting.is_reading || !database_.has_memory()) continue;
        if (!waiting.read.fetch.empty()) {
            fetch_for(name, waiting);
        } else if (now >= waiting.until) {
            send_(name.first, JobPage{name.second, session, waiting.read.after, waiting.looked_to});
            waiting_.erase(std::prev(entry));
        } else if (may_read &&
                   (serves_others ? waiting.has_turn : name.first == node_.identity().id) &&
                   (waiting.looked_to < database_.status().last_place || database_.has_backlog() ||
                    database_.is_hurried())) {
            // Jobs are read in the transaction that stores or frees them, which saves one.
            read_for(name, waiting, session);
        } else {
            alarm.set(waiting.until);
        }
    }
}

bool JobServer::has_idle_reader() const {
    return std::ranges::any_of(waiting_, [&](const auto& entry) {
        return entry.second.looked_to >= database_.status().last_place;
    });
}

void JobServer::read_for(const Name& name, Waiting& waiting, std::uint64_t session) {
    waiting.is_reading = true;
    waiting.has_turn = false;
    database_.reserve(QueueDatabase::kReadBytesMax);
    const auto read = [after = waiting.looked_to,
                       patterns = waiting.read.patterns](JobStore& store) {
        return store.read(after, [&](std::string_view topic) {
            return std::ranges::any_of(
                patterns, [&](const std::string& pattern) { return glob_matches(pattern, topic); });
        });
    };
    const auto on_read = [this, name, session](std::optional<JobStore::ReadyJobs> ready) {
        Waiting& asked = waiting_.at(name);
        asked.is_reading = false;
        if (!ready) return;
        asked.looked_to = ready->end;
        JobPage page{name.second, session, asked.read.after,
                     ready->end,  {},      std::move(ready->outlines)};
        for (JobBatch& batch : ready->batches)
            if (!asked.read.takes_outlines || !add_outlines(batch, page))
                page.batches.push_back(std::move(batch));
        turns.revise(page, name.first, asked.read);
        if (page.batches.empty() && page.outlines.empty()) return;
        if (database_.status().is_keyed)
            std::ranges::transform(page.outlines, std::back_inserter(page.lines.emplace()),
                                   &JobOutline::line);
        send_(name.first, std::move(page));
        waiting_.erase(name);
    };
    // A reader that goes on has heard of the latest confirmations itself, as a member.
    using enum QueueDatabase::Confirmed;
    database_.query(read, on_read, 0, waiting.read.after == 0 ? first : any_time);
}

// Returns false if the batch has to go whole. Only its reader can tell whether it is a recipient.
bool JobServer::add_outlines(const JobBatch& batch, JobPage& page) const {
    if (batch.bytes.size() < kOutlinedSizeMin * batch.jobs.size()) return false;
    const auto opened = node_.open_batch(batch.bytes, false);
    if (opened == nullptr || !opened->letter.to.empty() || opened->letter.is_sealed) return false;
    for (const StoredJob& job : batch.jobs) {
        if (job.index >= opened->messages.size()) continue;
        const gossip::Delivery& one = opened->messages[job.index];
        page.outlines.push_back({one.id, job.state, std::string(one.topic), one.publisher,
                                 std::min(one.created.ms, kNever), line_hash_of(one)});
    }
    return true;
}

void JobServer::fetch_for(const Name& name, Waiting& waiting) {
    waiting.is_reading = true;
    database_.reserve(kFetchedBytesMax + wire::kBodySizeMax);
    const auto load = [jobs = waiting.read.fetch,
                       wants_excerpts = waiting.read.wants_excerpts == true](JobStore& store) {
        const std::size_t count =
            std::min(jobs.size(), wants_excerpts ? kExcerptsMax : kFetchedMax);
        std::vector<JobBatch> batches;
        for (std::size_t size = 0; batches.size() < count && size < kFetchedBytesMax;
             size += batches.back().bytes.size()) {
            const JobId& id = jobs[batches.size()];
            batches.push_back({{}, wants_excerpts ? store.excerpt_of(id) : store.bytes_of(id), {}});
        }
        return batches;
    };
    const auto on_loaded = [this, name](std::optional<std::vector<JobBatch>> batches) {
        if (batches)
            send_(name.first, JobPage{.reader = name.second, .batches = std::move(*batches)});
        waiting_.erase(name);
    };
    database_.query(load, on_loaded, 0, QueueDatabase::Confirmed::any_time);
}

}  // namespace hearsay::host
