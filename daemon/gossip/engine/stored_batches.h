#pragma once

// The engine's way to read stored batches, for code that reads a database away from the loop.
#include "daemon/gossip/messages/batch/opening.h"
