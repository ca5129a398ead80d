#pragma once

#include "daemon/gossip/statements/access/decisions.h"

// Turns a Revision into single steps. The admin host takes them all in one turn, but they reach
// other hosts one by one, so their order matters for a moment:
// docs/decisions/access-control.md#a-network-as-a-file.
namespace hearsay::gossip {

using RevisionStep = std::variant<BanHost, AcceptHost, SetRole, LimitTopics>;

// Returns why the revision cannot be taken whole on the host `self`.
std::optional<Refusal> refuse_revision(const Revision& revision, const Decisions& decisions,
                                       const crypto::NodeId& self);
std::vector<RevisionStep> steps_of(const Revision& revision, const Decisions& decisions);

}  // namespace hearsay::gossip
