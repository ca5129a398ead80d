#include "addons/files/store/inspector.h"

namespace hearsay::files {
namespace {

constexpr std::uint64_t kQuickEntriesMax = 10'000;  // an lstat each: some tens of milliseconds

// Edits are reported and left alone, unless the same content has been shared again.
void note_inspection(Share& share, const Inspection& found, const std::string& failure) {
    using Outcome = Inspection::Outcome;
    if (failure.empty() && found.outcome == Outcome::unsure) {
        share.is_unverified |= found.is_written;
        share.inspect_at = {};
        return;
    }
    const bool is_intact = found.outcome == Outcome::intact;
    const bool has_hashed = share.must_match || found.modified_ms > share.sound_ms;
    share.needs_repair = found.outcome == Outcome::incomplete || (share.must_match && !is_intact);
    share.has_only_gaps = share.needs_repair && !share.must_match;
    share.is_unverified = share.must_match = false;
    if (failure.empty()) share.is_changed = found.outcome == Outcome::changed;
    if (found.outcome == Outcome::changed) share.changed_ms = found.modified_ms;
    if (is_intact) share.sound_ms = std::max(share.sound_ms, found.modified_ms);
    std::string damage = failure.empty() ? "" : "it cannot be checked: " + failure;
    if (share.is_changed)
        damage = "it was changed on this host: share it again to restore it, or remove it";
    if (share.needs_repair) damage.clear();
    if (share.damage.empty() && !damage.empty()) share.log_problem(damage);
    share.damage = std::move(damage);
    try {
        if (is_intact && has_hashed) share.save();
    } catch (const Trouble& trouble) {
        share.log_problem(trouble.what());  // the next start reads it all again
    }
}

}  // namespace

void Inspector::inspect(Depth depth) {
    std::unique_lock lock(mutex_);
    std::vector<std::string> ids;
    std::uint64_t entries_left = kQuickEntriesMax;
    for (const Share& share : shares_) {
        if (!share.has_landed()) continue;
        const std::uint64_t entries = share.pieces->shape().entries;
        if (depth == Depth::quick ? entries > entries_left : Clock::now() < share.inspect_at)
            continue;
        if (depth == Depth::quick) entries_left -= entries;
        ids.push_back(share.offer.envelope.id);
    }
    for (const std::string& id : ids) {
        Share* share = find_share(shares_, id);
        if (share == nullptr || !share->has_landed()) continue;
        const Share before = *share;
        lock.unlock();
        const auto began = Clock::now();
        Inspection found{Inspection::Outcome::unsure};
        std::string failure;
        try {
            found = before.inspect(depth == Depth::thorough);
        } catch (const std::exception& why) {
            failure = why.what();
        }
        const auto pause = kPauseForWork * std::min<Clock::duration>(Clock::now() - began, 36s);
        lock.lock();
        share = find_share(shares_, id);
        if (share == nullptr || share->pieces != before.pieces || !share->has_landed()) continue;
        if (depth == Depth::thorough)
            share->inspect_at = Clock::now() + std::max<Clock::duration>(pause, kInspectEvery);
        // While a newer version lands, what has the name may already be that one.
        if (owners_of(shares_, share->offer.name).front() == share)
            note_inspection(*share, found, failure);
    }
}

bool Inspector::is_due() const {
    const std::lock_guard lock(mutex_);
    return std::ranges::any_of(shares_, [](const Share& share) {
        return share.has_landed() && Clock::now() >= share.inspect_at;
    });
}

}  // namespace hearsay::files
