#pragma once

#include <sys/types.h>

#include <bit>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "daemon/gossip/types/replay.h"

// The database of backlogs, as daemon/messaging sees it. daemon/job_store implements it.
namespace hearsay::host {

using ReaderName = std::pair<uid_t, std::string>;

// Some messages of one batch, as a bit for each index.
struct IndexSet {
    Bytes bits;

    void add(std::uint32_t index) {
        if (bits.size() <= index / 8) bits.resize(index / 8 + 1);
        bits[index / 8] |= static_cast<std::uint8_t>(1U << index % 8);
    }
    bool contains(std::uint32_t index) const {
        return index / 8 < bits.size() && (bits[index / 8] >> index % 8 & 1) != 0;
    }
    void remove(const IndexSet& other) {
        for (std::size_t i = 0; i < std::min(bits.size(), other.bits.size()); ++i)
            bits[i] &= static_cast<std::uint8_t>(~other.bits[i]);
    }
    std::uint64_t count() const {
        std::uint64_t all = 0;
        for (const std::uint8_t byte : bits) all += static_cast<std::uint64_t>(std::popcount(byte));
        return all;
    }
};

// A gap, or the messages of one batch that a reader has not confirmed.
struct BacklogRow {
    // What a row takes beside its batch.
    static constexpr std::size_t kOverhead = 128;

    gossip::Gap gap{};
    crypto::Uid uid{};
    // As in portable_batch.h, so a sealed message stays sealed. A durable message has none, since
    // the host stores it anyway, and it can be withdrawn.
    std::shared_ptr<const Bytes> batch = std::make_shared<Bytes>();
    IndexSet messages{};
    std::uint64_t created_ms = 0;
    std::uint8_t hops = 0;
    bool may_repeat = false;
    bool is_out_of_order = false;
    std::uint64_t number = 0;  // rises within a backlog

    std::size_t size() const { return kOverhead + batch->size(); }
    // Takes these messages out, or with an empty set all and the gap. Returns whether it is empty.
    bool finish(const IndexSet& finished) {
        messages.remove(finished);
        return finished.bits.empty() || (!gap && messages.count() == 0);
    }
};

struct BacklogTotals {
    std::uint64_t messages = 0;
    std::uint64_t bytes = 0;
    std::uint64_t dropped = 0;    // messages that its gaps count, of those that this host has had
    std::uint64_t oldest_ms = 0;  // when its first message was published; 0: there is none
    std::uint64_t last_number = 0;
};

// One backlog's part of a transaction.
struct BacklogChange {
    ReaderName name;
    Bytes place{};  // the reader's own record, encoded; empty: it stays as it is
    std::vector<BacklogRow> rows{};
    std::map<std::uint64_t, IndexSet> finished{};  // by number: see BacklogRow::finish()
    // A program has been sent the rows up to this number, so no limit drops them.
    std::uint64_t read_to = 0;
    bool wants_page = false;

    // The results. The page has the first rows above `read_to`, and is read even if writing fails.
    BacklogTotals totals{};
    std::optional<std::vector<BacklogRow>> page{};
};

struct BacklogTransaction {
    std::vector<ReaderName> removed{};     // before the changes
    std::vector<BacklogChange> changes{};  // one for each backlog
    // Beyond so many bytes of one backlog, or the room of the disk, a gap replaces the oldest rows.
    std::uint64_t limit = UINT64_MAX;

    bool is_saved = false;
    bool is_reset = false;  // the database was damaged, and all backlogs in it are lost
    std::string problem{};
};

class BacklogDisk {
public:
    // Returns a change with the name, place and totals of each stored backlog. It waits for the
    // disk. Precondition of this and run(): no transaction is under way.
    virtual BacklogTransaction load() = 0;
    // `on_done` follows in a later turn. Until then the caller leaves the transaction alone.
    virtual void run(BacklogTransaction& transaction, std::function<void()> on_done) = 0;
    // Waits for the transaction that is under way, if any, and calls its `on_done`.
    virtual void wait() = 0;

protected:
    ~BacklogDisk() = default;
};

}  // namespace hearsay::host
