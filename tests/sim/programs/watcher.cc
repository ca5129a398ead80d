#include "tests/sim/programs/watcher.h"

namespace hearsay::sim {
namespace {

constexpr const char* kWatchedKey = "db";

}  // namespace

void ValueWatcher::begin(Connection& connection) {
    has_listed_ = false;
    if (const auto refusal =
            connection.daemon().set_value({kWatchedKey, std::to_string(host()), 0, is_ephemeral_}))
        around_.judge.object("value", "set is refused: " + std::string(refusal->code));
}

void ValueWatcher::note_turn(bool) {
    const Daemon& daemon = connection()->daemon();
    if (daemon.is_stopping()) return;
    const Instant now = around_.network.time();
    WatcherHistory::Listing listing{{now, now}, daemon.sync().values == gossip::SyncStage::current};
    for (const gossip::Value* const value : daemon.values())
        if (value->key == kWatchedKey && value->is_set)
            listing.owners.insert(number_in(bytes_of(value->text)));
    if (std::exchange(has_listed_, true)) {
        WatcherHistory::Listing& last = watcher_.listings.back();
        last.period.until = now;
        if (last.is_current == listing.is_current && last.owners == listing.owners) return;
    }
    watcher_.listings.push_back(std::move(listing));
}

}  // namespace hearsay::sim
