#pragma once

#include <functional>
#include <string>

#include "daemon/api/hub.h"
#include "daemon/api/operations.h"
#include "daemon/api/publishing/publisher.h"

namespace hearsay::host {

// One connection: bytes in, bytes out. It reads requests, checks their rights, and hands each to
// the part that serves it. Touches no socket.
class Conversation {
public:
    // Requests other than publishes served in one turn: they cost time in the size of the tables.
    static constexpr int kRequestsPerTurn = 16;

    Conversation(ApiHub& hub, Peer peer);
    ~Conversation();
    Conversation(const Conversation&) = delete;
    Conversation& operator=(const Conversation&) = delete;

    // The connected user asked to end the daemon; the reply is in the backlog.
    std::function<void()> on_leave;

    void receive(ByteView bytes);
    // The other end will send no more. Its subscriptions end; what it asked is still answered.
    void receive_end();
    // Takes up what waited: for room, for output to drain, for the next turn.
    void resume();

    // Whether to read on from the socket.
    bool wants_input() const {
        return !is_ended_ && !is_closing_ && !is_blocked() && !publisher_.is_busy();
    }
    // For resume() to be called in the next turn.
    bool wants_turn() const {
        return is_out_of_turn_ || (has_stopped_ && !is_blocked()) ||
               subscriber_.follower().can_follow();
    }
    // To be closed once the backlog is empty.
    bool is_finished() const;
    // They have been read, and wait for nothing that needs the client.
    bool has_requests_to_serve() const;

    bool is_waiting_for_room() const { return publisher_.is_waiting_for_room(); }

    ApiHub& hub() { return hub_; }
    const Caller& caller() const { return caller_; }
    Output& output() { return output_; }
    SocketProgram& program() { return program_; }
    Publisher& publisher() { return publisher_; }
    SubscriberConnection& subscriber() { return subscriber_; }
    Follower& follower() { return subscriber_.follower(); }

private:
    // After a reload or a new ACL. It ends if it waits for what it may not have any more: its
    // program would wait for ever, and a reader with a name would skip messages. Asked again, it
    // is refused.
    void check_rights();
    bool is_blocked() const;
    void advance();
    void stop_listening();
    bool must_wait_for_disk(ApiReader::Step step) const;
    void handle_request();
    void reply_when_saved(const ApiRequest& request, std::string reply);
    void serve_if_allowed(const ApiRequest& request);
    void serve(const ApiRequest& request, AuditEntry& audit);
    // Into scratch_.
    void write_answer(const ApiRequest& request, AuditEntry& audit);
    // Of a request that may change the network or its keeper.
    void serve_minding_trust(const ApiRequest& request, AuditEntry& audit);
    void handle_problem();

    ApiHub& hub_;
    Caller caller_;
    ApiReader reader_{api_operations()};
    Output output_;
    SocketProgram program_{hub_.lines(), output_};
    Publisher publisher_;
    SubscriberConnection subscriber_;
    PlannedNetwork plan_;
    std::string scratch_;
    std::string_view saving_;  // the file that so many replies wait for
    std::size_t saving_count_ = 0;
    std::optional<ApiReader::Step> parked_;  // in the reader, until they are sent
    int turns_left_ = kRequestsPerTurn;
    bool is_ended_ = false;
    bool is_closing_ = false;
    bool is_out_of_turn_ = false;
    bool has_stopped_ = false;  // there may be more to do once nothing blocks it
};

}  // namespace hearsay::host
