#pragma once

#include "daemon/gossip/messages/batch/delivery_frames.h"
#include "daemon/gossip/messages/flood/intake.h"

namespace hearsay::gossip {

// After a power cut, a host does not know which flooded questions it has run. It holds the
// questions of each stream until their publisher has named the stream's start: the first number
// that it signed after this host's record began. No former process can have seen that number or a
// higher one. Only durations are compared, so wrong clocks do not matter
// (docs/decisions/requests.md#crashes).
//
// A query travels back the way that a question came, and its reply retraces it. So it costs less
// than an answer to the question, once for each stream, and relays keep no state.
//
// Bounds: kHeldMax questions are held, and further ones are refused. Beyond kStreamsMax streams,
// the known starts are forgotten and asked for again. kRelayRate frames a second are passed on.
class StartQueries final : public QuestionGate {
public:
    static constexpr Duration kPauseMin = std::chrono::milliseconds(50);
    static constexpr Duration kPauseMax = std::chrono::seconds(1);
    // Then the held questions are refused. It outlasts the replacement of a failed link.
    static constexpr Duration kGiveUpAfter = std::chrono::seconds(10);
    static constexpr std::size_t kHeldMax = 65'536;  // 2 MB
    static constexpr std::size_t kStreamsMax = DeliveredQuestions::kStreamsMax;
    static constexpr double kRelayRate = 4096;  // one for each host of the largest network
    // Where the way back is broken, a query goes to a random neighbour within its first hops.
    static constexpr std::size_t kDetourHopsMax = 8;

    StartQueries(Core& core, MessageParts parts, Deliverer& deliverer, Instant now)
        : core_(core), parts_(parts), deliverer_(deliverer), started_at_(now) {}

    std::optional<bool> judge(const StoredBatch& question, Instant now) override;
    bool hold_reminder(const StoredBatch& reminder) override;

    void handle_query(Link& from, StartQuery query, Instant now);
    void handle_timeout(Instant now);
    std::optional<Instant> next_deadline() const;

private:
    struct Waiting {
        std::uint64_t id = 0;
        std::uint64_t seq = 0;  // of the latest question
        Instant since;
        Instant ask_at;
        std::vector<crypto::Uid> held{};
    };

    void ask(const StreamKey& key, const Waiting& waiting, Instant now);
    void forward(const StartQuery& query, const Link* from);
    Link* next_hop(const StartQuery& query, const Link* from);
    Duration known_uptime(const StartQuery& query, Instant now) const;
    std::uint64_t own_start(const StartQuery& query, Instant now) const;
    void send_back(StartQuery reply, std::uint64_t start, Instant now);
    void release(const StreamKey& key, std::uint64_t start, Instant now);

    Core& core_;
    MessageParts parts_;
    Deliverer& deliverer_;
    Instant started_at_;
    Instant recorded_since_ = Instant::min();  // what starts_ refers to
    std::map<StreamKey, std::uint64_t> starts_;
    std::map<StreamKey, Waiting> waiting_;
    std::size_t held_count_ = 0;
    TokenBucket relay_budget_{kRelayRate, ExtraQueue::kBurstMax};
};

}  // namespace hearsay::gossip
