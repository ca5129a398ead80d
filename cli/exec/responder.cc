#include "cli/exec/responder.h"

#include <csignal>
#include <cstdio>

#include "cli/exec/exec.h"
#include "cli/shared/sending.h"
#include "os/process/program.h"
#include "platform/connection.h"
#include "platform/message_job.h"
#include "platform/question_job.h"

namespace hearsay::client {
namespace {

// Of each call while draining, so that a daemon that hangs does not prolong the drain by much.
constexpr int kDrainCallTimeoutMs = 2000;

void send_reply(Client& client, const std::string& question, const std::string& text,
                StatusCode status) {
    try {
        if (!client.reply(question, text, status) && status == StatusCode::ok)
            std::fprintf(stderr, "hearsay: the answer to %s came too late\n", question.c_str());
    } catch (const Error& error) {
        // The status is a header too, and --header may have left no room for it.
        if (error.name() == "bad_headers" && status != StatusCode::ok &&
            status != StatusCode::unknown)
            return send_reply(client, question, text, StatusCode::unknown);
        std::fprintf(stderr, "hearsay: the answer to %s could not be sent: %s\n", question.c_str(),
                     error.what());
    }
}

os::Job job_that_replies(Client& client, const hearsay_item& question, const std::string& command) {
    const auto output = std::make_shared<std::string>();
    os::Job job = platform::job_for_message(question);
    std::erase_if(job.environment,  // it is not told of questions
                  [](const auto& variable) { return variable.first == "HEARSAY_HOPS"; });
    platform::export_deadline(job);
    job.on_output = [output](std::string_view more) {
        return (*output += more).size() <= kPayloadSizeMax;
    };
    // Standard error is for this host's operator, and may quote a password.
    job.on_errors = [](std::string_view more) {
        std::fwrite(more.data(), 1, more.size(), stderr);
        return true;
    };
    job.on_end = [=, &client, id = std::string(question.id)](const os::JobEnd& end) {
        if (output->size() > kPayloadSizeMax)
            return send_reply(client, id, "the answer is larger than 1048576 bytes (1 MiB)",
                              StatusCode::unknown);
        const bool needs_text = output->empty() && !end.failure.empty();
        send_reply(client, id, needs_text ? command + " " + end.failure : *output,
                   platform::status_of(end));
    };
    return job;
}

// Passes the next item to the pool, or waits up to `most_ms` for something to do. With
// `ends_when_idle` it returns false instead of waiting for an idle pool.
bool serve_next(Visit& visit, ExecPool& pool, const std::string& command, int most_ms,
                bool ends_when_idle) {
    pool.advance();
    Client& client = visit.client();
    const auto item = visit.use([](Client& used) { return used.next(0); });
    if (!item) {
        if (ends_when_idle && pool.is_idle()) return false;
        std::vector<pollfd> descriptors{{client.fd(), POLLIN, 0}};
        pool.add_descriptors(descriptors);
        poll(descriptors.data(), descriptors.size(),
             platform::bounded_wait(client, earlier(most_ms, pool.wait_ms())));
    } else if (item->kind == HEARSAY_QUESTION) {
        if (!pool.add(job_that_replies(client, *item, command)))
            send_reply(client, item->id, "busy", StatusCode::unavailable);
    } else if (std::string_view(item->event) == "cancelled") {
        pool.cancel(item->id);
    }
    return true;
}

void drain_questions(Visit& visit, ExecPool& pool, const std::string& command,
                     std::chrono::milliseconds timeout) {
    const auto end = ExecPool::Clock::now() + timeout;
    Client& client = visit.client();
    // The requests end with the connection, so without it there is nothing to finish.
    client.set_reconnect(false);
    client.set_timeout(kDrainCallTimeoutMs);
    try {
        client.answer({});
    } catch (const Error&) {
        return;
    }
    if (!pool.is_idle())
        std::fputs("hearsay: finishing the open requests; a second signal stops them\n", stderr);
    try {
        while (wait_ms(end) > 0 && serve_next(visit, pool, command, wait_ms(end), true)) continue;
    } catch (const Stop&) {
        if (client.is_connected()) throw;
    }
}

}  // namespace

void answer_each(Visit& visit, const std::vector<std::string>& topics, ExecOptions options,
                 std::chrono::milliseconds drain_timeout) {
    const std::string command = printable(options.words[0]);
    const auto limit = static_cast<std::uint32_t>(options.jobs);
    options.timeout = std::chrono::hours(1);  // no question lasts longer
    ExecPool pool(std::move(options));        // from here on a signal is a Stop
    visit.use([&](Client& client) { client.answer_limited(topics, limit); });
    try {
        while (true) serve_next(visit, pool, command, -1, false);
    } catch (const Stop& stop) {
        const int signal = stop.exit_code - os::kExitBySignal;
        if (signal == SIGTERM || signal == SIGINT)
            drain_questions(visit, pool, command, drain_timeout);
        throw;
    }
}

}  // namespace hearsay::client
