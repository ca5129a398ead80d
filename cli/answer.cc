#include "cli/exec/responder.h"
#include "cli/shared/arguments.h"
#include "cli/shared/sending.h"
#include "cli/shared/visit.h"
#include "cli/verbs.h"
#include "os/process/program.h"
#include "platform/question_job.h"

namespace hearsay::client {
namespace {

struct AnswerOptions {
    std::vector<std::string> topics;
    std::vector<std::string> command;
    std::vector<std::string> headers;
    std::size_t jobs = 4;
    std::string drain_timeout = std::to_string(platform::kDrainTimeout.count()) + "s";
};

// One word may hold a whole command, as for `subscribe --exec`.
std::vector<std::string> command_words(const std::vector<std::string>& typed) {
    return typed.size() > 1 ? typed : split_words("--exec", typed.front());
}

void answer(const Globals& globals, const AnswerOptions& options) {
    const std::vector<std::string> words = command_words(options.command);
    if (const std::string why = os::why_not_run(words.front()); !why.empty())
        throw Stop{kExitUsage, why};
    const Milliseconds drain_timeout = duration_argument("--drain-timeout", options.drain_timeout);
    Visit visit(globals);
    set_headers(visit, options.headers);
    visit.client().set_reconnect();
    answer_each(visit, options.topics, {words, options.jobs}, drain_timeout);
}

}  // namespace

void add_answer(CLI::App& app, Globals& globals) {
    auto options = std::make_shared<AnswerOptions>();
    CLI::App& verb =
        *app.add_subcommand("answer", "Reply to requests with the output of a command");
    verb.add_option("TOPIC", options->topics,
                    "Topics to answer; * matches any characters, ? matches one (quote them)")
        ->required();
    verb.add_option("--exec-jobs", options->jobs, "Run at most N commands at once (default: 4)")
        ->check(CLI::Range(1, 256))
        ->type_name("N");
    add_duration(verb, "--drain-timeout", options->drain_timeout,
                 "After SIGTERM, give open requests this long to finish (default: " +
                     options->drain_timeout + ")");
    add_header_option(verb, options->headers);
    add_command(verb, "--exec", options->command,
                "Run this command for each request, without a shell. It reads the payload from "
                "standard input, and its output is the reply. Must come last")
        ->required();
    on_run(verb, options, [&globals](const AnswerOptions& chosen) { answer(globals, chosen); });
}

}  // namespace hearsay::client
