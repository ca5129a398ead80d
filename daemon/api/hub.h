#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <unordered_map>
#include <vector>

#include "daemon/api/access/caller.h"
#include "daemon/api/answers/operations.h"
#include "daemon/api/answers/view.h"
#include "daemon/api/lines/message.h"
#include "daemon/api/lines/topics.h"
#include "daemon/api/questions/answering.h"
#include "daemon/api/questions/asked.h"
#include "daemon/api/questions/watched_values.h"
#include "daemon/api/readers/readers.h"
#include "daemon/api/runs/recorder.h"
#include "daemon/loop/background.h"
#include "daemon/node/commands.h"

namespace hearsay::host {

class Conversation;
struct ApiPublish;

// What the connections of the local API share: the daemon behind them, who listens, which
// publish waits for which ticket. No sockets: control.h has them.
class ApiHub {
public:
    // A question that every daemon answers itself, to whoever may read: whom it is linked with.
    static constexpr std::string_view kLinksTopic = "hearsay/links";

    struct Environment {
        std::function<Now()> now;
        uid_t own_user = 0;
        AccountNames names;
        // Who takes all connections, if somebody does.
        std::function<std::optional<Finding>()> crowd = nullptr;
        AuditTrail::Write audit = nullptr;
        AuditTrail::NameOf user_name = nullptr;
        // Does the work on another thread, and what it returns in a later turn. False: it cannot.
        std::function<bool(std::function<Background::Finish()>)> run_aside = nullptr;
        SetupPlaces places = {};
    };

    ApiHub(NodeCommands& target, Environment environment);
    ApiHub(const ApiHub&) = delete;
    ApiHub& operator=(const ApiHub&) = delete;

    // What the engine says. Only queue.
    void handle_delivery(const gossip::Delivery& delivery);
    void handle_event(const gossip::Event& event);
    void handle_reload();

    // To be called every 10 seconds.
    void sample_rates();
    LocalAccess& access() { return access_; }

    // ---- for conversations
    void add(Conversation& conversation) { conversations_.push_back(&conversation); }
    void remove(Conversation& conversation);
    // For PublishOptions::program: the one that fewest connections have; 0 is the daemon itself.
    std::uint8_t free_program() const;
    const std::vector<Conversation*>& conversations() const { return conversations_; }
    void await(gossip::PublishTicket ticket, Conversation& conversation,
               const std::shared_ptr<ApiPublish>& publish, std::size_t index);
    void await_ping(gossip::PublishTicket ticket, Conversation& conversation,
                    const std::string& id);
    // The delivery under way as it is written, once for all who want it; until the next one.
    const ApiMessage& written(const gossip::Delivery& delivery);
    // The same of one that is read from the store.
    const ApiMessage& write_anew(const gossip::Delivery& delivery) {
        is_written_ = false;
        return written(delivery);
    }
    // Who reads under a name. A confirmation is answered once it is on disk.
    NamedReaders& readers() { return readers_; }
    void await_saving(Conversation& conversation, const std::string& id);
    bool has_confirmations() const { return !confirmations_.empty(); }
    // A new reader has no place on disk yet, somebody has connected only to confirm, or so many
    // confirmations wait that their connection will soon be read no further.
    void urge_saving() { is_saving_urgent_ = true; }
    bool is_saving_urgent() const { return is_saving_urgent_; }
    // What is confirmed now is being written; the answers to it follow.
    void begin_saving();
    void answer_confirmations(bool is_saved);
    // Sessions that read from the store; they share what one turn may take.
    void add_follower() { ++follower_count_; }
    void remove_follower() { --follower_count_; }
    std::size_t follower_count() const { return follower_count_; }
    RunRecorder& runs() { return runs_; }
    AskedQuestions& asked() { return asked_; }
    Answering& answering() { return answering_; }
    // An answer to a question that was asked here.
    void answer_here(const gossip::Letter& answer, ByteView payload);
    // A hearsay-handlers that knows no sealing outlives an upgrade while it runs something, and
    // would report on a sealed run in plain text. So the latest orders that were handed out are
    // remembered, and the daemon seals the reports on them.
    void note_sealed_order(const gossip::MessageId& id);
    bool must_seal(std::string_view topic) const;
    // Who holds a key's value by being connected; null: nobody any more.
    void note_holder(const std::string& key, Conversation* holder);
    // The connection of the program of hearsay that maintains this key; null: none does.
    const Conversation* maintainer_of(const std::string& key) const;
    WatchedValues::Names naming(const crypto::NodeId& host);

