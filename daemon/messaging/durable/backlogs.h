#pragma once

#include "daemon/messaging/durable/readers.h"

namespace hearsay::host {

class Feed;

// Fills the backlogs of all durable subscriptions with the batches that leave the message store,
// and keeps them on disk. One transaction is under way at a time, and all names share it.
class Backlogs {
public:
    // What nobody waits for is written after this time, or when it has kDueBytes.
    static constexpr Duration kLazyFor = std::chrono::seconds(1);
    static constexpr std::size_t kDueBytes = std::size_t{1} << 20;

    explicit Backlogs(Feed& feed) : feed_(feed) {}

    // To be called once, after the places of the readers are loaded. Until then nothing is kept.
    // `disk` outlives this, and rows count against `memory` until they are written.
    void open(BacklogDisk& disk, const MemoryAccount& memory);
    // Whether it wants to hear of batches that leave the store.
    bool is_needed() const;
    // A program begins to read under that name.
    void admit(NamedReader& reader) const;
    // To be called at the end of each turn.
    void end_turn(const gossip::LeavingBatches& leaving);
    // Whether that backlog may take more now. If not, its batches wait in the engine.
    bool has_room(const Backlog& backlog) const;
    std::optional<Instant> next_deadline() const;
    void keep_house();

    // When all that has changed so far is on disk, or has failed, in the order of the calls.
    void when_saved(OnSaved on_saved);
    // Why the database cannot be used; empty: it can.
    const std::string& problem() const { return problem_; }

    // For the end, while the message store is still there: writes all that is not confirmed.
    void take_all();
    // Waits for the disk.
    void save_now();

private:
    void load();
    void spill(NamedReader& reader, bool takes_all);
    bool has_unsaved() const;
    void begin_if_due();
    void begin();
    void end();

    Feed& feed_;
    BacklogDisk* disk_ = nullptr;
    MemoryAccount memory_;
    bool is_loaded_ = true;
    std::optional<BacklogTransaction> transaction_;  // while it is under way
    std::vector<ReaderName> removed_;                // and still in the database
    std::vector<OnSaved> waiting_;
    std::vector<OnSaved> being_saved_;
    std::optional<Instant> unsaved_since_;
    Instant retry_at_{};  // after a failure
    std::string problem_;
};

}  // namespace hearsay::host
