#pragma once

#include <string_view>

#include "base/bytes.h"
#include "daemon/api/access/caller.h"

namespace hearsay::host {

// A connection, for those who have something for it later.
class Recipient {
public:
    Recipient() = default;
    virtual ~Recipient() = default;
    Recipient(const Recipient&) = delete;
    Recipient& operator=(const Recipient&) = delete;

    // False: whoever reads there is too slow, and has no room for it.
    virtual bool hand(std::string_view line, ByteView payload) = 0;
    virtual const Caller& caller() const = 0;
};

}  // namespace hearsay::host
