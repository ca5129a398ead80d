#include "daemon/messaging/queues/outages.h"

#include <algorithm>

namespace hearsay::host {

void Outages::restore(const api::Entries<std::uint64_t>& saved) {
    last_batches_ = {saved.begin(), saved.end()};
    last_batches_.try_emplace("", kNever);  // until the database is open
}

// The next start finds the other entries by itself. So an idle host writes nothing when hosts come
// and go.
api::Entries<std::uint64_t> Outages::saved() const {
    api::Entries<std::uint64_t> entries;
    for (const auto& entry : last_batches_)
        if (entry.second < last_batch()) entries.emplace_back(entry);
    return entries;
}

void Outages::forget_old(Instant now) {
    while (recent_.size() > 1 && recent_[1].first + kNoticedWithin <= now) recent_.pop_front();
}

bool Outages::note_stored(std::uint64_t last, Instant now) {
    const std::uint64_t before = last_batch();
    if (last == before) return false;
    recent_.emplace_back(now, last);
    forget_old(now);
    bool is_news = false;
    for (auto& [host, batch] : last_batches_) {
        is_news |= batch == before;
        batch = std::min(batch, last);  // the numbers begin again after damage
    }
    return is_news;
}

bool Outages::follow(const LocalQueue& queue, const Rosters& rosters, gossip::SyncStage values,
                     Instant now) {
    if (recent_.empty()) return false;
    forget_old(now);
    const auto before = saved();
    bool has_company = false;
    std::map<std::string, std::uint64_t> next;
    for (const gossip::MemberSnapshot& host : rosters.snapshot.members) {
        if (host.is_self) continue;
        const std::string name = holder_name(host.id);
        const auto known = last_batches_.extract(name);
        const auto& before_it_went =
            host.state == gossip::MemberState::left ? recent_.back() : recent_.front();
        if (!host.is_gone() && host.age >= kRememberedFor && !is_catching_up(values))
            has_company = true;
        else if (known || host.is_gone())
            // A holder that knows of a deletion acknowledges nothing.
            next[name] = std::max(known ? known.mapped() : before_it_went.second,
                                  queue.last_batch_at(host.id));
    }
    // The hosts that are not listed have been forgotten, or this one has yet to hear of them.
    if (!has_company || values != gossip::SyncStage::current) next.merge(last_batches_);
    last_batches_ = std::move(next);
    return saved() != before;
}

std::optional<std::uint64_t> Outages::last_batch_before(const api::QueueRecord& successor,
                                                        const LocalQueue& queue,
                                                        const Rosters& rosters) const {
    // A host that is new here was out of reach since the start, or as long as those that have come
    // with it.
    std::uint64_t for_newcomers = kNever;
    for (const gossip::MemberSnapshot& host : rosters.snapshot.members)
        if (const auto found = last_batches_.find(holder_name(host.id));
            found != last_batches_.end() && !host.is_gone())
            for_newcomers = std::min(for_newcomers, found->second);
    if (last_batches_.contains("")) for_newcomers = last_batches_.at("");

    std::uint64_t last = kNever;
    for (const Roster::Record& told : rosters.of({queue.name(), true}).records) {
        // A mere deletion has the same date as the queue that it ends.
        if (told.queue.created != successor.created || told.queue.exists() != successor.exists())
            continue;
        const auto found = last_batches_.find(holder_name(told.host));
        if (found != last_batches_.end())
            last = std::min(last, found->second);
        else if (rosters.member(told.host)->age < kRememberedFor)
            last = std::min(last, std::max(for_newcomers, queue.last_batch_at(told.host)));
    }
    // Another holder of the old queue has what was stored in contact with it, and may have seen
    // that deleted. If it holds the new one, it decides on those jobs. Only holders that are listed
    // before this host count, so no two rely on each other.
    for (const std::string& name : successor.holders) {
        if (name == holder_name(rosters.snapshot.self)) break;
        const auto found = last_batches_.find(last_batches_.contains(name) ? name : std::string());
        if (found != last_batches_.end() && std::ranges::count(queue.record().holders, name) > 0)
            last = std::max(last, found->second);
    }
    return last == kNever ? std::nullopt : std::optional(last);
}

}  // namespace hearsay::host
