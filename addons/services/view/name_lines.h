#pragma once

#include <map>
#include <optional>

#include "addons/services/view/offers.h"

namespace hearsay::services {

// The lines of the names file (names/table.h) below its head: the healthy instances.
//
// While a program restarts, the health of an instance is unknown. If the service has other healthy
// instances, it is dropped at once. Otherwise its lines stay for kGrace, and until a first check
// that is under way has had its time: an address that worked a moment ago is better than none.
// While this host catches up, an instance is dropped only if it is known to be down.
class NameLines {
public:
    // For the instance's host: systemd restarts a unit within 2 s, and a daemon is found within 6
    // s.
    static constexpr Span kGrace = 10s;

    // Takes the lines that an earlier process has written for those of healthy instances.
    void restore(const std::string& lines);

    std::string update(const NetworkState& picture, Moment now);
    // Time alone may change the result of update().
    bool has_grace() const;

private:
    using Instance = std::pair<std::string, std::string>;  // service, short key of the host
    struct Entry {
        std::string lines;
        std::uint64_t own_epoch = 0;  // of this host's daemon, when it was last healthy
        std::optional<Moment> unknown_since = std::nullopt;
    };

    std::map<Instance, Entry> entries_;
};

}  // namespace hearsay::services
