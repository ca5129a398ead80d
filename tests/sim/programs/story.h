#pragma once

#include "tests/sim/programs/hosts.h"

namespace hearsay::sim {

// A random day in the life of a small network, all from one seed: programs start, stop and fall
// behind, while hosts restart, wires fail, stores fill and the keeper changes its mind.
//
// Each seed has only some of the kinds of episode, so that each kind is also met without the others
// (Groce et al., "Swarm Testing", 2012). Beside the Judge's rules it checks two of its own:
//
//   stalled  No reader waits for messages that have all come back or expired.
//   traffic  The network falls quiet when the work has ended.
class Story {
public:
    // `all` has the hosts and episodes of `none`, with every topic routed. With `random`, hosts
    // route random topics, and some are leaves, behind NAT or in another site.
    enum class Routes : std::uint8_t { none, all, random };
    explicit Story(std::uint64_t seed, Routes routes = Routes::none);

    void tell();
    // The first breach of each rule.
    const auto& breaches() { return hosts_.judge().breaches(); }
    const ExemptionCounts& exemptions() { return hosts_.judge().exemptions(); }
    const Costs& costs() { return hosts_.judge().costs(); }
    const History& history() const { return history_; }
    // The episodes that have happened, and what the programs have seen of them.
    std::set<std::string> marks();
    static std::set<std::string> all_marks(Routes routes);

private:
    struct Episode {
        const char* name;
        void (Story::*happen)();
    };
    struct Plan {
        Options options;
        std::vector<Episode> episodes;
        bool steps_clocks = false;
        bool works_when_calm = false;
    };
    static std::vector<Episode> all_episodes(Routes routes);
    static Plan plan_of(std::uint64_t seed, Routes routes);
    static void plan_routes(Options& options);
    explicit Story(Plan plan);

    void form_network();
    void stop_programs();
    void hold_up_programs();
    void restart_host();
    void crash_host();
    void restart_before_network();
    void cut_power();
    void restart_publisher();
    void restart_all();
    void move_workers();
    void begin_group_late();
    void change_workers();
    void cut_wires();
    void pause_host();
    void freeze_host();
    void disturb_wires();
    void restrict_topic();
    void ban_host();
    void fill_stores();
    void crowd_slow_host();
    void block_pairs();
    void come_late();
    void change_readers();
    void restart_twice();
    void restart_in_turn();
    void work_when_calm();
    void calm_down();
    void check_traffic_ends();

    ReadingProgram& add_reader(ReaderHistory::Kind kind, std::size_t host);
    void add_any_reader(std::size_t host);
    void publish_some(std::size_t publisher);
    // Time passes, in which programs publish and ask.
    void work_for(Duration duration);
    void set_stopped(SimulatedProgram& program, bool is_stopped);
    void stop_host(std::size_t host) { network_.stop_and_wait(host); }
    // The others work for `busy`, and then nothing is published for `quiet`.
    void pause(std::size_t host, Duration busy, Duration quiet, bool is_counted);
    // These hosts hear nobody until plug_in(), which returns when all hosts list each other.
    void unplug(const std::set<std::size_t>& hosts);
    void plug_in();
    void set_clock_error(std::size_t host, Duration error);
    // Some host's clock is set wrong within the next seconds, and put right some seconds later.
    void step_clock_soon();
    void decide(const gossip::Order& order);
    // The keeper, host 0, or any other that is never banned.
    std::size_t any_host() { return random_.below(network_.size() - 1); }
    std::size_t outcast() const { return network_.size() - 1; }
    bool one_in(std::uint64_t count) { return random_.below(count) == 0; }

    std::vector<Episode> episodes_;
    bool steps_clocks_;
    bool works_when_calm_;
    Hosts hosts_;
    Network& network_ = hosts_.network();
    History& history_ = hosts_.history();
    crypto::Random& random_ = hosts_.random();
    std::vector<ReadingProgram*> readers_;
    std::set<std::string> happened_;
    bool has_responder_ = false;
    bool has_kept_ = one_in(2);       // some messages are durable
    bool has_addressed_ = one_in(2);  // some are for one host
};

}  // namespace hearsay::sim
