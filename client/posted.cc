// A publish that waits for no answer: the C side.
#include "client/posted.h"

#include <unistd.h>

#include <atomic>
#include <cstdio>
#include <memory>
#include <mutex>
#include <set>

#include "api/json/reader.h"
#include "api/json/writer.h"
#include "client/call.h"
#include "client/fork_count.h"
#include "client/requests.h"

namespace hearsay::client {
namespace {

// Python ends with this code when it cannot flush its output, and so does its hearsay module.
constexpr int kExitUnflushed = 120;

// Linux takes a write of 32 KiB whole or not at all (unix_stream_sendmsg), so a daemon that stops
// never gets half of a batch. The rest is for its id and the names of members.
constexpr std::size_t kBatchBytesMax = (std::size_t{32} << 10) - 128;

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

void hearsay::client::note_poster(hearsay_client* handle) {
    if (handle->poster_forks == fork_count()) return;
    const std::scoped_lock lock(posters().mutex);
    posters().handles.insert(handle);
    handle->poster_forks = fork_count();
    handle->post_batch = {};  // in the child of a fork, it is the parent's to send
}

void hearsay::client::settle_posts(hearsay_client* handle) noexcept {
    if (!handle->poster_forks || handle->poster_forks != fork_count()) return;
    {
        const std::scoped_lock lock(posters().mutex);
        posters().handles.erase(handle);
    }
    report_unflushed(handle, "a client was freed");
}

bool hearsay::client::Posted::note_answer(std::uint64_t request, std::string_view line) {
    const auto found = unanswered.extract(request);
    if (!found) return false;
    // An error without a count is about all messages of the request.
    if (!flag_at(line, "ok"))
        note_failure(json_number(json_member(line, "refused")).value_or(found.mapped()), line);
    return true;
}

void hearsay::client::Posted::note_failure(std::size_t count, std::string_view its_refusal) {
    if (failed == 0 && count > 0) refusal = its_refusal;
    failed += count;
}

void hearsay::client::Posted::note_end_of_connection() {
    for (const auto& [request, count] : unanswered) note_failure(count);
    unanswered.clear();
}

bool hearsay::client::PostBatch::has_room(std::size_t size) const {
    const std::size_t used = members.size() + headers.size() + sizes.size() + payloads.size();
    return count < kMessagesPerRequest && used <= kBatchBytesMax && size <= kBatchBytesMax - used;
}

void hearsay::client::PostBatch::add(std::string_view payload) {
    payloads += payload;
    if (count++ > 0) sizes += ',';
    append_number(sizes, payload.size());
}

std::string hearsay::client::PostBatch::request() const {
    return members +
           (count == 1 ? R"(,"size":)" + sizes : R"(,"brief":true,"sizes":[)" + sizes + "]");
}

hearsay_code hearsay_post(hearsay_client* handle, const char* topic, const void* payload,
                          std::size_t size, const hearsay_publish_options* options) {
    hearsay_post_options all{};
    all.size = sizeof all;
    if (options != nullptr) all.options = *options;
    return hearsay_post_with(handle, topic, payload, size, &all);
}

hearsay_code hearsay_post_with(hearsay_client* handle, const char* topic, const void* payload,
                               std::size_t size, const hearsay_post_options* options) {
    return hearsay::client::guarded(handle, [&] {
        const hearsay_post_options chosen =
            hearsay::client::whole_of(options, "hearsay_post_options");
        std::string members = hearsay::client::publish_members(topic, chosen);
        if (payload == nullptr && size > 0)
            return handle->fail(HEARSAY_BAD_ARGUMENT, "a payload is needed");
        hearsay::client::note_poster(handle);
        // A job's id is for one message.
        return handle->post(std::move(members), {static_cast<const char*>(payload), size},
                            chosen.more != 0 && chosen.job_id == nullptr);
    });
}

hearsay_code hearsay_flush(hearsay_client* handle, std::size_t* failed) {
    std::size_t unwanted = 0;
    std::size_t& count = failed == nullptr ? unwanted : *failed;
    count = 0;
    return hearsay::client::guarded(handle, [&] { return handle->flush(count); });
}
