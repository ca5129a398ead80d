#pragma once

#include "daemon/gossip/engine/engine.h"

namespace hearsay::sim {

// What runs on the nodes beside their engines. It publishes by itself and keeps its own books, so
// the network's ledger stays empty.
class Tenant {
public:
    virtual void prepare_start(std::size_t node, gossip::EngineSetup& setup) = 0;
    virtual void handle_start(std::size_t node) = 0;
    // The engine must not be called meanwhile.
    virtual void handle_outputs(std::size_t node, const gossip::Outputs& outputs) = 0;
    // After every use of the engine.
    virtual void end_turn(std::size_t node) = 0;
    // A clean stop begins. The engine has not been told yet.
    virtual void handle_stop(std::size_t node) = 0;
    // The process ends. Its engine is still there.
    virtual void handle_end(std::size_t node, bool is_crash) = 0;

protected:
    ~Tenant() = default;
};

}  // namespace hearsay::sim
