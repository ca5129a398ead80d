#pragma once

#include <future>
#include <thread>
#include <type_traits>
#include <utility>

namespace hearsay::files {

// As std::async, but the thread is detached, and the future's destructor does not wait. A thread of
// std::async is joined only when somebody looks at its future. Until then it keeps its stack, and
// it is leaked if a signal ends the process first.
template <typename Work, typename... Arguments>
auto run_detached(Work work, Arguments... arguments) {
    std::packaged_task<std::invoke_result_t<Work, Arguments...>(Arguments...)> task(
        std::move(work));
    auto result = task.get_future();
    std::thread(std::move(task), std::move(arguments)...).detach();
    return result;
}

}  // namespace hearsay::files
