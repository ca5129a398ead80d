#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "daemon/api/access/caller.h"
#include "daemon/api/answers/addressing.h"
#include "daemon/api/answers/kept.h"
#include "daemon/api/hub.h"
#include "daemon/api/lines/backlog.h"
#include "daemon/api/lines/glob.h"
#include "daemon/api/lines/message.h"
#include "daemon/api/lines/reader.h"
#include "daemon/api/questions/recipient.h"
#include "daemon/api/questions/watched_values.h"
#include "daemon/node/sealing.h"

namespace hearsay::host {

// One publish request until it is answered.
struct ApiPublish {
    std::string id;
    bool is_many = false;
    bool may_wait = true;
    std::optional<Duration> lifetime;
    std::string topic;
    gossip::Letter::Kind kind = gossip::Letter::Kind::message;
    std::optional<gossip::Letter> letter;  // to some hosts, a question or an answer
    std::optional<Duration> timeout;       // of a question
    Instant until{};                       // of an answer
    std::vector<MeantHost> meant;          // of a message to some hosts and of a question
    std::optional<KeptReach> kept;         // in its place, of a kept message
    std::vector<crypto::NodeId> recipients;  // of a sealed one; else empty
    std::optional<SealedLetter> sealed;      // the payload in hand, once it is sealed
    std::optional<Refusal> seal_refusal;     // or why it cannot be
    std::vector<std::string> warnings;     // about the words of "to"
    std::optional<ApiError> refusal;       // of the whole request
    std::vector<std::optional<gossip::MessageId>> ids;
    std::size_t unread = 0;      // payloads that have not come yet
    std::size_t unaccepted = 0;  // tickets whose event has not come yet
    std::size_t refused = 0;
    ApiError error;  // why the first one was refused
    Instant began{};
    std::string slowed;  // by which host, if that is why
};

// One connection: bytes in, bytes out. Touches no socket.
//
// Messages are handed to subscribers as they are delivered. One that asked for what came before,
// or for order, reads them from the node's chunk store instead, at its own pace and for good: so
// there is no seam between old and new, and the store is its queue.
class Conversation final : public Recipient {
public:
    // A message that finds no room waits this long for some.
    static constexpr Duration kRoomWaitMax = std::chrono::seconds(10);
    static constexpr std::size_t kUnacceptedMax = 1024;
    // Requests are not served while this much waits to be read by their sender.
    static constexpr std::size_t kUnreadMax = std::size_t{1} << 20;
    // Requests other than publishes served in one turn: they cost time in the size of the tables.
    static constexpr int kRequestsPerTurn = 16;

    // Everything that can be asked.
    static ApiOperations operations();

    Conversation(ApiHub& hub, Peer peer);
    ~Conversation() override;

    // The backlog has got something to write.
    std::function<void()> on_output;
    // The connected user asked to end the daemon; the reply is in the backlog.
    std::function<void()> on_leave;

    void receive(ByteView bytes);
    // The other end will send no more. Its subscriptions end; what it asked is still answered.
    void receive_end();
    // Takes up what waited: for room, for output to drain, for the next turn.
    void resume();

    // Whether to read on from the socket.
    bool wants_input() const {
        return !is_ended_ && !is_closing_ && !is_blocked() && !has_payload_due_;
    }
    // For resume() to be called in the next turn.
    bool wants_turn() const {
        return is_out_of_turn_ || (has_stopped_ && !is_blocked()) || can_follow();
    }
    bool is_waiting_for_room() const { return room_deadline_.has_value(); }
    // To be closed once the backlog is empty.
    bool is_finished() const;

    ApiBacklog& backlog() { return backlog_; }
    const Caller& caller() const override { return caller_; }
    std::uint8_t program() const { return program_; }
    bool is_subscribed() const { return !topics_.empty() || has_events_; }
    // Its patterns that this leaf's filter does not cover.
    const std::vector<std::string>& uncovered();

    // ---- by the hub
    void deliver(const gossip::Delivery& delivery);
    void tell(std::string_view line);
    // Messages never reached this host. Their topics are unknown, so every subscriber is told.
    void tell_loss(std::uint64_t messages);
    // The reply to a request whose answer took its time.
    void answer_later(const std::string& line);
    void accept(ApiPublish& publish, std::size_t index, const gossip::MessageId& id);
    bool hand(std::string_view line, ByteView payload) override;
    // Of the values it watches, what has changed. False: not all of it, for want of room.
    bool tell_values();
    // After a reload. It ends if it waits for what it may not have any more: its program would
    // wait for ever, and a reader with a name would skip messages. Asked again, it is refused.
    void check_rights();
    // Puts what a batch has collected into the backlog.
    void flush_batch();

