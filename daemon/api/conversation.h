#pragma once

#include <functional>
#include <string>

#include "daemon/api/channels.h"
#include "daemon/api/operations.h"

namespace hearsay::host {

// One connection: bytes in, bytes out. It reads requests, checks their rights, and hands each to
// the part that serves it. Touches no socket.
class Conversation {
public:
    // Requests other than publishes served in one turn: they cost time in the size of the tables.
    static constexpr int kRequestsPerTurn = 16;

    Conversation(ApiHub& hub, Peer peer);
    // Channels can use these as they end.
    ~Conversation() {
        output_.on_ready = nullptr;
        output_.measure_socket = nullptr;
    }
    Conversation(const Conversation&) = delete;
    Conversation& operator=(const Conversation&) = delete;

    // The connected user asked to end the daemon; the reply is in the backlog.
    std::function<void()> on_leave;

    void receive(ByteView bytes);
    // The other end will send no more. Its subscriptions end; what it asked is still answered.
    void receive_end();
    // Takes up what waited: for room, for output to drain, for the next turn.
    void resume();
    // Reads from the store, and puts all that has gathered into the backlog. Before each write.
    void flush();
    // After the write: gives back the buffers that it can do without.
    void trim();
    // In place of a write, once the other end reads no more.
    void discard_output();
    // The daemon stops: see Follower::end_named().
    void end_named();
    // The end of the input will be the daemon's doing, and so cancels no question.
    void expect_own_end() { is_end_own_ = true; }
    // It has asked a question for one reply that has not ended, or is in the middle of a reply.
    bool has_open_calls();
    // It has only published, asked and inspected, and no question of it is open.
    bool only_makes_calls() const;

    // Whether to read on from the socket.
    bool wants_input() const {
        return !is_ended_ && !is_closing() && !is_blocked() && !is_busy() && has_input_room();
    }
    // For resume() to be called in the next turn.
    bool wants_turn() const {
        return is_out_of_turn_ || (has_stopped_ && !is_blocked()) || has_more_to_send();
    }
    bool has_more_to_send() const {
        return follower().can_follow() || channels_.wants_turn() || spool().can_deliver();
    }
    // To be closed once the backlog is empty.
    bool is_finished() const;
    // They have been read, and wait for their turn, the disk or room.
    bool has_requests_to_serve() const { return has_stopped_ && !is_closing(); }
    // The input has ended, and only replies can be outstanding.
    bool has_served_all() const { return is_ended_ && !has_stopped_; }

    bool is_waiting_for_room() const;
    // A request or a payload waits until its user has memory for it.
    bool lacks_memory() const;
    // Whether its user has memory for the payload or the long line that it waits for.
    bool has_input_room() const;
    // Takes that memory, also if there is no room.
    void charge_input();
    // Whether it may be given much input at once.
    bool takes_bulk_input() const;

    const Caller& caller() const { return caller_; }
    ApiHub& hub() { return hub_; }
    ApiChannels& channels() { return channels_; }
    // Those of the connection itself.
    Output& output() { return output_; }
    SubscriberConnection& subscriber() { return own_.subscriber(); }
    Follower& follower() { return subscriber().follower(); }
    const Follower& follower() const { return own_.subscriber().follower(); }

private:
    // Only the connection itself asks, so its channels have nothing in theirs.
    const AnswerSpool& spool() const { return own_.program().spool(); }
    bool is_closing() const {
        return is_closing_ || own_.is_barred() || spool().has_lost_answers();
    }
    bool is_full() const;
    std::size_t input_wanted() const;
    bool is_request_short_of_memory() const;
    bool is_blocked() const;
    // A payload is in hand.
    bool is_busy() const;
    const Publisher* current_publisher() const;
    void advance();
    // Makes the channel of the request the current one. False: the request has been refused.
    bool choose_channel(const ApiRequest& request);
    bool must_wait_for_disk(ApiReader::Step step) const;
    bool delay_if_early(ApiReader::Step step);
    bool delay_if_early_publish(ApiReader::Step step);
    bool must_wait_for_memory(ApiReader::Step step);
    void handle_request();
    void list_without_memory(const ApiRequest& request);
    void recount_own_patterns();
    void reply_when_saved(const ApiRequest& request, std::string reply);
    void serve_if_allowed(const ApiRequest& request);
    void serve(const ApiRequest& request, AuditEntry& audit);
    std::string write_answer(const ApiRequest& request, AuditEntry& audit);
    // Of a request that may change the network or its keeper.
    void serve_minding_trust(const ApiRequest& request, AuditEntry& audit);
    void handle_problem();

    ApiHub& hub_;
    Caller caller_;
    ApiReader reader_{api_operations()};
    ApiChannel own_{hub_, caller_, reader_};
    Output& output_ = own_.output();
    MemoryCharge input_charge_{output_.memory()};
    MemoryCharge patterns_charge_{output_.memory()};  // channels have their own
    ApiChannels channels_{hub_, caller_, reader_, output_};
    // Of the last request. Null: it was refused or its channel is gone, so its payloads are
    // skipped.
    ApiChannel* current_ = &own_;
    bool has_only_called_ = true;
    PlannedNetwork plan_;
    std::string_view saving_;  // the file that so many replies wait for
    std::size_t saving_count_ = 0;
    std::optional<ApiReader::Step> parked_;  // in the reader, until they are sent or a delay ends
    std::size_t awaited_memory_ = 0;         // by that step
    int turns_left_ = kRequestsPerTurn;
    bool was_delayed_ = false;
    bool is_ended_ = false;
    bool is_end_own_ = false;
    bool is_closing_ = false;
    bool is_unread_ = false;   // see discard_output()
    bool has_let_go_ = false;  // likewise
    bool is_out_of_turn_ = false;
    bool has_stopped_ = false;  // there may be more to do once nothing blocks it
};

}  // namespace hearsay::host
