#pragma once

#include <memory>
#include <vector>

#include "tests/bench/load/ledger.h"
#include "tests/bench/load/link.h"
#include "tests/bench/load/options.h"
#include "tests/bench/load/protocol.h"

namespace hearsay::load {

std::uint64_t now_ns();  // CLOCK_MONOTONIC

// One link, and what is found in what comes over it.
class Client : public Sink {
public:
    Client(const Options& options, std::size_t endpoint);

    void read(std::uint64_t now);
    void on_arrival(std::uint64_t ns) final { now_ = ns; }
    void on_message(std::string_view) override {}
    void on_taken(std::uint64_t, std::uint64_t) override {}
    void on_lagged(std::uint64_t) override {}

    const Options& options;
    const std::size_t endpoint;
    const std::unique_ptr<Link> link;
    bool watches_writable = false;

protected:
    std::uint64_t now_ = 0;  // when what is being parsed was read
};

class Subscriber final : public Client {
public:
    Subscriber(const Options& options, std::size_t endpoint);
    void on_message(std::string_view payload) override;
    void on_lagged(std::uint64_t messages) override { receipts.lagged += messages; }

    Receipts receipts;

private:
    // What was stamped earlier is the backlog of another run, whose numbers are this one's too.
    const std::uint64_t created_ns_ = now_ns();
};

class Publisher final : public Client {
public:
    Publisher(const Options& options, std::size_t number);
    void on_taken(std::uint64_t accepted, std::uint64_t refused) override;

    void send_warm_up();
    // Publishers of one rate take turns at even intervals, so all but the first begin after `at`.
    void start(std::uint64_t at);
    // Puts out what is due; when the next will be, 0: nothing more, or not before some is taken.
    std::uint64_t publish_due(std::uint64_t now);
    bool is_finished() const { return is_over_ && accepted + refused == sent; }

    const Plan plan;
    std::uint64_t sent = 0;
    std::uint64_t accepted = 0;
    std::uint64_t refused = 0;
    std::uint64_t started_ns = 0;
    std::uint64_t taken_ns = 0;  // when the last one was
    std::uint64_t warm_ups = 0;  // sent and not yet taken

private:
    // What may be sent now by the plan and by what waits.
    std::uint64_t allowed(std::uint64_t now) const;
    void send(std::uint64_t count, std::uint64_t now);

    const std::uint32_t number_;
    std::uint64_t end_ns_ = 0;
    double joint_rate_ = 0;  // of all publishers that have this one's rate
    bool is_over_ = false;
    std::string payloads_;  // scratch
};

}  // namespace hearsay::load
