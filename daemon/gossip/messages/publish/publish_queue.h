#pragma once

#include <array>
#include <functional>
#include <list>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "daemon/gossip/core/rate_limit.h"
#include "daemon/gossip/messages/batch/draft.h"
#include "daemon/gossip/messages/publish/early_release.h"
#include "daemon/gossip/store/busy_topics.h"
#include "daemon/gossip/types/inputs.h"
#include "daemon/gossip/types/snapshot.h"
#include "wire/limits.h"

namespace hearsay::gossip {

// Messages that local applications have published and that wait to be signed: those of one topic,
// lifetime and letter share a batch, and with it a signature. Sealed ones need the same key too.
// A small batch that leaves takes small ones of other topics with it, as far as Mixing allows.
//
// When a batch leaves: at once while there is credit. Each message that leaves takes one, and one
// comes back with each `delay`, up to kBurst. Without credit a batch waits for the next, so at most
// `delay`, or until it fills kChunksMax chunks. So a few calls in a row never wait, and a stream of
// messages costs every host one signature check for each `delay` (as Nagle did for TCP, RFC 896).
// EarlyRelease ends the wait when all who publish are waiting for their replies.
//
// A full batch of a fast stream becomes wide instead, and takes up to wire::kWideChunksMax chunks.
// It leaves once no message has joined it for kLinger, and at the latest after `delay`.
//
// Where processors are short, batches leave late; then the delay stretches, up to kStretchMax
// times, and more messages share what each batch costs every node. With 16 nodes on two cores and
// four of them publishing 30,000 messages a second together that halved what half of the messages
// took.
//
// Order: the messages of a program leave in the order they came in, and so do those of one topic,
// lifetime and letter. Program 0 is the daemon itself, which needs only the latter. So a program
// that changes topics begins a new batch each time, and mixing joins those again. Programs take
// turns, batch by batch, as far as that order allows.
//
// What cannot be mixed stays a short batch, which costs every host a signature and half a kilobyte
// of its store. Those have a budget. A program that has used it up keeps only the order of each
// topic, lifetime and letter, until a quarter of the budget is back.
//
// Bounds: kMessagesMax messages and kBytesMax bytes wait, and an eighth more with has_reserve().
// The caller answers "busy" beyond.
class PublishQueue {
public:
    static constexpr std::size_t kMessagesMax = 65'536;
    static constexpr std::size_t kBytesMax = 16 << 20;
    // A program that is not held seldom has more than a full batch and the next one waiting.
    static constexpr std::size_t kReserveBatchesMax = 3;
    static constexpr std::size_t kChunksMax = wire::kFloodedChunksMax;
    // Bytes of payloads. A batch with more is worth a signature of its own.
    static constexpr std::size_t kMixedMax = 16'384;
    static constexpr std::size_t kShortMax = 2048;  // bytes of a batch's payloads
    // Batches that are looked at for one that may be mixed in, or that has to wait.
    static constexpr std::size_t kLookedMax = 1024;
    // A batch that has waited longer is dated when it leaves, or it might leave expired.
    static constexpr Duration kDatedAgainAfter = std::chrono::milliseconds(250);
    // Lets the loop look at a program's socket again, of which it reads 64 KiB in a turn.
    static constexpr Duration kLinger = std::chrono::microseconds(100);
    // At about 100 us for a check, a burst of lone messages costs each host 10 ms.
    static constexpr double kBurst = 100;
    static constexpr double kStretchMax = 4;
    static constexpr double kStretchGrowth = 1.25;  // with each batch that is late by delay / 4
    static constexpr double kStretchDecay = 0.97;   // with any other

    // The budget. Its rate is of the order of the 333 batches a second that the default delay
    // allows each topic, and its burst takes at most a quarter of a store.
    static constexpr double kShortBatchRate = 500;
    static constexpr std::uint64_t kStoreBytesPerShortBatch = 2048;
    // Of those, so many may be spent on keeping quiet topics apart from busy ones. That is enough
    // for alarms and orders, and a store spares the quiet topics of a mixed batch anyway.
    static constexpr double kSeparationRate = 50;
    static constexpr double kSeparationsMax = 100;

