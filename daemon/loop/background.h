#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "daemon/loop/loop.h"

namespace hearsay::host {

// Asks what may not answer for minutes and cannot be called off, such as a name server, away from
// the loop. Nobody ever waits for it: neither who destroys this, nor the end of the process.
class Background {
public:
    static constexpr std::size_t kThreadsMax = 4;

    // What is left to do on the loop's thread once the work is done.
    using Finish = std::function<void()>;

    explicit Background(Loop& loop);
    // For work that leaves nothing to do on a loop.
    Background();
    // What has not finished never does.
    ~Background();
    Background(const Background&) = delete;
    Background& operator=(const Background&) = delete;

    // `work` runs on another thread when one is free, and may touch only what it owns; what it
    // returns runs in a later turn of the loop. False: there is no thread for it.
    bool run(std::function<Finish()> work);

private:
    struct Shared;
    static void serve(const std::shared_ptr<Shared>& shared);
    void finish();

    std::shared_ptr<Shared> shared_;
    std::optional<Wakeup> wakeup_;
};

}  // namespace hearsay::host
