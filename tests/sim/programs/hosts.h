#pragma once

#include "tests/sim/programs/requests.h"

namespace hearsay::sim {

// A simulated network with a daemon on each node, and programs beside it. It writes down all that
// happens to them, for the Judge.
class Hosts final : private Tenant {
public:
    // What a program publishes.
    struct Post {
        std::size_t publisher = 0;
        std::string topic;
        Duration lifetime{};
        std::uint8_t connection = 1;
        std::optional<std::size_t> to{};
        std::size_t size = 0;  // at least
        bool has_default_lifetime = false;  // `lifetime` is that of its host, and is not given
    };

    // When the constructor returns, and so when the first programs can start.
    enum class Start : std::uint8_t { after_forming, with_daemons };

    explicit Hosts(Options options, Start start = Start::after_forming);
    ~Hosts();

    Network& network() { return network_; }
    History& history() { return history_; }
    Judge& judge() { return judge_; }
    bool has_routes() { return !network_.node(0).settings.config.flood.routed.empty(); }
    crypto::Random& random() { return random_; }
    // Null: it is not running.
    Daemon* daemon(std::size_t host) { return daemons_[host].get(); }

    Disk& disk(std::size_t host) { return disks_[host]; }

    // Nothing happens if its daemon is not running, or refuses.
    void publish(const Post& post);
    template <typename Program, typename... Arguments>
    Program& add(Arguments... arguments) {
        auto program = std::make_unique<Program>(Surroundings{network_, history_, judge_, random_},
                                                 std::move(arguments)...);
        Program& added = *program;
        programs_.push_back(std::move(program));
        wake(added.host());
        return added;
    }
    // Its programs get a turn.
    void wake(std::size_t host);
    // With HEARSAY_SIM_VERBOSE it is printed, with the time.
    void trace(const std::string& what) const;

private:
    void prepare_start(std::size_t node, gossip::EngineSetup& setup) override;
    void handle_start(std::size_t node) override;
    void handle_outputs(std::size_t node, const gossip::Outputs& outputs) override;
    void end_turn(std::size_t node) override { daemons_[node]->end_turn(); }
    void handle_stop(std::size_t node) override;
    void handle_end(std::size_t node, bool is_crash) override;
    Options with_tenant(Options options, Start start);
    void note_report(std::string_view kind, const std::vector<host::JobTable::Lost>& jobs);

    History history_;
    crypto::Random random_;
    std::vector<Disk> disks_;
    std::map<gossip::MessageId, std::size_t> numbers_;  // of the accepted messages
    std::set<crypto::Uid> routed_;                      // batches
    std::vector<std::unique_ptr<Daemon>> daemons_;
    std::vector<std::unique_ptr<SimulatedProgram>> programs_;
    Network network_;  // starts the daemons, so it comes after all that they need
    Judge judge_{history_, network_};
};

}  // namespace hearsay::sim
