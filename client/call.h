#pragma once

#include <algorithm>
#include <new>
#include <optional>
#include <stdexcept>

#include "client/fork_count.h"
#include "client/handle.h"
#include "client/hearsay.hpp"

// What every function of hearsay.h begins with.
namespace hearsay::client {

// The one call that may use a handle. Another one, of a second thread or of a signal handler, would
// take what belongs to the first.
class Call {
public:
    explicit Call(hearsay_client* handle) : handle_(handle) {
        std::uint32_t seen = handle->call_under_way;
        is_alone_ = !is_under_way(*handle) &&
                    handle->call_under_way.compare_exchange_strong(seen, 1 + fork_count());
    }
    ~Call() {
        if (is_alone_) handle_->call_under_way = 0;
    }
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;

    bool is_alone() const { return is_alone_; }
    static bool is_under_way(const hearsay_client& handle) {
        return handle.call_under_way == 1 + fork_count();
    }

private:
    hearsay_client* handle_;
    bool is_alone_;
};

// No exception reaches the caller.
template <typename Work>
hearsay_code guarded(hearsay_client* handle, Work work) noexcept {
    if (handle == nullptr) return HEARSAY_BAD_ARGUMENT;
    const Call call(handle);
    if (!call.is_alone()) return HEARSAY_BAD_ARGUMENT;
    try {
        return work();
    } catch (const Error& error) {  // of a reply that cannot be read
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
Sized whole_of(const Sized* given, const std::string& what) {
    if (given == nullptr || given->size < sizeof *given)
        throw Error(HEARSAY_BAD_ARGUMENT,
                    ("a " + what + " is needed, with its sizeof in `size`").c_str(), "");
    const auto* const bytes = reinterpret_cast<const unsigned char*>(given);
    if (std::any_of(bytes + sizeof *given, bytes + given->size,
                    [](auto byte) { return byte != 0; }))
        throw Error(HEARSAY_BAD_ARGUMENT, ("this libhearsay is too old for that " + what).c_str(),
                    "");
    return *given;
}

// The daemon checks topics. Here only what could make it lose its place in what is sent: then it
// would read payloads as requests.
bool is_safe_topic(const char* topic);
hearsay_code refuse_topic(hearsay_client* handle);
// The same for a key, a value or an id.
bool is_text(const char* text);
// selection_members() of a sealed request; nullopt: it cannot be sent, and the handle has why.
std::optional<std::string> recipients_member(hearsay_client* handle, const char* const* to,
                                             std::size_t count);
// With the defaults for null. It checks `queue` and `job_key` too, which may be null. Throws Error.
hearsay_job_options whole_job_options(const hearsay_job_options* given, const char* queue,
                                      const char* job_key);
hearsay_code confirm_job(hearsay_client* handle, const char* id);
// Keeps what the reply says of the hosts that are meant, if it does.
void note_reach(hearsay_client* handle);
// The id that the reply has as `member`, for the program. `id` may be null.
hearsay_code copy_id(hearsay_client* handle, const char* member, char* id);

}  // namespace hearsay::client
