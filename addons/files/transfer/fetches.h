#pragma once

#include <future>

#include "addons/files/store/store.h"
#include "addons/files/transfer/talk.h"

namespace hearsay::files {

// Runs a Fetch for each share that is wanted, a few at a time, and again later if it fails.
class Fetches {
public:
    // `wake` is called, by another thread, when collect() has something to do.
    Fetches(Store& store, Cable& cable, std::function<void()> wake)
        : store_(store), cable_(cable), wake_(std::move(wake)) {}

    // Returns what is whole, and notes why the rest is not. What does not land comes again.
    std::vector<Store::Wanted> collect();
    // Whether start() would try again, or begin one that had to wait for its turn.
    bool has_due() const;
    void start(const std::vector<Store::Wanted>& wanted);
    // Something has changed: no more waiting.
    void retry_now();
    bool is_idle() const { return errands_.empty(); }

private:
    // So that a small file does not wait for a large one; more would only share the cable.
    static constexpr std::size_t kAtOnceMax = 4;
    static constexpr auto kPauseMin = 100ms;
    static constexpr auto kPauseMax = 30s;
    // A host that is restarted, or mends its copy, is mostly back by then.
    static constexpr auto kStuckAfter = 10s;

    struct Errand {
        Store::Wanted wanted;
        std::future<void> running{};
        Piece reached = 0;
        Clock::time_point reached_at = Clock::now();
        Clock::duration pause = kPauseMin;
        Clock::time_point next_try{};
    };

    void launch(Errand& errand);
    // Whether it is whole.
    bool finish(Errand& errand);

    Store& store_;
    Cable& cable_;
    std::function<void()> wake_;
    std::map<const Pieces*, Errand> errands_;
};

}  // namespace hearsay::files