    // Those with the same answer may be mixed; nullopt: it stays alone.
    using GroupOf = std::function<std::optional<std::uint64_t>(const Draft&)>;

    // Is asked when a batch is full. Unset: no batch becomes wide.
    std::function<bool(const Draft&, Instant)> may_widen;

    // Bytes of the body of a batch of so many chunks.
    static std::size_t room_for(std::string_view topic, std::size_t chunks = kChunksMax);

    bool has_room(std::size_t payload_size) const {
        return message_count_ < kMessagesMax && byte_count_ + payload_size <= kBytesMax;
    }
    // Room for the other programs, when one that is held has filled the queue.
    bool has_reserve(std::size_t payload_size, std::uint8_t program) const {
        return count_of_[program] < kReserveBatchesMax && message_count_ < kMessagesMax / 8 * 9 &&
               byte_count_ + payload_size <= kBytesMax / 8 * 9;
    }
    // `is_alone`: no later message joins its batch.
    // Precondition: room or reserve, and a topic and payload within the protocol's limits.
    void push(std::string_view topic, ByteView payload, std::uint32_t lifetime_ms,
              PublishTicket ticket, Now now, Bytes letter = {}, std::uint8_t program = 0,
              bool is_alone = false, ByteView headers = {},
              std::optional<std::uint64_t> job_group = std::nullopt,
              FurtherPayloads* further = nullptr, bool has_default_lifetime = false);
    // The program keeps its order whatever the budget says, until none of its messages waits.
    void pin_order(std::uint8_t program) { pinned_ |= std::uint64_t{1} << program; }
    // The next batch, if it is due; it counts as having left at `now`.
    std::optional<Draft> take(Duration delay, Instant now, const GroupOf& group_of = nullptr);
    // Holds the programs that have such a batch waiting. All their batches wait, or they could no
    // longer be mixed and the program would lose its order.
    void hold_programs(const std::function<bool(const Draft&)>& has_to_wait);
    void release_programs() { held_ = 0; }
    bool holds_programs() const { return held_ != 0; }
    // Makes a batch of another program the next one. Returns when to call again if none is due.
    Instant overtake_held(Duration delay, Instant now);
    // Out of turn: a short one, of a topic that is not busy.
    std::optional<Draft> take_short(const BusyTopics& busy, Instant now);
    // Later batches are full with so many bytes, if that is less than kChunksMax chunks.
    void set_batch_size(std::uint64_t bytes) { batch_size_ = bytes; }
    void set_store_size(std::uint64_t bytes);
    EarlyRelease& early_release() { return early_; }
    // Later batches leave room for parts of so many bytes, or a full one would become a large one.
    void set_added_bytes(std::size_t bytes) { added_bytes_ = bytes; }
    bool may_separate_topics(Instant now) const { return separations_.can_take(1, now); }
    // A short batch on a route costs only its members, so routes may have the budget's whole rate.
    // They get one second of its burst, which is there to keep the order.
    bool may_separate_routes(Instant now) const {
        return short_batches_.level(now) >
               short_batches_max_ - std::min(kShortBatchRate, short_batches_max_ / 2);
    }
    // How often a program has used up the budget since the last call.
    std::uint64_t take_orders_given_up() { return std::exchange(orders_given_up_, 0); }
    std::vector<WaitingSnapshot::Topic> topics(Instant now) const;
    std::optional<Instant> next_deadline(Duration delay) const;
    bool is_empty() const { return waiting_.empty(); }
    // Half a batch or more waits.
    bool is_flooded() const { return byte_count_ >= kChunksMax * wire::kChunkBudget / 2; }
    // The next batch is one message of more than kChunksMax chunks.
    bool is_next_large() const { return !waiting_.empty() && waiting_.front().is_large; }
    std::size_t size() const { return message_count_; }
    std::size_t batch_count() const { return waiting_.size(); }

private:
    struct Waiting {
        Draft batch;
        std::size_t room;          // bytes that its body can still take
        std::uint64_t key;         // a hash of topic, lifetime and letter
        std::uint64_t number = 0;  // in the order they were begun
        bool is_open = true;       // later messages may join it
        bool is_due = false;       // it waits for no company
        bool is_large = false;
        bool is_alone = false;
        std::uint64_t programs = 0;  // a bit for each that has a message in it
        // Of a wide one: how many messages it had when take() last saw it grow, and when that was.
        std::size_t seen_count = 0;
        Instant seen_at{};

