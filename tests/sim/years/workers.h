#pragma once

#include "tests/sim/programs/connection.h"

namespace hearsay::sim {

// A network that may grow, with the real daemon/messaging on every host and a worker beside some.
// All workers are in one queue group, and confirm each job at once.
class Workers final : private Tenant {
public:
    static constexpr std::string_view kJobTopic = "jobs";

    struct Message {
        std::optional<gossip::Refusal> refusal;
        std::set<std::size_t> heard_by;
        std::vector<std::size_t> done_by;
    };

    // The hosts of a group all talk to each other, so a large one takes long to simulate.
    static bool has_worker(std::size_t node) { return node < 3 || node % 5 == 0; }

    explicit Workers(Options options);
    ~Workers() { hosts_.clear(); }
    Workers(const Workers&) = delete;
    Workers& operator=(const Workers&) = delete;

    Network& network() { return network_; }
    Disk& disk(std::size_t node) { return hosts_[node].disk; }
    // The result is filled in as the network runs.
    const Message& publish(std::size_t node, std::string_view topic, Duration lifetime = 60s,
                           std::size_t size = 0);
    bool is_heard_by_all(const Message& message) const;
    // Of jobs that a host has reported as failed or expired.
    std::size_t reported_count() const { return reported_count_; }

private:
    struct Host {
        Disk disk;
        std::unique_ptr<Daemon> daemon;
        std::unique_ptr<Connection> worker;
    };

    void prepare_start(std::size_t node, gossip::EngineSetup& setup) override;
    void handle_start(std::size_t node) override;
    void handle_outputs(std::size_t node, const gossip::Outputs& outputs) override;
    void end_turn(std::size_t node) override { hosts_[node].daemon->end_turn(); }
    void handle_stop(std::size_t node) override { hosts_[node].daemon->handle_stop(); }
    void handle_end(std::size_t node, bool is_crash) override;
    Options with_tenant(Options options);
    void work(std::size_t node);

    std::map<std::size_t, Host> hosts_;
    std::deque<Message> messages_;
    std::size_t reported_count_ = 0;
    Network network_;  // starts the daemons, so it comes after all that they need
};

}  // namespace hearsay::sim
