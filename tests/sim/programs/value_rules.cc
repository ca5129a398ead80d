// What a host may say about the values of others.
#include "tests/sim/programs/rules.h"

namespace hearsay::sim {
namespace {

using namespace std::chrono_literals;

// After a fault, an accusation is acted on up to 3 s later, and is then refuted.
constexpr Duration kConvergeTime = 3s + kRecoveryTime;

// The watcher's own restart or late network is no excuse: its host must know what it lacks.
Exemption excuse_absence(const History& history, const HostHistory& owner, Instant at) {
    const Instant from = at - kConvergeTime;
    if (from <= history.began || touches(owner.down, from, at) || touches(owner.offline, from, at))
        return Exemption::owner_away;
    const auto is_partition = [&](const Period& cut) {
        return cut.from <= at && cut.until >= from &&
               std::ranges::none_of(history.hosts, [&](const HostHistory& host) {
                   return std::ranges::count(host.offline, cut.from, &Period::from) > 0;
               });
    };
    return std::ranges::any_of(history.cuts, is_partition) || touches(history.noise, from, at)
               ? Exemption::owner_out_of_reach
               : Exemption::none;
}

void check_listing(const History& history, std::size_t host, const WatcherHistory::Listing& listing,
                   Instant at, Findings& findings) {
    const auto name = [&] { return history.describe(at) + " host " + std::to_string(host); };
    const Exemption exemption =
        history.has_fault(at - kConvergeTime, at) ? Exemption::catching_up : Exemption::none;
    if (findings.exemptions.judge(Check::sync, exemption, !listing.is_current))
        findings.object("sync", name() + " is not current");
    if (!listing.is_current) return;
    for (const WatcherHistory& owner : history.watchers)
        if (findings.exemptions.judge(Check::value,
                                      excuse_absence(history, history.hosts[owner.host], at),
                                      !listing.owners.contains(owner.host)))
            findings.object("value", name() + " is current without the value of host " +
                                         std::to_string(owner.host));
}

}  // namespace

// A listing is checked when it begins, however briefly it lasts, and then once a second.
void check_values(const History& history, Findings& findings) {
    for (const WatcherHistory& watcher : history.watchers)
        for (const WatcherHistory::Listing& listing : watcher.listings)
            for (Instant at = listing.period.from; at <= listing.period.until; at += 1s)
                check_listing(history, watcher.host, listing, at, findings);
}

}  // namespace hearsay::sim