    // Questions and answers that have come, and values that have changed: a turn of their own
    // serves them, as what is asked of the node then could not be asked while it delivers.
    bool has_letters() const;
    void serve_letters();
    std::optional<Instant> next_deadline() const;
    // At the end of a turn: those for whom there is more get to it.
    void wake_followers();
    // For what takes too long for the loop's thread, on which it runs only if there is no other.
    void run_aside(const std::function<Background::Finish()>& work);
    const config::Api& config() const { return target_.config().api; }
    NodeCommands& target() { return target_; }
    ApiContext context();
    // Which host limits publishing; empty: none. Up to a second old, as it costs a snapshot.
    const std::string& why_slowed(bool is_refused);
    Now now() const { return environment_.now(); }

private:
    // Consecutive tickets of consecutive messages of one request.
    struct Waiting {
        Conversation* conversation;
        std::shared_ptr<ApiPublish> publish;
        std::size_t first_index;
        std::size_t count = 1;
        std::size_t accepted = 0;
    };

    struct Names {
        std::string name;
        std::string label;  // labels.h
    };
    const Names& names_of(const crypto::NodeId& id);
    void note_name(const crypto::NodeId& id, const std::string& name);
    void handle_accepted(const gossip::Event& event);
    void handle_question(const gossip::Delivery& question);
    std::string own_links() const;
    void send_answers();
    void send_reminders();
    void handle_pinged(const gossip::Event& event);
    void refresh_names();

    NodeCommands& target_;
    Environment environment_;
    LocalAccess access_;
    Components components_;
    std::vector<Conversation*> conversations_;
    std::map<gossip::PublishTicket, Waiting> waiting_;  // by the first ticket
    // A request that is answered later.
    struct Asked {
        Conversation* conversation;
        std::string id;
    };
    std::unordered_map<gossip::PublishTicket, Asked> pings_;
    std::vector<Asked> confirmations_;
    std::vector<Asked> being_saved_;
    bool is_saving_urgent_ = false;
    AskedQuestions asked_;
    Answering answering_;
    std::vector<Answering::Question> questions_;  // that have just come
    std::deque<std::string> sealed_reports_;  // their topics, the oldest first
    std::map<std::string, Conversation*> holders_;
    std::vector<std::string> released_;  // keys whose holder has gone
    bool are_values_told_ = true;
    std::optional<Instant> tell_again_at_;  // values that a reader had no room for
    std::optional<Instant> answer_again_at_;
    struct Slowed {
        std::string text;
        Instant until{};
    };
    Slowed slowed_by_;
    Slowed refused_for_;
    NamedReaders readers_;
    RunRecorder runs_{target_, environment_.now};
    RecentTopics topics_;
    ApiRates rates_;
    std::uint64_t lagged_before_ = 0;  // of connections that have gone
    std::uint64_t missed_before_ = 0;  // likewise
    std::size_t follower_count_ = 0;
    ApiMessage message_;  // reused
    crypto::Uid last_batch_;
    Instant delivered_at_{};
    bool is_written_ = false;  // it is of the delivery under way
    std::string line_;         // reused

    // Names of members, copied from a snapshot when an event says they may have changed; when there
    // are many at most four times a second, as a snapshot costs time in its size.
    std::map<crypto::NodeId, Names> names_;
    bool are_names_stale_ = true;
    std::optional<Instant> names_at_;
};

}  // namespace hearsay::host
