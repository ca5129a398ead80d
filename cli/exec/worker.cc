#include "cli/exec/worker.h"

#include <csignal>
#include <cstdio>
#include <memory>

#include "api/json/reader.h"
#include "cli/shared/waiting.h"
#include "os/process/program.h"
#include "platform/connection.h"
#include "platform/held_jobs.h"
#include "platform/message_job.h"

namespace hearsay::client {
namespace {

using platform::HeldJobs;

void tell_of_job(const std::string& text) { std::fprintf(stderr, "hearsay: %s\n", text.c_str()); }

bool is_reached(const ListenLimits& limits, std::uint64_t seen) {
    return (limits.count != 0 && seen >= limits.count) || wait_ms(limits.end) == 0;
}

std::optional<hearsay_item> next_item(Visit& visit) {
    return visit.use([](Client& client) { return client.next(0); });
}

void leave_group(Visit& visit) {
    visit.use([](Client& client) { client.leave_group(); });
}

bool is_output_gone() {
    pollfd reader = output_reader();
    return poll(&reader, 1, 0) > 0 && has_gone(reader);
}

// The last line of a stream that is not blank, or how it begins.
class LastLine {
public:
    void take(std::string_view text) {
        for (const char letter : text) {
            if (letter == '\n' || letter == '\r') {
                is_ended_ = true;
                continue;
            }
            if (is_ended_ && (letter == ' ' || letter == '\t')) continue;
            if (std::exchange(is_ended_, false)) line_.clear();
            if (line_.size() < kSizeMax) line_ += letter;
        }
    }
    const std::string& text() const { return line_; }

private:
    static constexpr std::size_t kSizeMax = 256;  // more than a queue keeps

    std::string line_;
    bool is_ended_ = true;
};

// A queue keeps why a job has failed. What a command says of a sealed job may repeat its text, and
// stays on this host.
os::Job command_for(const hearsay_item& item, HeldJobs& held, int final_exit_code) {
    os::Job job = platform::job_for_message(item);
    const auto said = std::make_shared<LastLine>();
    if (!text_at(item.line, "queue").empty() && !flag_at(item.line, "sealed"))
        job.on_errors = [said](std::string_view text) {
            std::fwrite(text.data(), 1, text.size(), stderr);
            said->take(text);
            return true;
        };
    job.on_end = [&held, id = std::string(item.id), said, final_exit_code](const os::JobEnd& end) {
        using enum HeldJobs::Outcome;
        // What the command has printed may be lost, so the job stays open until this worker ends.
        if (is_output_gone()) return;
        const auto failure = end.has_exited_with(final_exit_code) ? failed_permanently : failed;
        held.end(id, end.failure.empty() ? done : failure,
                 platform::job_error_text(end.failure, printable(said->text())));
    };
    return job;
}

}  // namespace

void run_for_jobs(Visit& visit, ExecOptions options, const ListenLimits& limits,
                  std::chrono::milliseconds confirm_timeout, IdleNotice& idle) {
    Client& client = visit.client();
    HeldJobs held(client, confirm_timeout, tell_of_job);
    const int final_exit_code = options.final_exit_code;
    ExecPool pool(std::move(options));
    std::uint64_t seen = 0;
    bool has_left = false;
    bool is_signalled = false;
    while (true) {
        try {
            pool.advance();
        } catch (const Stop& stop) {
            if (stop.exit_code <= os::kExitBySignal || std::exchange(is_signalled, true)) throw;
            if (!pool.is_idle())
                tell_of_job("finishing the running jobs; a second signal stops them");
            continue;
        }
        if (is_output_gone()) throw Stop{os::kExitBySignal + SIGPIPE, ""};
        if ((is_signalled || is_reached(limits, seen)) && !std::exchange(has_left, true))
            leave_group(visit);
        held.advance();
        const auto item = next_item(visit);
        if (!item) {
            if (has_left && pool.is_idle() && held.empty()) break;
            const int look_ms = !has_left && pool.is_idle() && held.empty() ? idle.look() : -1;
            const int end_ms = has_left ? -1 : wait_ms(limits.end);
            wait_beside(pool, client, earlier(held.wait_ms(), earlier(look_ms, end_ms)));
        } else if (const std::string id = item->id; item->kind != HEARSAY_MESSAGE) {
            held.take_report(*item);
            if (held.is_recalled(id) && pool.withdraw(id))
                held.end(id, HeldJobs::Outcome::not_started);
            else if (held.is_cancelled(id))
                pool.cancel(id, "was cancelled");
        } else if (held.add(*item)) {
            ++seen;
            if (!pool.add(command_for(*item, held, final_exit_code)))
                held.end(id, HeldJobs::Outcome::not_started);
        }
    }
    pool.finish();
    if (is_signalled) return;
    if (seen < limits.count) throw too_few(seen, limits.count, limits.timeout);
    if (pool.failed() > 0)
        throw Stop{kExitRefused, std::to_string(pool.failed()) + " commands failed"};
}

}  // namespace hearsay::client
