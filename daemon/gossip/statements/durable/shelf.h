#pragma once

#include <set>
#include <utility>

#include "daemon/gossip/statements/durable/kept_statement.h"
#include "daemon/gossip/statements/sums.h"

namespace hearsay::gossip {

// Where a statement lies in Shelf::sums().
std::uint64_t kept_place_hash(const crypto::Uid& place);

// All that this host keeps on disk of kept messages: the newest statement of each place, and a mark
// for each message that it has delivered. A mark outlives its message, so that one that was dropped
// (for room, by a ban, under a wrong clock) and comes again is not delivered again.
//
// It counts what is used; Kept holds the bounds, but for that of marks.
class Shelf {
public:
    // Beside its bytes, about: a statement's nodes in three tables, and its mark.
    static constexpr std::size_t kOverhead = 768;
    // More than messages fit. Beyond it those leave whose message is gone.
    static constexpr std::size_t kMarksMax = 2 * KeptUse::kBytesMax / kOverhead;

    struct Mark {
        crypto::Uid uid;
        std::uint64_t epoch = 0;   // of this host, when it delivered it
        std::uint64_t number = 0;  // among the kept messages delivered in that epoch
        std::uint64_t delivered_ms = 0;
        std::uint64_t ends_ms = 0;
    };
    struct Use {
        std::size_t messages = 0;
        std::size_t bytes = 0;
        std::size_t withdrawals = 0;
        std::size_t withdrawn_bytes = 0;  // of `bytes`: withdrawals and their summaries
    };
    // Oldest first.
    struct ByAge {
        bool operator()(const KeptStatement* a, const KeptStatement* b) const;
    };
    using Messages = std::set<const KeptStatement*, ByAge>;

    static std::size_t cost_of(const KeptStatement& statement) {
        return kOverhead + statement.bytes->size();
    }

    const KeptStatement* find(const crypto::Uid& place) const;
    // Or a newer one.
    bool has(const KeptName& name) const;
    // Precondition: !has(statement.name()).
    const KeptStatement& put(KeptStatement statement);
    void erase(const crypto::Uid& place);
    const std::map<crypto::Uid, KeptStatement>& all() const { return held_; }
    const Messages& messages() const { return messages_; }
    const Messages& receipts() const { return receipts_; }
    const SumTree<KeptStatement>& sums() const { return sums_; }
    std::size_t bytes() const { return bytes_; }
    Use use_of(const crypto::NodeId& host) const;
    // A summary that is held stands for its withdrawal.
    bool is_summarised(const KeptStatement& statement) const;

    const Mark* mark_of(const crypto::Uid& uid) const;
    void mark(const Mark& mark);
    void erase_marks_before(std::uint64_t ends_ms);
    const std::map<crypto::Uid, Mark>& marks() const { return marks_; }

    void restore(KeptRecords records);
    KeptRecords records() const;
    // Of those, together.
    std::size_t record_bytes() const;
    KeptRecords take_new_records() { return std::exchange(new_records_, {}); }

private:
    std::map<crypto::Uid, KeptStatement> held_;
    Messages messages_;
    Messages receipts_;
    SumTree<KeptStatement> sums_;
    std::map<crypto::NodeId, Use> uses_;
    std::size_t bytes_ = 0;
    std::set<std::pair<crypto::NodeId, crypto::Uid>> summaries_;
    std::map<crypto::Uid, Mark> marks_;
    KeptRecords new_records_;
};

}  // namespace hearsay::gossip
