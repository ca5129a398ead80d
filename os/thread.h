#pragma once

#include <functional>
#include <optional>
#include <thread>

namespace hearsay::os {

// A thread that gets no signals: those are the loop's. nullopt: the system gives none (a limit of
// tasks or of memory), and the caller does without.
std::optional<std::thread> start_thread(std::function<void()> work);

}  // namespace hearsay::os
