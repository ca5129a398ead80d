#pragma once

#include "daemon/gossip/direct/links.h"
#include "daemon/gossip/messages/batch/batch_content.h"
#include "daemon/gossip/messages/batch/unsealer.h"
#include "daemon/gossip/messages/delivery/delivered_questions.h"
#include "daemon/gossip/messages/delivery/deliveries.h"
#include "daemon/gossip/statements/access/keeping.h"
#include "daemon/gossip/statements/membership/membership.h"
#include "daemon/gossip/types/portable_batch.h"

namespace hearsay::gossip {

// Decides about the questions that the record of questions does not cover. What it holds, it later
// gives to Deliverer::deliver_held().
class QuestionGate {
public:
    // Returns whether the question may have run before, or nullopt if it is held.
    virtual std::optional<bool> judge(const StoredBatch& question, Instant now) = 0;
    // Returns whether it is held, so that a cancellation does not overtake its question.
    virtual bool hold_reminder(const StoredBatch& reminder) = 0;

protected:
    ~QuestionGate() = default;
};

// From a whole batch to its messages, if they are meant for this host: once to the programs that
// listen, and again, from the store, to those that read later. What may have been delivered before
// a crash is marked. A sealed message stays sealed in the store and is opened each time.
class Deliverer {
public:
    // Is given the letters that are about routes, which no program gets.
    std::function<void(const crypto::NodeId& sender, ByteView payload)> take_route_letter;
    // Is told of each new batch of another host. A mixed one counts for its first topic.
    std::function<void(std::string_view topic, std::size_t bytes, Instant now)> note_arrival;
    QuestionGate* question_gate = nullptr;

    Deliverer(Core& core, ChunkStore& store, Streams& streams, Membership& membership,
              Keeping& keeping, Kept& kept, DirectLinks& direct)
        : core_(core),
          store_(store),
          membership_(membership),
          keeping_(keeping),
          kept_(kept),
          direct_(direct),
          deliveries_(core, store, streams, kept),
          questions_(core.epoch) {}

    // Precondition: its number is settled in `stream`.
    void deliver(StoredBatch& batch, Stream& stream, Instant now);
    void deliver_held(const StoredBatch& batch, bool may_repeat, Instant now);
    // Returns the question if another host has asked it: the answer has to go on.
    std::optional<MessageId> deliver_answer(const StoredBatch& batch);
    // Precondition: all that it views stays as long as the outputs.
    void deliver_direct(const Delivery& delivery);
    // Those that are due. Nothing may change Kept until the outputs have been used.
    void deliver_kept(Now now);
    // See Engine.
    ReplayStep replay(Cursor& cursor, const ReplayFilter& filter, std::size_t& looks);
    std::optional<std::span<const Delivery>> replay_batch(const Position& position);
    std::optional<Bytes> export_batch(const crypto::Uid& uid) const;
    std::unique_ptr<const OpenedBatch> open_batch(Bytes bytes,
                                                  const crypto::Verifier* verifier) const;
    std::unique_ptr<const OpenedBatch> reopen_batch(const crypto::Uid& uid, Bytes bytes,
                                                    const crypto::Verifier& verifier, WallTime now);
    Deliveries& history() { return deliveries_; }
    const Deliveries& history() const { return deliveries_; }
    DeliveredQuestions& questions() { return questions_; }

    // Messages created up to then (Unix time) may have been delivered before a crash.
    void expect_repeats(std::uint64_t until_ms) { repeats_until_ms_ = until_ms; }
    // Our clock may be behind, as of a host that starts in 1970: when it is put right, that time
    // moves with it.
    void follow_clock_from(Now start) {
        started_after_crash_ = start;
        clock_unchecked_since_ = start.monotonic;
    }
    bool follows_clock() const { return started_after_crash_.has_value(); }
    // With how far the neighbours' clocks are ahead, if that is known.
    void note_clock_offset(std::optional<std::int64_t> offset_ms, Now now);
    // Whether repeats_until_ms() may still be that of a clock which is behind.
    bool is_clock_unchecked() const { return clock_unchecked_since_.has_value(); }
    // Both, for a crash before this start.
    void expect_repeats(std::uint64_t until_ms, Now start) {
        repeats_until_ms_ = until_ms;
        follow_clock_from(start);
        restarted_at_ = start.monotonic;
        questions_.note_incomplete_before(start.monotonic);
        questions_restored_at_.reset();
    }
    // After either call, with the record of questions that the last process has left, if any.
    // `start` is the start that repeats_until_ms() refers to. False: the record is of no use.
    bool restore_questions(ByteView saved, std::uint64_t last_epoch, Instant start);
    std::uint64_t repeats_until_ms() const { return repeats_until_ms_; }
    // This host may have forgotten that it delivered kept messages that are older.
    void expect_kept_repeats(WallTime now) { kept_repeats_until_ = now; }
    void follow_clock(Now now);

private:
    bool is_displaced(const StoredBatch& batch, Instant now) const;
    void load(const DeliveryLog::Entry& entry, std::uint32_t from, const ReplayFilter& filter);
    // Returns false if it is sealed, and does not open.
    bool address_to_self(OpenedBatch& batch) const;
    bool open_replayed();
    Delivery delivery_of(const StoredBatch& batch, const BatchContent& content) const;
    Delivery delivery_of(const KeptMessage& message) const;
    bool is_for_us(const Letter& letter) const;
    // False: it has come before, on a direct link, or it is held.
    bool judge_question(const StoredBatch& batch, Delivery& question, Instant now);
    bool may_have_run(const StoredBatch& question, const Letter& letter, Instant now) const;
    std::optional<bool> judge_unrecorded(const StoredBatch& batch, const Letter& letter,
                                         Instant now);
    bool put_out_sections(const Delivery& first, bool checks_rights);
    Letter for_this_host(Letter letter) const;
    bool put_out(Delivery delivery);
    bool put_out_sealed(std::span<Delivery> messages);

    Core& core_;
    ChunkStore& store_;
    Membership& membership_;
    Keeping& keeping_;
    Kept& kept_;
    DirectLinks& direct_;
    Deliveries deliveries_;
    DeliveredQuestions questions_;
    std::optional<Instant> questions_restored_at_;  // the start that repeats_until_ms_ refers to
    WallTime kept_repeats_until_;
    std::uint64_t repeats_until_ms_ = 0;
    std::optional<Now> started_after_crash_;  // by the clock that repeats_until_ms_ goes by
    std::optional<Instant> clock_unchecked_since_;
    std::optional<Instant> restarted_at_;  // if this process follows the crash
    // That moment in Unix time, while the neighbours' clocks agree with this host's.
    std::uint64_t restarted_ms_ = UINT64_MAX;

    // Scratch.
    BatchContent content_;  // of the batch that was delivered last
    std::vector<Delivery> replayed_;
    // A slow reader or worker returns to one batch for each of its messages, so the last is kept.
    crypto::Uid replayed_uid_;
    BatchContent replayed_content_;
    Bytes replayed_body_;
    // Set while replayed_ has all of that batch: the digest of the decisions that have allowed it.
    std::optional<std::uint64_t> replayed_whole_under_;
    Unsealer replay_unsealer_;
    Letter replayed_letter_;
};

}  // namespace hearsay::gossip
