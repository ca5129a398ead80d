#pragma once

#include "daemon/messaging/queues/replicator.h"

namespace hearsay::host {

// Finds out whether another holder has all of this host's jobs. That is asked when the daemon
// stops, as it may never start again, and while the record lists this host as stranded.
// HolderChoice recruits holders if there is none to rely on, and the Replicator fills them.
class Handover {
public:
    // With the two seconds of the node's goodbye, this leaves two of the ten that systemd and
    // Docker allow for writing the state.
    static constexpr Duration kStopWaitMax = std::chrono::seconds(6);

    Handover(QueueDatabase& database, Replicator& replicator, const api::QueueRecord& record,
             const Holders& holders)
        : database_(database), replicator_(replicator), record_(record), holders_(holders) {}

    void stop(Instant now);
    // `is_idle`: no job of this host is still on its way to the disks. Returns whether own() has
    // changed, so that the holders have to be chosen again.
    bool serve(bool is_idle);
    // To be called after the holders have been chosen. Returns when it has to be called again.
    std::optional<Instant> follow(const Roster& roster, const crypto::NodeId& self, Instant now);

    const OwnCopy& own() const { return own_; }
    // Whether the daemon has nothing more to wait for. The jobs are safe only if own() says so.
    bool is_over() const { return is_over_; }

private:
    void forget_target();

    QueueDatabase& database_;
    Replicator& replicator_;
    const api::QueueRecord& record_;
    const Holders& holders_;

    OwnCopy own_;
    bool is_stranded_ = false;
    // What another holder has to have. Later jobs stay with their publishers until two have them.
    std::optional<StoreStatus> target_;
    std::uint64_t resets_ = 0;  // of the database
    std::uint64_t round_ = 0;   // rises when the target is forgotten
    bool is_reading_ = false;
    std::uint64_t term_at_stop_ = 0;
    Instant deadline_{};
    bool is_over_ = false;
};

}  // namespace hearsay::host
