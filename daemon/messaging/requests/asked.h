#pragma once

#include <functional>
#include <map>
#include <set>
#include <utility>

#include "daemon/messaging/port/program.h"
#include "daemon/messaging/requests/recent_ends.h"
#include "daemon/messaging/requests/request_access.h"

namespace hearsay::host {

// Questions that programs of this host have asked, until everybody they were meant for has answered
// or is known to be gone, or their time is over. So whoever asks learns that all have answered, or
// the names of those who have not.
class AskedQuestions {
public:
    // Answers to a flooded question come by one way each, and may be lost with a host on it: who
    // has not answered is reminded, and says it to everybody.
    static constexpr Duration kRemindAfter = std::chrono::milliseconds(250);
    // Reminders are flooded too. With one in this time at most, slow responders add no load.
    static constexpr Duration kRemindPause = std::chrono::milliseconds(50);

    // The memory of an open question, and of each host that it is for, with the line that ends it.
    static constexpr std::size_t kQuestionBytes = 1024;
    static constexpr std::size_t kHostBytes = 512;

    struct Outcome {
        std::string_view status;
        ByteView payload = {};
        ByteView headers = {};
        bool is_retryable = false;

        static Outcome of(const gossip::Delivery& answer);
        WorkEnd::Outcome counted_as() const;
    };
    struct Terms {
        Instant selected_at;  // when its hosts were chosen, which is before it was sent
        Instant until;
        bool is_named = false;  // its letter names each host: see PublishOptions::recipients
        bool needs_reminders = true;
        bool ends_with_connection = false;
    };
    // A reminder or a cancellation, to be published.
    struct Notice {
        gossip::Letter letter;
        std::vector<crypto::NodeId> recipients;
        Bytes payload = {};  // of a cancellation: the ids of further questions
    };
    // So that a notice is flooded whole.
    static constexpr std::size_t kNoticeSizeMax = std::size_t{32} << 10;

    explicit AskedQuestions(RequestAccess& access) : access_(access) {}

    // The asker or the host that replies may have lost its right to the topic meanwhile.
    Outcome as_allowed(const Outcome& outcome, const Asker& asker, const crypto::NodeId& host,
                       std::string_view topic);
    // In place of an answer for which the asker has no room.
    static HostAnswer without_room(const HostAnswer& answer);
    static bool is_worth_cancelling(Instant until, Instant now);

    std::size_t count_of(const Asker& asker) const;
    // Hosts that are away are not waited for: they are told last,
    // behind one answer for each who lives. Those that have left are only named at the
    // end, because programs take a "gone" answer or a missing host for a failure. One that has
    // ended since it was selected is "gone" at once.
    void begin(const gossip::MessageId& id, std::string_view topic, Asker& asker,
               std::vector<MeantHost> hosts, Instant now, Terms terms);
    bool is_asked_by(const gossip::MessageId& id, const Asker& asker) const;
    // The asker hears no more of it, and with `tells_hosts` those that have not answered learn
    // that.
    void cancel(const gossip::MessageId& id, bool tells_hosts, Instant now);
    // For a question that has never begun here.
    void tell_cancelled(const gossip::MessageId& id, const crypto::NodeId& host);
    // Its connection ends. Unless `is_gone`, it still reads the answers to the others.
    void cancel_all(const Asker& asker, bool is_gone, Instant now);
    // Tells the asker of a question to one host all about it.
    static void conclude(Asker& asker, const HostAnswer& answer);
    void handle_answer(const gossip::Delivery& answer, Instant now);
    // It has failed, left or been banned.
    void handle_gone(const crypto::NodeId& host, Instant now);
    RecentEnds& recent_ends() { return recent_ends_; }

    void handle_timeout(Instant now);
    bool has_notices() const { return !notices_.empty(); }
    std::vector<Notice> take_notices() { return std::exchange(notices_, {}); }
    std::optional<Instant> next_deadline() const;

private:
    struct Question {
        Asker* asker = nullptr;
        Instant asked;
        Terms terms;
        Instant remind_at{};
        std::map<crypto::NodeId, MeantHost> awaited = {};
        std::vector<MeantHost> away = {};
        QuestionSummary summary = {};
        // Empty if the asker has needed no right on it, as for what every daemon answers.
        std::string guarded_topic = {};
        MemoryCharge charge{};
        WorkEnd::Outcome best = WorkEnd::Outcome::absent;  // of its hosts so far
    };
    using Questions = std::map<gossip::MessageId, Question>;
    using Times = std::set<std::pair<Instant, gossip::MessageId>>;

    // The host is awaited no more. That may end the question.
    void settle(Questions::iterator question, const crypto::NodeId& host, const Outcome& outcome,
                Instant now);
    static void tell(Asker& asker, const HostAnswer& answer, QuestionSummary& summary);
    void finish(Questions::iterator question, Instant now);
    Question extract(Questions::iterator question);
    void add_notice(const gossip::MessageId& id, const Question& question, bool is_cancel);
    void add_notice(Notice notice);

    RequestAccess& access_;
    Questions questions_;
    std::map<const Asker*, std::size_t> counts_;
    RecentEnds recent_ends_;
    Times deadlines_;
    Times reminders_;
    Instant may_remind_at_{};
    std::vector<Notice> notices_;
};

}  // namespace hearsay::host
