#pragma once

#include "daemon/gossip/neighbour/links.h"
#include "daemon/gossip/statements/durable/shelf.h"
#include "daemon/gossip/store/progress.h"
#include "daemon/gossip/types/start.h"

// The only place where the beginning of a reader meets the clocks of other hosts. See Engine.
namespace hearsay::gossip {

bool close_start(Start& start, const Core& core, const Links& links, const Progress& progress,
                 const Shelf& shelf, bool is_fetching_routes, Now now);
Duration age_by_fastest_clock(WallTime date, const Core& core, const Links& links, Now now);

}  // namespace hearsay::gossip
