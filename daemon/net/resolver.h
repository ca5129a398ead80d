#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "config/settings/config.h"
#include "daemon/loop/background.h"

namespace hearsay::host {

// An address as text, without looking anything up; an interface's name may follow '%'. nullopt:
// it is a name.
std::optional<Endpoint> parse_numeric(const config::HostPort& host);

// Looks names up by the system's ways (hosts file, DNS, mDNS), without blocking the loop.
class Resolver {
public:
    // At most as many at once: a name server that does not answer must not let requests pile up.
    static constexpr std::size_t kPendingMax = 64;

    using Callback = std::function<void(std::vector<Endpoint>)>;

    // Once destroyed it calls back no more, and nobody waits for what is under way.
    explicit Resolver(Loop& loop) : background_(loop) {}

    // Every address the name has, without repetition; none when it cannot be found. Called from
    // a later turn, always. False: too many at once or no thread, and nothing will be called.
    bool resolve(const config::HostPort& host, Callback on_done);
    std::size_t pending() const { return pending_; }

private:
    std::size_t pending_ = 0;
    Background background_;
};

}  // namespace hearsay::host
