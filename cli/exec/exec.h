#pragma once

#include <chrono>
#include <optional>
#include <string>

#include "cli/exec/exec_pool.h"
#include "cli/shared/visit.h"

namespace hearsay::client {

class MemberChanges;
class OnceEvents;

// When to stop listening.
struct ListenLimits {
    std::uint64_t count = 0;  // 0: never enough
    std::optional<std::chrono::steady_clock::time_point> end;
    std::string timeout;  // as it was given
};

// Milliseconds left, as the library waits: -1 is for ever.
int wait_ms(const std::optional<std::chrono::steady_clock::time_point>& end);
// The shorter of two such waits.
int earlier(int one_ms, int other_ms);
// Until there is something to read, the pool has work or `most_ms` are over. Stops when nobody
// reads what the commands print. Without `reads` the daemon is not listened to.
void wait_beside(const ExecPool& pool, Client& client, int most_ms, bool reads = true,
                 const OnceEvents* once = nullptr);
Stop too_few(std::uint64_t seen, std::uint64_t count, const std::string& timeout);
// Sends what a reader has confirmed, without taking a message or waiting for the answer.
void send_confirmations(Client& client);

// Whether this gap or lag has certainly cost the subscriber something. A restart of the daemon, for
// one, only may have.
bool is_real_gap(const hearsay_item& item);
Stop had_gaps();

enum class Subscription {
    plain,
    following,  // a message is confirmed when its command has ended
    durable,    // only when it has succeeded: see Retries
};

// Runs the command for each message or event, and reads the next one only when there is room for
// it. At the end it waits for those under way. Stops with 1 after a real gap, if a command has
// failed for good, or if fewer than wanted came.
void run_for_each(Visit& visit, ExecOptions options, const ListenLimits& limits,
                  Subscription subscription, OnceEvents* once, MemberChanges& members);

}  // namespace hearsay::client
