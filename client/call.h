#pragma once

#include <algorithm>
#include <new>
#include <optional>
#include <span>
#include <stdexcept>

#include "client/handle.h"
#include "client/hearsay.hpp"
#include "client/requests.h"

// What every function of hearsay.h begins with.
namespace hearsay::client {

// Holds the handle's lock for one call. A second call of the same thread, as from a signal handler,
// is not alone: it would take what belongs to the first.
class Call {
public:
    explicit Call(hearsay_client* handle) : handle_(handle) {
        HandleLock& lock = *handle->lock;
        lock.lock();
        is_alone_ = !std::exchange(lock.is_in_call, true);
    }
    ~Call() {
        HandleLock& lock = *handle_->lock;
        if (is_alone_) {
            handle_->end_call();
            lock.is_in_call = false;
        }
        lock.unlock();
    }
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;

    bool is_alone() const { return is_alone_; }
    static bool is_under_way(const hearsay_client& handle) {
        return handle.lock->is_mine() && handle.lock->is_in_call;
    }

private:
    hearsay_client* handle_;
    bool is_alone_;
};

// hearsay_time_left() has returned 0 to this thread, which has not replied or called hearsay_next()
// since. A timeout of 0 is then that remainder, and does not stand for the default.
inline thread_local bool has_no_time_left = false;

// No exception reaches the caller.
template <typename Work>
hearsay_code guarded(hearsay_client* handle, Work work) noexcept {
    if (handle == nullptr) return HEARSAY_BAD_ARGUMENT;
    const Call call(handle);
    if (!call.is_alone()) return HEARSAY_BAD_ARGUMENT;
    try {
        return work();
    } catch (const Error& error) {  // of an argument, or of a reply that cannot be read
        return handle->fail(error.code(), error.what());
    } catch (const std::length_error&) {  // a size that no memory has, such as (size_t)-1
        return handle->fail(HEARSAY_BAD_ARGUMENT, "a size is too large");
    } catch (const std::bad_alloc&) {
        handle->connection.close();
        handle->error_text.clear();  // "": there is no memory for a sentence either
        return HEARSAY_SYSTEM;
    }
}

// A struct that begins with its `size`. A later header may have more members, and one that is set
// must not be ignored. `what` names it for people. Throws Error.
template <typename Sized>
Sized whole_of(const Sized* given, const char* what) {
    if (given == nullptr || given->size < sizeof *given)
        throw Error(HEARSAY_BAD_ARGUMENT,
                    ("a " + std::string(what) + " is needed, with its sizeof in `size`").c_str(),
                    "");
    const auto* const bytes = reinterpret_cast<const unsigned char*>(given);
    if (std::any_of(bytes + sizeof *given, bytes + given->size,
                    [](auto byte) { return byte != 0; }))
        throw Error(HEARSAY_BAD_ARGUMENT,
                    ("this libhearsay is too old for that " + std::string(what)).c_str(), "");
    return *given;
}

// The daemon checks topics. Here only what could make it lose its place in what is sent: then it
// would read payloads as requests.
bool is_safe_topic(const char* topic);
inline constexpr const char* kTopicRule =
    "a topic has 1 to 255 bytes of UTF-8 without control characters";
hearsay_code refuse_topic(hearsay_client* handle);
// The same for a key, a value or an id.
bool is_text(const char* text);
// These three return members of a request, the last two with a comma in front. They throw Error.
// `flags` are those of hearsay_ask_one().
std::string ask_request(const char* topic, unsigned flags, bool is_for_one);
std::string address_members(const char* const* to, std::size_t count, Secrecy secrecy);
std::string size_member(const hearsay_bytes& payload);
// With the defaults for null. It checks `queue` and `job_key` too, which may be null. Throws Error.
hearsay_job_options whole_job_options(const hearsay_job_options* given, const char* queue,
                                      const char* job_key);
// All members of a publish but its sizes. Throws Error.
std::string publish_members(const char* topic, const hearsay_post_options& options);
// Publishes the payloads with these members, many to a request. `accepted` may be null.
hearsay_code publish_all(hearsay_client* handle, const std::string& members,
                         std::span<const hearsay_bytes> payloads, std::size_t* accepted,
                         bool ends_at_refusal);
hearsay_code confirm_job(hearsay_client* handle, const char* id);
// Keeps what the reply says of the hosts that are meant, if it does.
void note_reach(hearsay_client* handle);
// The id that the reply has as `member`, for the program. `id` may be null.
hearsay_code copy_id(hearsay_client* handle, const char* member, char* id);

}  // namespace hearsay::client
