#include "cli/exec/exec.h"

#include <algorithm>
#include <csignal>
#include <cstdio>

#include "cli/exec/once_events.h"
#include "cli/shared/sending.h"
#include "cli/shared/waiting.h"
#include "platform/connection.h"
#include "platform/message_job.h"
#include "platform/missing.h"

namespace hearsay::client {
namespace {

using Clock = std::chrono::steady_clock;

os::Job job_for_event(const hearsay_item& item) {
    const Json event = Json::parse(item.line, nullptr, false);
    const auto text = [&](const char* key) {
        const auto found = event.find(key);
        return found == event.end() || !found->is_string() ? "" : found->get<std::string>();
    };
    os::Job job;
    job.input = std::string(item.line) + "\n";
    job.environment = {{"HEARSAY_EVENT", item.event},      {"HEARSAY_AT", text("at")},
                       {"HEARSAY_MEMBER", text("member")}, {"HEARSAY_NAME", item.label},
                       {"HEARSAY_BY", text("by")},         {"HEARSAY_ADDRESS", text("address")},
                       {"HEARSAY_TEXT", text("text")},     {"HEARSAY_KIND", "event"}};
    job.environment.emplace_back("HEARSAY_USER", printable(text("user")));
    job.about = std::string("the event ") + printable(item.event);
    return job;
}

// How many came.
std::uint64_t listen(Visit& visit, ExecPool& pool, const ListenLimits& limits, bool follows,
                     OnceEvents* once) {
    std::uint64_t seen = 0;
    while (limits.count == 0 || seen < limits.count) {
        pool.advance();
        if (once != nullptr) once->advance(pool);
        const bool has_room = !follows || pool.has_room();
        const auto item = visit.use([&](Client& client) {
            return has_room ? client.next(0) : std::optional<hearsay_item>();
        });
        if (!item) {
            if (limits.end && Clock::now() >= *limits.end) break;
            wait_beside(pool, visit.client(), wait_ms(limits.end), has_room, once);
        } else if (item->kind == HEARSAY_LAGGED || item->kind == HEARSAY_GAP) {
            platform::print_missing(*item);
        } else {
            os::Job job = item->kind == HEARSAY_MESSAGE ? platform::job_for_message(*item)
                                                        : job_for_event(*item);
            if (follows)
                job.on_end = [&client = visit.client(),
                              id = std::string(item->id)](const os::JobEnd&) {
                    client.confirm(id);
                    send_confirmations(client);
                };
            if (once == nullptr)
                pool.add(std::move(job));
            else
                once->add(*item, std::move(job));
            ++seen;
        }
    }
    return seen;
}

}  // namespace

int wait_ms(const std::optional<Clock::time_point>& end) {
    if (!end) return -1;
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(*end - Clock::now()).count();
    return static_cast<int>(std::clamp<std::int64_t>(left, 0, 1'000'000'000));
}

int earlier(int one_ms, int other_ms) {
    if (one_ms < 0) return other_ms;
    return other_ms < 0 ? one_ms : std::min(one_ms, other_ms);
}

void wait_beside(const ExecPool& pool, Client& client, int most_ms, bool reads,
                 const OnceEvents* once) {
    std::vector<pollfd> descriptors{{reads ? client.fd() : -1, POLLIN, 0}, output_reader()};
    pool.add_descriptors(descriptors);
    int until_next = earlier(most_ms, pool.wait_ms());
    if (once != nullptr) {
        descriptors.push_back({once->fd(), POLLIN, 0});
        until_next = earlier(until_next, once->wait_ms());
    }
    poll(descriptors.data(), descriptors.size(), platform::bounded_wait(client, until_next));
    if (has_gone(descriptors[1])) throw Stop{128 + SIGPIPE, ""};
}

Stop too_few(std::uint64_t seen, std::uint64_t count, const std::string& timeout) {
    return {kExitRefused, "only " + std::to_string(seen) + " of " + std::to_string(count) +
                              " came within " + timeout};
}

void send_confirmations(Client& client) {
    client.interrupt();
    client.next(0);
}

void run_for_each(Visit& visit, ExecOptions options, const ListenLimits& limits, bool follows,
                  OnceEvents* once) {
    ExecPool pool(std::move(options));
    std::uint64_t seen = 0;
    try {
        seen = listen(visit, pool, limits, follows, once);
        if (once != nullptr) once->finish(pool);
    } catch (const Stop& stop) {
        // The daemon has gone: what it has sent is still worked off.
        if (stop.exit_code == kExitNotRunning) pool.finish();
        throw;
    }
    pool.finish();
    if (follows) visit.use([](Client& client) { client.confirm(); });
    if (seen < limits.count) throw too_few(seen, limits.count, limits.timeout);
    if (pool.failed() + pool.dropped() > 0)
        throw Stop{kExitRefused, std::to_string(pool.failed()) + " commands failed, " +
                                     std::to_string(pool.dropped()) + " dropped"};
}

}  // namespace hearsay::client
