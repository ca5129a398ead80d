// A publish that waits for no answer: the C side.
#include "client/posted.h"

#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <memory>
#include <mutex>

#include "api/json/reader.h"
#include "client/call.h"
#include "client/fork_count.h"
#include "client/requests.h"

namespace hearsay::client {
namespace {

// Python ends with this code when it cannot flush its output, and so does its hearsay module.
constexpr int kExitUnflushed = 120;

// The handles with which this process has posted.
struct Posters {
    const std::uint32_t forks = fork_count();
    std::mutex mutex;
    std::set<hearsay_client*> handles;
    std::atomic<bool> has_failure = false;  // of which the program has not been told
};

// It is never freed, since it is needed after the destructors of the program.
std::atomic<Posters*> current_posters = nullptr;

// A child begins anew: the messages are its parent's, and so may be the lock.
Posters& posters() {
    Posters* known = current_posters;
    if (known != nullptr && known->forks == fork_count()) return *known;
    auto fresh = std::make_unique<Posters>();
    return current_posters.compare_exchange_strong(known, fresh.get()) ? *fresh.release() : *known;
}

void note_poster(hearsay_client* handle) {
    if (handle->poster_forks == fork_count()) return;
    const std::scoped_lock lock(posters().mutex);
    posters().handles.insert(handle);
    handle->poster_forks = fork_count();
}

void report_unflushed(hearsay_client* handle, const char* occasion) {
    // A call that is under way, in another thread or below a signal handler, may never end.
    const std::unique_lock lock(*handle->lock, std::try_to_lock);
    const hearsay_code code = lock ? hearsay_flush(handle, nullptr) : HEARSAY_BAD_ARGUMENT;
    if (code == HEARSAY_OK || code == HEARSAY_BAD_ARGUMENT) return;
    std::fprintf(stderr, "hearsay: %s before flush(): %s\n", occasion, hearsay_error_text(handle));
    posters().has_failure = true;
}

// An exit handler can change the exit code only by _exit(). Unlike one of atexit(), this runs after
// all exit handlers and destructors of the program, so _exit() skips none of them.
[[gnu::destructor]] void fail_exit_after_lost_posts() {
    Posters* const known = current_posters;
    if (known == nullptr || known->forks != fork_count()) return;
    const std::scoped_lock lock(known->mutex);
    for (hearsay_client* const handle : known->handles) report_unflushed(handle, "exiting");
    if (!known->has_failure) return;
    std::fflush(nullptr);
    _exit(kExitUnflushed);
}

}  // namespace
}  // namespace hearsay::client

void hearsay::client::settle_posts(hearsay_client* handle) noexcept {
    if (!handle->poster_forks || handle->poster_forks != fork_count()) return;
    {
        const std::scoped_lock lock(posters().mutex);
        posters().handles.erase(handle);
    }
    report_unflushed(handle, "a client was freed");
}

bool hearsay::client::Posted::note_answer(std::uint64_t request, std::string_view line) {
    if (unanswered.erase(request) == 0) return false;
    if (!flag_at(line, "ok") && failed++ == 0) refusal = line;
    return true;
}

void hearsay::client::Posted::note_end_of_connection() {
    failed += unanswered.size();
    unanswered.clear();
}

hearsay_code hearsay_post(hearsay_client* handle, const char* topic, const void* payload,
                          std::size_t size, const hearsay_publish_options* options) {
    return hearsay::client::guarded(handle, [&] {
        if (!hearsay::client::is_safe_topic(topic)) return hearsay::client::refuse_topic(handle);
        if (payload == nullptr && size > 0)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a payload is needed");
        hearsay::client::note_poster(handle);
        return handle->post(
            hearsay::client::publish_request(topic, options) + R"(,"size":)" + std::to_string(size),
            {static_cast<const char*>(payload), size});
    });
}

hearsay_code hearsay_flush(hearsay_client* handle, std::size_t* failed) {
    std::size_t unwanted = 0;
    std::size_t& count = failed == nullptr ? unwanted : *failed;
    count = 0;
    return hearsay::client::guarded(handle, [&] { return handle->flush(count); });
}
