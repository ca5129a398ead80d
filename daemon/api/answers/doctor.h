#pragma once

#include "api/json/writer.h"
#include "daemon/node/facts.h"

namespace hearsay::host {

// The members of a doctor reply, into an object that is open.
void write_doctor(JsonWriter& json, const NodeFacts& facts, const config::Config& config,
                  Instant now);

}  // namespace hearsay::host