    // ---- reading from the store
    // Whether there is more to read and room for it.
    bool can_follow() const;
    // Reads on, as far as there is room and one turn may take.
    void follow();
    // Who reads under a name gets the rest from the next daemon: this one hears no confirmation.
    void end_named() { is_named_over_ = true; }
    // Messages that had left the store before they were read.
    std::uint64_t missed() const { return missed_; }

private:
    using Kind = gossip::Letter::Kind;

    void add_to_batch(const gossip::Delivery& delivery);
    void put_in_batch(const gossip::Delivery& delivery, const ApiMessage& message);
    // False: the request is wrong and has been answered.
    bool begin_following(const ApiRequest& request);
    gossip::ReplayPlace find_place(const ApiRequest& request, const gossip::ReplayStart& start);
    void confirm(const ApiRequest& request);
    void stop_following();
    std::size_t queued() const { return backlog_.size() + batch_.bytes(); }
    bool has_room_to_follow() const;
    void tell_gap(const gossip::ReplayStep& step);
    void put_followed(const gossip::Delivery& delivery);
    bool is_blocked() const;
    void advance();
    void stop_listening();
    void handle_request();
    void serve(const ApiRequest& request, AuditEntry& audit);
    // Into scratch_.
    void write_answer(const ApiRequest& request, AuditEntry& audit);
    // Of a request that may change the network or its keeper.
    void serve_minding_trust(const ApiRequest& request, AuditEntry& audit);
    void handle_problem();
    void publish_messages(const ApiRequest& request) { begin_publish(request, Kind::message); }
    void ask(const ApiRequest& request) { begin_publish(request, Kind::question); }
    void reply_to_question(const ApiRequest& request) { begin_publish(request, Kind::answer); }
    void begin_publish(const ApiRequest& request, Kind kind);
    // What is needed beside the payload of a letter.
    std::optional<ApiError> begin_letter(const ApiRequest& request);
    std::optional<ApiError> address(const ApiRequest& request);
    // Whether this host has asked itself: then nobody else need hear the answer.
    bool answer_here(ApiPublish& publish);
    void answer_questions(const ApiRequest& request);
    void switch_events(const ApiRequest& request);
    void leave(const ApiRequest& request);
    void record_run(const ApiRequest& request);
    void list_runs(const ApiRequest& request);
    void set_value(const ApiRequest& request);
    void unset_value(const ApiRequest& request);
    // Why it would only be overwritten, or take a service's place.
    std::optional<ApiError> refuse_key(const ApiRequest& request) const;
    void get_values(const ApiRequest& request);
    void take_payload();
    void seal_payload();
    // False: no room, to be tried again.
    bool publish_payload();
    void record_order(const ApiPublish& publish);
    void refuse_message(ApiError error);
    void answer_if_complete(const ApiPublish& publish);
    void subscribe(const ApiRequest& request);
    void unsubscribe(const ApiRequest& request);
    void ping_member(const ApiRequest& request);
    // Whether the payload may be shown. A sealed one that may not leaves a gap.
    bool admits(const gossip::Delivery& delivery);
    void put_error(const ApiRequest& request, const ApiError& error);
    void put_result(const ApiRequest& request, std::optional<Refusal> refusal = {},
                    const std::vector<std::string>& warnings = {});
    void put(const std::string& reply);

    ApiHub& hub_;
    Caller caller_;
    std::uint8_t program_ = 0;
    ApiReader reader_{operations()};
    ApiBacklog backlog_;
    TopicPatterns topics_;
    std::vector<std::string> uncovered_;
    std::optional<std::vector<std::string>> uncovered_by_;  // the filter; none: topics_ has changed
    WatchedValues watched_;
    ApiBatch batch_;
    std::optional<gossip::ReplayPlace> place_;  // of one that reads from the store
    NamedReader* named_ = nullptr;               // of one that does so under a name
    std::uint64_t missed_ = 0;
    std::string scratch_;
    std::shared_ptr<ApiPublish> publish_;  // whose payloads are being read
    std::size_t unaccepted_ = 0;  // publishes and pings that wait for their event
    std::optional<Instant> room_deadline_;
    // Sealing may finish after this has gone.
    std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
    bool is_sealing_ = false;
    bool has_payload_due_ = false;  // sealing is over, and the payload in hand is yet to be taken
    int turns_left_ = kRequestsPerTurn;
    bool has_events_ = false;
    bool wants_batches_ = false;
    bool wants_runs_ = false;
    bool is_ended_ = false;
    bool is_closing_ = false;
    bool is_out_of_turn_ = false;
    bool is_named_over_ = false;
    bool has_stopped_ = false;  // there may be more to do once nothing blocks it
};

}  // namespace hearsay::host
