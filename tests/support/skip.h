#pragma once

#include <cstdio>

#include "tests/catch.h"

// Ends a case that cannot run on this machine. Catch2 2 has no SKIP, so tests/tools/run.py counts
// the printed lines.
#define SKIP_UNLESS(condition, reason)              \
    do {                                            \
        if (!(condition)) {                         \
            std::printf("\nskipped: %s\n", reason); \
            SUCCEED(reason);                        \
            return;                                 \
        }                                           \
    } while (false)
