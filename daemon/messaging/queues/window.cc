#include "daemon/messaging/queues/window.h"

#include <algorithm>

#include "daemon/messaging/port/glob.h"

namespace hearsay::host {

void JobWindow::read_again() {
    group_.jobs().drop_messages();
    readers_.clear();
}

bool JobWindow::wants_more(const JobTable::Queue& queue, Instant now) const {
    const Workers::Demand demand = group_.workers().demand(queue.key, now);
    const std::size_t needed = demand.jobs + demand.overdue;
    return !group_.jobs().is_full() &&
           queue.ready.size() < needed + (*bytes_ < kBytesMax ? kReadyMin : 0);
}

void JobWindow::serve(const std::optional<crypto::NodeId>& source, Now now, Alarm& alarm) {
    decided_.reset();
    const auto& queues = group_.jobs().queues();
    if (std::ranges::any_of(readers_, [&](const auto& one) { return !queues.contains(one.first); }))
        read_again();
    if (source && source != source_) readers_.clear();
    if (!source) return;
    source_ = source;
    for (const auto& [key, queue] : queues) {
        Reader& reader = readers_[key];
        if (reader.asked_at && now.monotonic >= *reader.asked_at + kPatience)
            reader.asked_at.reset();
        if (!reader.asked_at && wants_more(queue, now.monotonic)) {
            if (reader.number == 0) {
                // It rises with the clock, so no page for an earlier reader is taken for this
                // one's.
                reader.number = last_number_ = std::max(last_number_ + 1, now.wall.ms << 10);
                reader.found_at = now.monotonic;
            }
            reader.asked_at = now.monotonic;
            send_(*source, JobRead{reader.number, reader.after, queue.patterns});
        }
        if (reader.asked_at) alarm.set(*reader.asked_at + kPatience);
    }
}

void JobWindow::handle_page(const crypto::NodeId& sender, JobPage page, Now now) {
    const auto found = std::ranges::find_if(
        readers_, [&](const auto& entry) { return entry.second.number == page.reader; });
    if (sender != source_ || found == readers_.end() || found->second.after != page.after) return;
    Reader& reader = found->second;
    const auto queue = group_.jobs().queues().find(found->first);
    if (queue == group_.jobs().queues().end() ||
        (reader.session != 0 && reader.session != page.session))
        return void(reader = {});
    reader.session = page.session;
    reader.after = page.end;
    reader.asked_at.reset();
    for (JobBatch& batch : page.batches) {
        if (!add_jobs(queue->second, std::move(batch), sender == node_.identity().id, now))
            continue;
        reader.found_at = now.monotonic;
        reader.rewind_pause = kRewindPauseMin;
    }
    if (page.batches.empty() && now.monotonic >= reader.found_at + reader.rewind_pause)
        reader = {.rewind_pause = std::min(2 * reader.rewind_pause, kRewindPauseMax)};
}

// Null if it is not proven, or not for this host.
std::shared_ptr<const gossip::OpenedBatch> JobWindow::open(Bytes bytes, bool is_own) {
    auto opened = node_.open_batch(std::move(bytes), !is_own);
    if (opened == nullptr || !opened->is_readable) return nullptr;
    if (opened_.size() >= sweep_opened_at_) {
        std::erase_if(opened_, [](const auto& entry) { return entry.second.expired(); });
        sweep_opened_at_ = 2 * opened_.size() + kReadyMin;
    }
    auto& known = opened_[opened->messages.front().id.uid];
    if (auto shared = known.lock()) return shared;
    const std::size_t size = opened->bytes.size() + opened->text.size() +
                             opened->messages.size() * sizeof(gossip::Delivery);
    *bytes_ += size;
    std::shared_ptr<const gossip::OpenedBatch> shared(
        opened.release(), [total = bytes_, size](const gossip::OpenedBatch* last) {
            *total -= size;
            delete last;
        });
    known = shared;
    return shared;
}

// Returns whether the workers of that queue take any of them.
bool JobWindow::add_jobs(const JobTable::Queue& queue, JobBatch batch, bool is_own, Now now) {
    const auto shared = open(std::move(batch.bytes), is_own);
    if (shared == nullptr) return false;
    bool has_added = false;
    for (const StoredJob& job : batch.jobs) {
        if (job.index >= shared->messages.size()) continue;
        const gossip::Delivery& one = shared->messages[job.index];
        JobMessage message{std::string(one.topic),     one.created.ms,           {},
                           !shared->letter.to.empty(), shared->letter.is_sealed, shared};
        if (!queue.accepts(message)) continue;
        if (job.state.version > 0) group_.jobs().merge({one.id, 1, kNever, job.state}, now);
        group_.jobs().add(one.id, std::move(message), kNever, now);
        has_added = true;
    }
    return has_added;
}

// A passing host that has gone loses its admission in time, which says nothing against its jobs.
bool JobWindow::is_unknown(const crypto::NodeId& publisher) {
    if (!decided_) {
        decided_.emplace();
        for (const auto& host : node_.keeping().hosts)
            if (host.standing != gossip::Standing::waiting) decided_->insert(host.id);
    }
    return !decided_->contains(publisher);
}

std::optional<const gossip::Delivery*> JobWindow::find(const Job& job) {
    const gossip::Delivery& message = job.message.batch->messages[job.id.index];
    return node_.allows(message.publisher, message.topic) || is_unknown(message.publisher)
               ? &message
               : nullptr;
}

// ---- the holder's side --------------------------------------------------------------------------

void JobServer::handle_read(const crypto::NodeId& sender, JobRead read, Instant now) {
    if (waiting_.size() >= kReadsMax || read.patterns.size() > TopicPatterns::kCountMax) return;
    const Name name{sender, read.reader};
    const std::uint64_t after = read.after;
    waiting_.try_emplace(name, Waiting{std::move(read), after, now + kWaitMax});
}

void JobServer::serve(bool may_read, std::uint64_t session, Instant now, Alarm& alarm) {
    for (auto entry = waiting_.begin(); entry != waiting_.end();) {
        auto& [name, waiting] = *entry++;
        if (waiting.is_reading) continue;
        if (now >= waiting.until) {
            send_(name.first, JobPage{name.second, session, waiting.read.after, waiting.looked_to});
            waiting_.erase(std::prev(entry));
        } else if (may_read && waiting.looked_to < database_.status().last_place) {
            read_for(name, waiting, session);
        } else {
            alarm.set(waiting.until);
        }
    }
}

void JobServer::read_for(const Name& name, Waiting& waiting, std::uint64_t session) {
    waiting.is_reading = true;
    const auto read = [after = waiting.looked_to,
                       patterns = waiting.read.patterns](JobStore& store) {
        return store.read(after, [&](std::string_view topic) {
            return std::ranges::any_of(
                patterns, [&](const std::string& pattern) { return glob_matches(pattern, topic); });
        });
    };
    database_.query(read, [this, name, session](std::optional<JobStore::ReadyJobs> ready) {
        Waiting& asked = waiting_.at(name);
        asked.is_reading = false;
        if (!ready) return;
        asked.looked_to = ready->end;
        if (ready->batches.empty()) return;
        send_(name.first, JobPage{name.second, session, asked.read.after, ready->end,
                                  std::move(ready->batches)});
        waiting_.erase(name);
    });
}

}  // namespace hearsay::host
