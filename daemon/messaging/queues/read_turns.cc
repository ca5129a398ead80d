#include "daemon/messaging/queues/read_turns.h"

#include <algorithm>
#include <utility>

namespace hearsay::host {

void ReadTurns::deal(std::map<Name, Waiting>& reads, std::uint64_t session, Instant now,
                     Alarm& alarm) {
    if (!is_star()) {
        for (auto& [name, waiting] : reads) waiting.has_turn = true;
        return audiences_.clear();
    }
    // A job that comes back keeps its place, which some readers have not reached.
    const std::uint64_t returns = group->jobs().returns();
    if (session != session_ || returns != returns_) audiences_.clear();
    session_ = session;
    returns_ = returns;

    std::map<std::vector<std::string>, Reads> by_patterns;
    for (auto& entry : reads)
        if (entry.second.read.fetch.empty())
            by_patterns[entry.second.read.patterns].push_back(&entry);
    std::erase_if(audiences_, [&](const auto& one) { return !by_patterns.contains(one.first); });
    const std::uint64_t last = database_.status().last_place;
    for (const auto& [patterns, some] : by_patterns)
        deal(audiences_.try_emplace(patterns, Audience{last, last}).first->second, some, now,
             alarm);
}

void ReadTurns::deal(Audience& audience, const Reads& reads, Instant now, Alarm& alarm) const {
    const std::size_t members = group->view().members().size();
    for (Offer& offer : audience.offers) {
        std::erase_if(offer.jobs, [&](const JobId& id) { return is_taken(id); });
        // Nobody is granted a job until the view is agreed, so further readers would not help.
        offer.since = group->view().is_agreed() ? offer.since.value_or(now) : now;
        const auto rounds = std::min<Duration::rep>((now - *offer.since) / Group::kHeadStart, 16);
        const std::size_t wanted = offer.jobs.size() << rounds;
        if (wanted >= members) {
            audience.open_to = std::max(audience.open_to, offer.end);
            offer.jobs.clear();
        } else if (wanted > 0) {
            offer.readers += give_turns(reads, offer.end, wanted - std::min(wanted, offer.readers));
            alarm.set(*offer.since + (rounds + 1) * Group::kHeadStart);
        }
    }
    std::erase_if(audience.offers, [](const Offer& offer) { return offer.jobs.empty(); });

    bool has_reader = false;
    for (auto* const entry : reads) {
        Waiting& waiting = entry->second;
        waiting.has_turn |= waiting.looked_to < audience.open_to;
        has_reader |= waiting.has_turn || waiting.is_reading;
    }
    const bool may_have_news = audience.offered_to < database_.status().last_place ||
                               database_.has_backlog() || database_.is_hurried();
    if (may_have_news && !has_reader) give_turns(reads, UINT64_MAX, 1);
}

// To the least busy readers that have not reached the place, and of those to the ones that have
// waited longest. Returns how many it has found.
std::size_t ReadTurns::give_turns(Reads reads, std::uint64_t place, std::size_t count) const {
    if (count == 0) return 0;
    std::map<crypto::NodeId, std::uint64_t> loads;
    for (const GroupMember& member : group->view().members())
        if (member.workers > 0)
            loads[member.host] = group->jobs().held_by(member.id) / member.workers;
    const auto rank_of = [&](const auto* entry) {
        const auto load = loads.find(entry->first.first);
        return std::tuple(load == loads.end() ? UINT64_MAX : load->second, entry->second.until,
                          entry->first);
    };
    std::erase_if(reads, [&](const auto* entry) {
        const Waiting& waiting = entry->second;
        return waiting.has_turn || waiting.is_reading || waiting.looked_to >= place;
    });
    count = std::min(count, reads.size());
    std::ranges::partial_sort(reads, reads.begin() + static_cast<std::ptrdiff_t>(count), {},
                              rank_of);
    for (std::size_t i = 0; i < count; ++i) reads[i]->second.has_turn = true;
    return count;
}

bool ReadTurns::is_taken(const JobId& id) const {
    const auto job = group->jobs().range_of(id, kNever);
    return job && job->state.status != JobStatus::waiting;
}

void ReadTurns::revise(JobPage& page, const crypto::NodeId& host, const JobRead& read) {
    // A host that is no member yet may run 0.6.0, which refuses a page with a held job.
    if (!is_star() || std::ranges::count(group->view().members(), host, &GroupMember::host) == 0)
        return;
    Offer offer{{}, page.end};
    // Returns whether the job is left out.
    const auto revise_job = [&](const JobId& id, JobState& state) {
        if (!is_taken(id)) return offer.jobs.push_back(id), false;
        state = std::max(state, group->jobs().range_of(id, kNever)->state);
        return group->jobs().is_finished(id);
    };
    for (JobOutline& job : std::exchange(page.outlines, {}))
        if (!revise_job(job.id, job.state)) page.outlines.push_back(std::move(job));
    for (JobBatch& batch : std::exchange(page.batches, {})) {
        if (const auto opened = node_.open_batch(batch.bytes, false))
            for (StoredJob& job : std::exchange(batch.jobs, {}))
                if (!revise_job({opened->messages.front().id.uid, job.index}, job.state))
                    batch.jobs.push_back(std::move(job));
        if (!batch.jobs.empty()) page.batches.push_back(std::move(batch));
    }
    const auto audience = audiences_.find(read.patterns);
    if (audience == audiences_.end() || page.end <= audience->second.offered_to) return;
    audience->second.offered_to = page.end;
    audience->second.offers.push_back(std::move(offer));
}

}  // namespace hearsay::host
