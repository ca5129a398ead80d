#include "daemon/messaging/groups/overtime.h"

#include <algorithm>

#include "daemon/messaging/port/glob.h"

namespace hearsay::host {

Overtime::Overtime(const NodePort& node, JobTable& jobs, const gossip::Cursor& cursor)
    : node_(node), jobs_(jobs), cursor_(cursor) {
    jobs.outlives_end = std::bind_front(&Overtime::outlives_end, this);
}

void Overtime::follow(const Roster& roster, Instant now) {
    std::erase_if(read_until_, [&](const auto& entry) { return entry.second <= now; });
    for (auto& [pattern, until] : read_until_)
        until = std::min(until, now + node_.config().flood.lifetime);
    for (const GroupMember& member : roster.members)
        if (member.is_alive && member.workers > 0)
            for (const std::string& pattern : roster.topics_by_host.at(member.host))
                read_until_[{pattern, member.host == node_.identity().id}] = Instant::max();
}

bool Overtime::has_worker(std::string_view pattern, bool only_here, Instant now) const {
    return std::ranges::any_of(read_until_, [&](const auto& entry) {
        const auto& [own_pattern, is_here] = entry.first;
        return now < entry.second && (is_here || !only_here) && globs_overlap(own_pattern, pattern);
    });
}

bool Overtime::is_needed(const gossip::LeavingBatch& batch, Instant now) const {
    if (!batch.is_expired || batch.is_lost) return false;
    const auto is_read = [&](const std::string& topic) { return has_worker(topic, false, now); };
    return jobs_.has_open(batch.uid) ||
           (cursor_.lacks(batch.arrived) && std::ranges::any_of(batch.topics, is_read));
}

void Overtime::offer(const std::shared_ptr<const gossip::LeavingBatch>& batch, Instant now) {
    if (is_needed(*batch, now)) held_.emplace(batch->uid, batch);
}

void Overtime::release_unneeded(Now now) {
    if (now.monotonic < look_at_) return;
    look_at_ = now.monotonic + std::chrono::seconds(1);
    std::erase_if(held_,
                  [&](const auto& entry) { return !is_needed(*entry.second, now.monotonic); });
    for (const auto& [uid, batch] : held_) jobs_.keep_finished(uid, now.wall);
}

bool Overtime::outlives_end(const Job& job, Now now) const {
    const JobMessage& message = job.message;
    // After a restart, a job that expired before its batch was read would come back as a new one.
    if (const auto batch = held_.find(job.id.uid);
        batch != held_.end() && cursor_.lacks(batch->second->arrived))
        return true;
    if (!message.has_default_lifetime || job.state.is_set_aside() ||
        !node_.has_batch(message.place))
        return false;
    const auto takes_it = [&](const auto& queue) { return queue.second.accepts(message); };
    if (std::ranges::any_of(jobs_.queues(), takes_it)) return true;
    if (jobs_.queues().empty() && has_worker(message.topic, true, now.monotonic)) return true;
    const bool is_at_work = jobs_.held_count() > 0 ||
                            job.state.due_ms + whole_ms(kIdleAfter) > now.wall.ms ||
                            jobs_.confirmed_at() + kIdleAfter > now.monotonic;
    return is_at_work && !message.is_addressed && has_worker(message.topic, false, now.monotonic) &&
           now.wall.ms < message.created_ms + whole_ms(kForOthersMax);
}

}  // namespace hearsay::host