        bool is_small() const { return !is_alone && batch.size() <= kMixedMax; }
        // False when a payload of so many bytes no longer fits: nothing has changed then.
        bool take_room(std::size_t payload_size);
    };

    Waiting& batch_for(std::string_view topic, std::size_t payload_size, ByteView headers,
                       std::uint32_t lifetime_ms, bool has_default_lifetime, Bytes letter,
                       std::uint8_t program, Now now);
    bool widen(Waiting& waiting, std::size_t payload_size, Instant now);
    void add(Draft& batch, ByteView payload, ByteView headers, PublishTicket ticket);
    void add_further(Waiting& waiting, FurtherPayloads& further);
    using Place = std::list<Waiting>::iterator;
    void close(Waiting& waiting);
    void make_due(Waiting& waiting);
    template <typename Fits>
    Place first_free(const Fits& fits);
    void charge(const Draft& batch, std::uint64_t programs, Instant now);
    void pass_turn();
    Draft remove(Place place, Instant now);
    void mix_into(Draft& draft, const GroupOf& group_of, Instant now);
    bool is_due(const Waiting& waiting) const {
        return waiting.is_due || waiting.number <= due_to_;
    }
    Instant due_at(const Waiting& waiting, Duration delay) const;
    Instant credit_at(Duration delay) const;
    void end_wait(Duration delay, Instant now);
    void spend_credit(std::size_t messages, Duration delay, Instant now);

    std::list<Waiting> waiting_;  // in the order they were begun, but for the first
    std::unordered_map<std::uint64_t, Waiting*> open_;  // by key
    std::uint64_t last_number_ = 0;
    std::uint64_t due_to_ = 0;  // the delay is over for the batches up to this number
    // Of each program: the number of the batch with its last message, and how many of its batches
    // wait. `programs_` has a bit for each that has any.
    std::array<std::uint64_t, PublishOptions::kPrograms> last_of_{};
    std::array<std::size_t, PublishOptions::kPrograms> count_of_{};
    std::uint64_t programs_ = 0;
    static constexpr std::uint64_t kAllButDaemon = ~std::uint64_t{1};
    std::uint64_t ordered_ = kAllButDaemon;  // the programs that keep their order across topics
    std::uint64_t pinned_ = 0;               // and those that do so in any case
    double short_batches_max_ = 16'384;      // until set_store_size()
    TokenBucket short_batches_{kShortBatchRate, short_batches_max_};
    TokenBucket separations_{kSeparationRate, kSeparationsMax};
    std::uint64_t orders_given_up_ = 0;
    std::uint64_t served_ = 0;  // programs that have had their turn in this round
    std::uint64_t held_ = 0;    // programs: see hold_programs()
    std::uint64_t batch_size_ = UINT64_MAX;
    std::size_t added_bytes_ = 0;
    EarlyRelease early_;
    Instant last_left_;
    double credit_ = kBurst;  // as of last_left_
    double stretch_ = 1;      // of the delay
    std::size_t message_count_ = 0;
    std::size_t byte_count_ = 0;
};

}  // namespace hearsay::gossip
