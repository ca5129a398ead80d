#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/hearsay.h"

// The members of requests, without braces. Topics and ids have been checked: UTF-8, no longer than
// the daemon reads.
namespace hearsay::client {

enum class Secrecy : std::uint8_t { plain, sealed };

// Whether an error code says that this user may not do it, so that a retry is of no use.
inline bool is_denial(std::string_view code) { return code == "forbidden" || code == "reserved"; }

// Whether a reply says that nothing was done, and that the request may succeed after a pause.
bool is_transient(std::string_view reply);
// Returns the message of a refusal, with advice if the daemon does not know the operation or a key.
std::string refusal_text(std::string_view reply);

// The daemon would read the payload of a longer line as requests.
inline constexpr std::size_t kRequestSizeMax = std::size_t{64} << 10;
inline constexpr std::size_t kMessagesPerRequest = 1024;
inline constexpr const char* kRequestLimits = "the headers and the selection exceed 64 KiB";
std::string request_line(std::uint64_t id, std::string_view members);

// The daemon's range for the timeout of a question.
inline constexpr std::chrono::milliseconds kAskTimeoutMin{100};
inline constexpr std::chrono::milliseconds kAskTimeoutMax = std::chrono::hours(1);
inline constexpr const char* kDeadlinePassed = "the deadline has passed, so nothing was asked";
// With its comma. A shorter timeout is raised to the daemon's least.
std::string timeout_member(std::chrono::milliseconds timeout);
inline Secrecy secrecy_of(unsigned ask_flags) {
    return (ask_flags & HEARSAY_ASK_SEALED) != 0 ? Secrecy::sealed : Secrecy::plain;
}

// All but its "size" or "sizes".
std::string publish_request(const char* topic, const hearsay_publish_options* options,
                            Secrecy secrecy = Secrecy::plain);
// What follows it for a job, with its comma. `copies` is always there: without it the daemon
// would deliver a delayed job at once if no queue has its topic.
std::string job_members(const hearsay_job_options& options, const char* queue, const char* job_key);
// `op` is "confirm", "extend" or "release".
std::string job_request(const char* op, const std::string& id);
// `op` is "subscribe" or "unsubscribe".
std::string topics_request(const char* op, const char* const* topics, std::size_t count);
// `name` is "topics", "keys" or "to".
std::string list_member(const char* name, const char* const* texts, std::size_t count);
// "to", "where" and "except", as far as they have words: &WORD is of "where" and !WORD of "except".
// nullopt: the words are not UTF-8, or beyond what kSelectionLimits says.
std::optional<std::string> selection_members(const char* const* words, std::size_t count);
inline constexpr const char* kSelectionLimits =
    "hosts are selected by at most 4096 words of at most 255 bytes of UTF-8, and 60 KiB together";
inline constexpr const char* kEmptySelection = "`to` is empty; NULL selects all hosts";
std::string seconds_text(std::uint64_t milliseconds);
std::string reply_request(const std::string& question, bool has_failed, std::size_t size);
// Of one message, or of all up to it.
std::string confirm_request(const std::string& message_id, bool is_alone);
// Adds them to a subscribe request. False: they contradict each other, or the id is none.
bool add_subscribe_options(const hearsay_subscribe_options& options, std::string& request);

}  // namespace hearsay::client
