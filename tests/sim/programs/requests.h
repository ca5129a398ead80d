#pragma once

#include "tests/sim/programs/programs.h"

namespace hearsay::sim {

// Answers every request after a moment.
class Responder final : public SimulatedProgram {
public:
    struct Habits {
        std::optional<std::size_t> limit{};
        Duration least_time = 1ms;
        Duration most_time = 400ms;
        bool fails = false;
    };

    Responder(Surroundings around, std::size_t host, Habits habits)
        : SimulatedProgram(around, host), habits_(habits) {}

    // It takes no more requests, and ends when it has answered those that it has.
    void drain();

private:
    void begin(Connection& connection) override;
    void handle(Connection& connection, const Connection::Item& item) override;
    void handle_disconnect() override;
    bool wants_connection() const override { return !is_draining_; }
    void reply(Connection& connection, const gossip::MessageId& id);

    Habits habits_;
    std::map<gossip::MessageId, std::size_t> open_;  // the numbers of its requests
    bool is_draining_ = false;
};

// Sends one request.
class Asker final : public SimulatedProgram {
public:
    Asker(Surroundings around, RequestHistory request)
        : SimulatedProgram(around, request.asker), plan_(std::move(request)) {}

private:
    class Call;

    bool wants_connection() const override { return !number_; }
    void begin(Connection& connection) override;
    void handle(Connection& connection, const Connection::Item& item) override;
    void ask_one(Connection& connection, host::SelectionWords words);
    void ask_all(Connection& connection, const host::SelectionWords& words);
    std::optional<gossip::Refusal> send(Connection& connection, gossip::Letter letter,
                                        std::span<const crypto::NodeId> recipients,
                                        Duration patience, gossip::PublishTicket& ticket);
    void cancel_later(Connection& connection, const gossip::MessageId& id);
    void note_refusal();
    RequestHistory& request() { return around_.history.requests[*number_]; }

    RequestHistory plan_;
    std::optional<std::size_t> number_;
};

}  // namespace hearsay::sim
