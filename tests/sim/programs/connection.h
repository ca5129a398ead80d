#pragma once

#include <deque>

#include "tests/sim/programs/daemon.h"

namespace hearsay::sim {

// The number that a simulated payload begins with.
std::size_t number_in(ByteView payload);

// A program's connection to its daemon. What it is given waits in `inbox` until the program reads.
class Connection final : public host::Program {
public:
    struct Item {
        enum class Kind { message, gap, question, cancelled, answer, end_of_question };
        Kind kind{};
        std::size_t number = 0;  // of a message or a question
        gossip::MessageId id{};
        bool may_repeat = false;
        gossip::ReplayGap gap = gossip::ReplayGap::none;
        bool is_ok = false;                         // of an answer, as is:
        std::optional<crypto::NodeId> unstarted{};  // its host, if it is marked as retryable
        bool is_out_of_order = false;
        Instant sent{};
    };

    // `room`: so many unread items fill it. `on_handed` is told of each message at once.
    Connection(Daemon& daemon, std::size_t room, std::function<void(std::size_t)> on_handed)
        : daemon_(daemon), room_(room), on_handed_(std::move(on_handed)) {}
    ~Connection() { daemon_.messaging().remove(*this); }
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    Daemon& daemon() const { return daemon_; }
    host::Subscriber& subscriber() { return subscriber_; }
    // As Daemon::after(), but not if this connection has ended by then.
    void after(Duration delay, std::function<void()> action);

    uid_t user() const override { return 1000; }
    bool may(host::ApiRight, std::string_view) const override { return true; }
    bool is_service(std::string_view) const override { return false; }
    host::ProgramAccount account() const override {
        return {"user", [](host::ApiRight, std::string_view) { return true; }};
    }
    std::size_t queued() const override { return inbox.size(); }
    bool has_room() const override { return inbox.size() < room_; }
    bool has_room_for(std::size_t, bool long_queue) const override {
        return long_queue || has_room();
    }
    bool is_lagging() const override { return false; }
    void wake() override { daemon_.wake(); }
    void add_message(const gossip::Delivery& delivery) override;
    void add_job(const gossip::Delivery& delivery, const host::GroupName&, std::uint32_t) override {
        add_message(delivery);
    }
    void add_gap(gossip::ReplayGap reason, std::uint64_t) override {
        add({.kind = Item::Kind::gap, .gap = reason});
    }
    void add_loss(std::uint64_t count) override { add_gap(gossip::ReplayGap::never_came, count); }
    void add_sealed_gap() override { INSIST(false); }  // it may read everything
    bool hand_question(const host::IncomingQuestion& question, Instant) override {
        return add({Item::Kind::question, number_in(question.payload), question.id});
    }
    bool hand_answer(const host::HostAnswer& answer) override {
        return add(
            {.kind = Item::Kind::answer,
             .is_ok = answer.status == "ok",
             .unstarted = answer.is_retryable ? std::optional(answer.host.id) : std::nullopt});
    }
    void cancel_question(const gossip::MessageId& id) override {
        add({Item::Kind::cancelled, 0, id});
    }
    void end_question(const gossip::MessageId&, const host::QuestionSummary&) override {
        add({Item::Kind::end_of_question});
    }

    std::deque<Item> inbox;

private:
    bool add(const Item& item);

    Daemon& daemon_;
    std::size_t room_;
    std::function<void(std::size_t)> on_handed_;
    host::Subscriber subscriber_{daemon_.messaging().feed(), *this};
    std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
};

}  // namespace hearsay::sim
