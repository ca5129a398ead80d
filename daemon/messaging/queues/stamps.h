#pragma once

#include "daemon/messaging/queues/replicator.h"

namespace hearsay::host {

// Finds the stamp that a new keyed job of this host has to exceed (docs/decisions/keys.md#stamps).
// A complete holder has each job whose publisher was answered, so its highest stamp is enough. It
// counts only for requests that had arrived before the holder was asked.
//
// Requests and questions are ordered by *moments*, which are numbers that only rise.
class JobStamps {
public:
    // As long as a publisher waits for a second disk. Then jobs are stamped without an answer,
    // until one comes, or until no job has needed a stamp for as long.
    static constexpr Duration kWaitMax = std::chrono::seconds(5);
    // A holder that is not complete does not answer, and is complete within a few round trips.
    static constexpr Duration kAskAgainAfter = std::chrono::milliseconds(50);

    struct Floor {
        std::uint64_t stamp = 0;
        bool is_assured = false;  // a complete holder has given it
    };

    JobStamps(const QueueDatabase& database, const Replicator& replicator, const Holders& holders,
              std::function<std::uint64_t()> next_moment, SendToHost send)
        : database_(database),
          replicator_(replicator),
          holders_(holders),
          next_moment_(std::move(next_moment)),
          send_(std::move(send)) {}

    // For a request that had arrived by that moment. nullopt: `on_ready` follows in a later turn.
    std::optional<Floor> floor_for(std::uint64_t moment, const std::function<void()>& on_ready,
                                   Instant now);
    void handle_question(const crypto::NodeId& sender, const StampQuestion& question) {
        questions_[sender] = std::max(questions_[sender], question.serial);
    }
    void handle_answer(const crypto::NodeId& sender, const StampAnswer& answer);
    // To be called after the Replicator has been served, which decides whether this host answers.
    void serve(Instant now, Alarm& alarm);
    // Lets all waiting publishers try again, as when the queue has been deleted.
    void wake_all();

private:
    const QueueDatabase& database_;
    const Replicator& replicator_;
    const Holders& holders_;
    std::function<std::uint64_t()> next_moment_;
    SendToHost send_;

    std::map<crypto::NodeId, std::uint64_t> questions_;  // that other hosts have asked in this turn
    std::uint64_t highest_ = 0;                          // that a holder has told
    // The moments of the latest request, of the latest question, and of the latest answered one.
    std::uint64_t wanted_ = 0;
    std::uint64_t asked_ = 0;
    std::uint64_t answered_ = 0;
    Instant wanted_at_{};
    Instant ask_at_{};
    std::optional<Instant> unanswered_since_;
    bool has_given_up_ = false;
    std::multimap<std::uint64_t, std::function<void()>> waiting_;  // by their moments
};

}  // namespace hearsay::host
