#include "daemon/gossip/statements/older_hosts.h"

#include "daemon/gossip/statements/clock.h"

namespace hearsay::gossip::older_hosts {

bool is_older(const Link& link) {
    return !link.tracks_streams() ||
           (link.reads(wire::Extra::reads) && !link.reads(wire::Extra::checkpoint_request));
}

Duration time_to_catch_up(const Catalog& catalog, std::size_t index, bool awaits_better,
                          const Link& link) {
    if (!awaits_better) return kSilenceCountsAfter;
    const bool is_access = index == kAccessCatalog;
    if (!catalog.is_compared_with(link)) {
        if (index == kMemberCatalog) return kMembersCountAfter;
        return is_access && link.reads_extras() ? kSilenceCountsAfter : kUncomparedCountsAfter;
    }
    if (!catalog.agrees_with(link)) return kDifferingCountsAfter;
    // The digest of decisions is told even if there are none.
    return is_access || catalog.digest(link) != 0 ? Duration{} : kSilenceCountsAfter;
}

bool excuse_by_joining_time(const Links& links, Progress& progress) {
    bool has_older = false;
    links.for_each([&](const Link& link) { has_older |= is_older(link); });
    return has_older && progress.excuse_probably_old();
}

// A publisher before 0.2.0 tells no heads. If it is older than this process and has been in reach
// all along, what lies below its first number here is taken to be older too.
std::uint64_t first_owed(const Core& core, const Progress& progress, const StreamKey& key,
                         const Member* publisher) {
    const Progress::Entry& entry = *progress.find(key);
    const bool is_untold = publisher != nullptr && publisher->spoken != nullptr &&
                           !publisher->has_flag(wire::kFlagTracksStreams) && entry.is_owed(1) &&
                           wire::run_of(key.epoch) < core.started_wall.ms &&
                           progress.was_joining(publisher->since);
    return is_untold ? entry.first_head.value_or(0) + 1 : entry.first_owed();
}

// The asker's clock may be wrong either way, so it counts together with when the neighbours knew
// of the question, and how old it was when it came.
bool may_have_run(const Core& core, const StoredBatch& question, const Letter& letter,
                  const Crash& crash) {
    const std::uint64_t created_ms = question.header.created_ms;
    if (created_ms > crash.recorded_since_ms) return false;
    if (letter.epoch != 0) return letter.epoch != core.epoch;
    const bool seems_older =
        created_ms + whole_ms(core.config.flood.clock_skew_max) <= crash.restarted_ms;
    if (crash.is_recent) return seems_older || question.predates_join;
    return seems_older && (!question.is_age_known || question.is_history);
}

}  // namespace hearsay::gossip::older_hosts
