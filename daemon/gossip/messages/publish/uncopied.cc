#include "daemon/gossip/messages/publish/uncopied.h"

namespace hearsay::gossip {

// A copy has the time of its original. That of a routed batch is in another stream.
std::optional<Instant> Uncopied::uncopied_until(const Stream& stream, Instant now) const {
    std::map<std::uint64_t, Instant> deadlines;  // by created_ms
    const auto look_at = [&](const Stream& one, bool takes_originals) {
        for (const auto& [seq, slot] : one.slots) {
            const StoredBatch& batch = store_.at(slot);
            if (batch.is_copy())
                deadlines.erase(batch.header.created_ms);
            else if (takes_originals && batch.is_mixed() && now - batch.stored_at >= kLookPause)
                deadlines[batch.header.created_ms] = batch.deadline;
        }
    };
    look_at(stream, true);
    if (wire::route_of(stream.key.epoch) != 0 && !deadlines.empty())
        for (const Stream* const other :
             streams_.of_run(stream.key.publisher, wire::run_of(stream.key.epoch)))
            if (wire::route_of(other->key.epoch) == 0) look_at(*other, false);
    std::optional<Instant> last;
    for (const auto& [created_ms, deadline] : deadlines)
        last = std::max(last.value_or(deadline), deadline);
    return last;
}

void Uncopied::handle_timeout(Instant now) {
    if (now < look_at_) return;
    look_at_ = now + kLookPause;
    DeliverySnapshot::Unreadable found;
    for (const auto& [id, member] : membership_.all()) {
        const Duration age = now - member.since;
        if (!member.is_gone() && !member.reads_mixed && age >= kLookPause && age < kWatchTime &&
            keeping_.is_heard(id))
            found.hosts.insert(id);
    }
    if (found.hosts.empty()) return;
    Instant alive_until{};
    for (const auto& [key, stream] : streams_.all()) {
        const auto until = uncopied_until(stream, now);
        if (!until || !keeping_.is_heard(key.publisher)) continue;
        found.publishers.insert(key.publisher);
        alive_until = std::max(alive_until, *until);
    }
    // If those of the last look still live and are not found again, their copies have come.
    if (found.publishers.empty() && now >= alive_until_) return;
    found_ = std::move(found);
    found_at_ = now;
    alive_until_ = alive_until;
}

DeliverySnapshot::Unreadable Uncopied::snapshot(Instant now) const {
    const bool is_shown =
        !found_.publishers.empty() && now - found_at_ < DeliverySnapshot::kLossShownFor;
    return is_shown ? found_ : DeliverySnapshot::Unreadable{};
}

}  // namespace hearsay::gossip
