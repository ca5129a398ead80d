#pragma once

#include "base/insist.h"
#include "tests/unit/daemon/api/fake.h"
#include "tests/unit/daemon/gossip/lan.h"

namespace hearsay::host {

// Gives a scripted daemon the message store of a whole engine, which is alone in its network.
class RealStore {
public:
    explicit RealStore(FakeTargetBase& target) : target_(target) {
        lan_.checks_invariants = false;
        target.engine = &lan_.add(1);
        run_for(std::chrono::seconds(1));
    }
    ~RealStore() { target_.engine = nullptr; }
    RealStore(const RealStore&) = delete;
    RealStore& operator=(const RealStore&) = delete;

    // In a batch of its own.
    void add(std::string_view topic, std::string_view payload,
             Duration lifetime = std::chrono::hours(1)) {
        INSIST(lan_.try_publish(1, payload, topic, {lifetime}));
        run_for(std::chrono::milliseconds(10));
    }
    void run_for(Duration duration) {
        lan_.run_for(duration);
        target_.engine_now = lan_.now();
    }
    gossip::ground::Lan& lan() { return lan_; }

private:
    FakeTargetBase& target_;
    gossip::ground::Lan lan_;
};

}  // namespace hearsay::host
