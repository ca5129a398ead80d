#pragma once

#include "daemon/messaging/queues/database.h"
#include "daemon/messaging/queues/protocol.h"
#include "daemon/messaging/queues/record.h"

namespace hearsay::host {

// Makes sure that no holder of a keyed queue hands out a job while it lacks an earlier one
// (docs/decisions/keys.md#complete-holders). It rides on the Replicator's pages and their acks.
//
// A holder begins a new *round* whenever it may have missed a job. Each other holder then *awaits*
// it: from now on it tells publishers to wait for this holder too, and it *echoes* the round once
// it has brought all that it had until then. With all echoes the holder is *complete*. A batch is
// *settled* once a complete holder has it, and so has each holder which that one awaits.
//
// Invariant: a complete holder has each settled job that is not done, unless there is a partition.
class Completeness {
public:
    // A living holder that sends nothing for so long is treated as if it were cut off. One that
    // acknowledges nothing is treated so sooner, unless it may be in the middle of bringing jobs.
    static constexpr Duration kSilenceMax = std::chrono::seconds(30);
    // An import that has not gone on for so long has been broken off.
    static constexpr Duration kImportPauseMax = std::chrono::seconds(30);

    // The highest batch of this host up to which that holder has acknowledged all.
    using BatchesAt = std::function<std::uint64_t(const crypto::NodeId& holder)>;

    Completeness(const QueueDatabase& database, const Holders& holders, BatchesAt batches_at)
        : database_(database), holders_(holders), batches_at_(std::move(batches_at)) {}

    // To be called after the holders have been read again.
    void follow(const Rosters& rosters, Instant now);
    void begin_round(Instant now);
    // Each holder gets all of kSilenceMax for its echo of the next round.
    void forget_silence();
    // A page of an import is about to be stored, or the last one has been.
    void note_import(bool goes_on, Instant now);
    // A publisher of this host waits until the batches up to this number are settled.
    void await_batch(std::uint64_t number) { awaited_batch_ = std::max(awaited_batch_, number); }
    // `is_informed`: this holder knows what was done while it was away. `is_stopping`: the daemon.
    void serve(bool is_informed, bool is_stopping, Instant now, Alarm& alarm);

    PageOrder tell(const crypto::NodeId& holder);
    void handle_page(const crypto::NodeId& sender, const PageOrder& told, Instant now);
    AckOrder ack() const { return {round_, is_complete_, awaited()}; }
    // `is_near`: the next page can bring all that the holder lacks.
    void handle_ack(const crypto::NodeId& holder, const AckOrder& told, bool is_near);

    // As of the last serve(), unless something has ended it since.
    bool is_complete() const { return is_complete_; }
    std::uint64_t awaited_batch() const { return awaited_batch_; }
    std::uint64_t settled() const { return settled_; }
    bool lacks_echo_of(const crypto::NodeId& holder) const;
    // Whether that holder is to get a page without any pause, or one at the usual pace.
    bool is_page_urgent(const crypto::NodeId& holder) const;
    bool is_page_due(const crypto::NodeId& holder) const;
    // A living holder without whose echo this one counts as complete.
    std::optional<crypto::NodeId> find_silent() const;

private:
    struct Peer {
        std::uint64_t epoch = 0;
        bool is_able = false;
        bool is_readable = false;  // otherwise it will bring nothing

        std::uint64_t round = 0;              // its own
        std::optional<std::uint64_t> owed{};  // this host's last batch when it began to await it
        PageOrder told{};                     // by the last page to it
        std::uint64_t echo = 0;
        Instant heard_at{};
        bool has_spoken = false;
        bool is_silent = false;
        bool is_passed_over = false;  // it acknowledges nothing, so jobs settle without it
        // When it last said that it is complete, it had so many batches, and awaited these.
        std::uint64_t vouched = 0;
        std::vector<crypto::NodeId> awaited{};
    };

    PageOrder order_for(const crypto::NodeId& holder, const Peer& peer) const;
    std::vector<crypto::NodeId> awaited() const;
    std::uint64_t last_unsettled() const;
    void follow_database(Instant now, Alarm& alarm);
    void settle(std::uint64_t batches, const std::vector<crypto::NodeId>& awaited);

    const QueueDatabase& database_;
    const Holders& holders_;
    BatchesAt batches_at_;

    crypto::NodeId self_;
    std::map<crypto::NodeId, Peer> peers_;  // the other living holders
    std::uint64_t term_ = 0;
    std::uint64_t round_ = 0;
    bool is_complete_ = false;
    bool is_stopping_ = false;
    bool was_holder_ = false;
    bool was_failing_ = false;
    std::uint64_t resets_ = 0;  // of the database

    // Imports, salvage and former holders bring old jobs in any order. These hosts are doing so,
    // and are waited for until that time.
    std::map<crypto::NodeId, Instant> refilling_;
    // The same of this host: its batches up to that number, or all while there is none.
    std::optional<std::uint64_t> refills_to_ = 0;
    Instant imports_until_{};

    std::uint64_t awaited_batch_ = 0;
    std::uint64_t settled_ = 0;
};

}  // namespace hearsay::host
