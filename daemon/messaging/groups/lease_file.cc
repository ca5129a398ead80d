#include "daemon/messaging/groups/lease_file.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {
namespace {

// If all hosts stop at once, nobody may hear how the jobs of this one have ended, and it does not
// hear that the others park theirs. So it takes those for parked, for as long as is the default.
// With the version of the grant, that state loses against all that their hosts say.
JobRanges jobs_at_stop(const JobTable& table, WallTime now) {
    JobRanges jobs;
    table.finished().append_to(jobs, false, now);
    for (JobRange& range : table.open_states()) {
        if (range.state.status == JobStatus::held) {
            --range.state.attempts;
            range.state = range.state.parked(now.ms + whole_ms(WorkerOptions().timeout));
        }
        if (!range.state.is_provisional) jobs.push_back(range);
    }
    return jobs;
}

}  // namespace

bool LeaseFile::has_news_for(const std::string& queue) const {
    const auto found = queues_.find(queue);
    return found != queues_.end() && found->second.is_news;
}

void LeaseFile::attach(const std::string& queue, Group& group, Now now) {
    Queue& saved = queues_[queue];
    saved.group = &group;
    saved.revision = std::exchange(saved.is_news, false) ? UINT64_MAX : 0;
    group.cut_off() = saved.cut_off;
    for (const JobRange& jobs : std::exchange(saved.jobs, {})) group.jobs().merge(jobs, now);
    for (const SavedLease& lease : saved.leases) group.workers().parked().restore(lease, now);
    // Most of these run on, and the database would count them as delayed.
    std::erase_if(group.jobs().unsaved, [](const JobRange& one) { return one.state.is_parked(); });
}

void LeaseFile::detach(const std::string& queue) {
    const auto saved = queues_.extract(queue);
    if (saved.empty() || saved.mapped().group == nullptr) return;
    auto leases = saved.mapped().group->workers().leases_to_save(now_().wall);
    if (!leases.empty()) queues_[queue].leases = std::move(leases);
}

void LeaseFile::look_at(const std::string& queue) {
    const auto found = queues_.find(queue);
    if (found == queues_.end() || found->second.group == nullptr) return;
    const Queue& saved = found->second;
    is_unsaved_ |= saved.revision != saved.group->workers().revision() ||
                   saved.cut_off.since() != saved.group->cut_off().since();
}

Bytes LeaseFile::begin_saving() {
    const Now now = now_();
    save_from_ = now.monotonic + kSavePause;
    is_unsaved_ = false;
    Bytes content;
    ByteWriter writer(content);
    for (auto& [name, queue] : queues_) {
        if (Group* const group = queue.group) {
            queue.revision = group->workers().revision();
            queue.cut_off = group->cut_off();
            queue.leases = group->workers().leases_to_save(now.wall);
            if (group->has_left()) queue.jobs = jobs_at_stop(group->jobs(), now.wall);
        }
        std::erase_if(queue.leases, [&](const SavedLease& lease) {
            return lease.job.state.due_ms + ParkedJobs::kKeptMs < now.wall.ms;
        });
        const bool has_more = !queue.jobs.empty() || queue.cut_off.since();
        if (queue.leases.empty() && (queue.group == nullptr || !has_more)) continue;
        write_short_text(writer, name);
        queue.cut_off.save(writer);
        write_jobs(writer, queue.jobs);
        writer.u32(static_cast<std::uint32_t>(queue.leases.size()));
        for (const SavedLease& lease : queue.leases) {
            write_lease(writer, lease.job);
            write_short_text(writer, lease.message.topic);
            writer.u8(lease.message.is_sealed ? 1 : 0);
            writer.u32(lease.user);
            writer.u32(lease.worker);
        }
    }
    return content;
}

bool LeaseFile::decode(ByteView content) {
    std::map<std::string, Queue> found;
    for (ByteReader reader(content); !reader.at_end();) {
        Queue& queue = found[std::string(text_of(reader.bytes(reader.u8())))];
        queue.is_news = true;
        queue.cut_off.restore(reader);
        if (!read_jobs(reader, queue.jobs)) return false;
        for (std::uint32_t left = reader.u32(); left > 0; --left) {
            SavedLease& lease = queue.leases.emplace_back();
            if (!read_lease(reader, lease.job)) return false;
            lease.message.topic = text_of(reader.bytes(reader.u8()));
            lease.message.is_sealed = reader.u8() != 0;
            lease.user = reader.u32();
            lease.worker = reader.u32();
        }
        if (!reader.ok()) return false;
    }
    queues_ = std::move(found);
    return true;
}

}  // namespace hearsay::host
