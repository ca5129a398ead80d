#include "cli/exec/exec.h"

#include <algorithm>
#include <csignal>
#include <cstdio>

#include "api/json/reader.h"
#include "cli/exec/member_changes.h"
#include "cli/exec/once_events.h"
#include "cli/exec/retries.h"
#include "cli/shared/sending.h"
#include "cli/shared/waiting.h"
#include "config/text/timestamp.h"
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

bool is_newer_than(const hearsay_item& item, Clock::time_point time) {
    const std::string date = text_at(item.line, item.kind == HEARSAY_MESSAGE ? "created" : "at");
    const std::chrono::milliseconds made(config::parse_timestamp(date).value_or(0));
    return std::chrono::system_clock::now().time_since_epoch() - made < Clock::now() - time;
}

// Feeds a pool at its own pace. What it has no room for stays in the daemon.
class Feeder {
public:
    Feeder(Visit& visit, ExecOptions options, Subscription subscription, OnceEvents* once,
           MemberChanges& members)
        : visit_(visit),
          subscription_(subscription),
          once_(once),
          members_(members),
          pool_(std::move(options)) {
        if (subscription == Subscription::durable) retries_.emplace(pool_);
    }

    void run(const ListenLimits& limits) {
        try {
            listen(limits);
            if (once_ != nullptr) once_->finish(pool_);
        } catch (const Stop& stop) {
            // The daemon has gone: what it has sent is still worked off.
            if (stop.exit_code == kExitNotRunning) pool_.finish();
            throw;
        }
        pool_.finish();
        if (retries_ && !retries_->empty())
            throw Stop{kExitRefused,
                       "a command has failed; its message comes again at the next start"};
        if (subscription_ != Subscription::plain)
            visit_.use([](Client& client) { client.confirm(); });
        if (seen_ < limits.count) throw too_few(seen_, limits.count, limits.timeout);
        if (const std::size_t failed = retries_ ? retries_->skipped() : pool_.failed(); failed > 0)
            throw Stop{kExitRefused, std::to_string(failed) + " commands failed"};
        if (has_gap_) throw had_gaps();
    }

private:
    bool has_room() const {
        if (once_ != nullptr) return once_->has_room();
        return pool_.free_places() > (retries_ ? retries_->pausing() : 0);
    }

    void listen(const ListenLimits& limits) {
        while (true) {
            pool_.advance();
            if (once_ != nullptr) once_->advance(pool_);
            if (retries_) retries_->advance();
            const bool wants_more = limits.count == 0 || seen_ < limits.count;
            if (!wants_more && (!retries_ || retries_->empty())) return;
            // Without a name, what came before the end has no later chance.
            const bool is_late = wait_ms(limits.end) == 0;
            if (is_late && retries_) return;
            const bool reads = wants_more && has_room();
            const auto item = visit_.use([&](Client& client) {
                return reads ? members_.next(client) : std::optional<hearsay_item>();
            });
            if (is_late && reads && (!item || is_newer_than(*item, *limits.end))) return;
            if (item) {
                take(*item);
                continue;
            }
            const int end_ms =
                earlier(is_late ? -1 : wait_ms(limits.end), reads ? members_.wait_ms() : -1);
            wait_beside(pool_, visit_.client(),
                        earlier(end_ms, retries_ ? retries_->wait_ms() : -1), reads, once_);
        }
    }

    void take(const hearsay_item& item) {
        if (item.kind == HEARSAY_LAGGED || item.kind == HEARSAY_GAP) {
            has_gap_ |= is_real_gap(item);
            return platform::print_missing(item);
        }
        ++seen_;
        os::Job job =
            item.kind == HEARSAY_MESSAGE ? platform::job_for_message(item) : job_for_event(item);
        if (subscription_ != Subscription::plain)
            job.on_end = [&client = visit_.client(), id = std::string(item.id)](const os::JobEnd&) {
                client.confirm(id);
                send_confirmations(client);
            };
        if (once_ != nullptr)
            once_->add(item, std::move(job));
        else if (retries_)
            retries_->add(std::move(job));
        else
            pool_.add(std::move(job));
    }

    Visit& visit_;
    Subscription subscription_;
    OnceEvents* once_;
    MemberChanges& members_;
    ExecPool pool_;
    std::optional<Retries> retries_;
    std::uint64_t seen_ = 0;
    bool has_gap_ = false;
};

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

bool is_real_gap(const hearsay_item& item) {
    const std::string reason = text_at(item.line, "reason");
    return reason == "dropped" || (item.missed > 0 && reason != "sealed");
}

Stop had_gaps() { return {kExitRefused, "not everything has arrived, as reported before"}; }

void run_for_each(Visit& visit, ExecOptions options, const ListenLimits& limits,
                  Subscription subscription, OnceEvents* once, MemberChanges& members) {
    Feeder feeder(visit, std::move(options), subscription, once, members);
    feeder.run(limits);
}

}  // namespace hearsay::client
