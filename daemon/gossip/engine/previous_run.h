#pragma once

#include "daemon/gossip/engine/engine.h"
#include "daemon/gossip/engine/saved_state.h"
#include "daemon/gossip/messages/delivery/deliverer.h"
#include "daemon/gossip/overlay/overlay.h"

namespace hearsay::gossip {

// Gives the parts what the host's previous run has saved, and tells the deliverer where that is
// incomplete: after a crash, or if the state comes from a backup.
class PreviousRun {
public:
    PreviousRun(Core& core, Streams& streams, Deliverer& deliverer, Overlay& overlay)
        : core_(core),
          streams_(streams),
          deliverer_(deliverer),
          overlay_(overlay),
          first_epoch_(core.epoch) {}

    // The arguments are those of EngineSetup. Precondition: the streams' progress is restored.
    void restore(ByteView saved, const Engine::SavedDeliveries& deliveries, ByteView questions,
                 std::uint64_t last_epoch, bool is_first_start, Now now);
    void watch_for_rollback(std::uint64_t known_epoch, Now now);

private:
    void begin_questions(const SavedState& state, ByteView saved, Now now);
    std::uint64_t latest_date_ms(Now now) const;
    void expect_repeats(Now now);
    void restore_streams(const SavedState& state, Instant now);
    void account_restored(Instant now);

    Core& core_;
    Streams& streams_;
    Deliverer& deliverer_;
    Overlay& overlay_;
    std::uint64_t first_epoch_;
    std::optional<std::uint64_t> saved_epoch_;  // of the run whose state this one began with
};

}  // namespace hearsay::gossip
