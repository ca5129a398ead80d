#pragma once

#include "tests/sim/programs/programs.h"

namespace hearsay::sim {

// Sets a value whenever its daemon starts, and writes down whose values its host lists.
class ValueWatcher final : public SimulatedProgram {
public:
    ValueWatcher(Surroundings around, std::size_t host)
        : SimulatedProgram(around, host),
          watcher_(around.history.watchers.emplace_back(WatcherHistory{host})),
          is_ephemeral_(around.random.below(2) == 0) {}

private:
    void begin(Connection& connection) override;
    void handle(Connection&, const Connection::Item&) override {}
    void note_turn(bool is_busy) override;

    WatcherHistory& watcher_;
    bool is_ephemeral_;
    bool has_listed_ = false;  // on this connection
};

}  // namespace hearsay::sim
