#pragma once

#include "daemon/gossip/overlay/overlay.h"

namespace hearsay::gossip {

// A member that is gone for good leaves the lists at once, on every host. Its record
// stays, or comparisons would fetch it back. It needs no signature: whoever is alive cannot be
// hidden by it, and who comes back is listed again.
//     forget: member[32] | epoch u64
class Forgetting {
public:
    // Other hosts keep forgotten ones on disk long after they were members, so each new neighbour
    // is told. The lowest epoch makes room.
    static constexpr std::size_t kForgottenMax = 4096;
    static constexpr std::size_t kForgottenToldMax = 64;  // a quarter of a link's queue of extras

    Forgetting(Core& core, Links& links, Membership& membership, Overlay& overlay)
        : core_(core), links_(links), membership_(membership), overlay_(overlay) {}

    // False: it is not known here to be gone.
    bool forget(const crypto::NodeId& id, LinkMask known_by);
    void forget_absent(const crypto::NodeId& id, std::uint64_t epoch, LinkMask known_by);
    bool is_forgotten(const crypto::NodeId& id) const { return forgotten_.contains(id); }
    // True once after a host has been forgotten.
    bool take_changed() { return std::exchange(has_changed_, false); }

    void handle_extra(Link& from, ByteView bytes, Instant now);
    void handle_link_up(Link& link) const;
    void handle_timeout(Instant now);

private:
    struct EarlyForget {
        std::uint64_t epoch = 0;
        Instant until;
    };

    bool follow_forget(const crypto::NodeId& id, std::uint64_t epoch, LinkMask known_by);
    bool note_forgotten(const crypto::NodeId& id, std::uint64_t epoch);
    static void tell_forgotten(Link& link, const crypto::NodeId& id, std::uint64_t epoch);

    Core& core_;
    Links& links_;
    Membership& membership_;
    Overlay& overlay_;
    std::map<crypto::NodeId, std::uint64_t> forgotten_;    // with their last epoch
    std::map<crypto::NodeId, EarlyForget> early_forgets_;  // of members not known here to be gone
    Instant look_at_;
    bool has_changed_ = false;
};

}  // namespace hearsay::gossip
