#pragma once

#include <sys/types.h>

#include <map>
#include <string>

#include "daemon/loop/background.h"

namespace hearsay::host {

// What users are called. A directory server may be asked for it and not answer: so a user is a
// number until the answer is there.
class UserNames {
public:
    explicit UserNames(Loop& loop) : background_(loop) {}

    // "ann", or "1000". This host's own file answers at once, and as it is now.
    std::string name_of(uid_t user);
    // Asks unless it has done so before.
    void ask_for(uid_t user);

private:
    static constexpr std::size_t kNamesMax = 4096;

    std::map<uid_t, std::string> names_;
    Background background_;
};

}  // namespace hearsay::host
