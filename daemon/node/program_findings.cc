#include "daemon/node/program_findings.h"

#include <algorithm>
#include <array>

#include "config/text/hint.h"
#include "daemon/messaging/hosts/labels.h"

namespace hearsay::host {
namespace {

// Of one kind of problem. A gateway may have thousands of slow channels.
constexpr std::size_t kProgramsNamed = 3;

// The problems of api::Client, each with its finding. Long jobs and nightly consumers can have the
// last two, so their codes have no prefix that `check --programs` or another alert looks for.
constexpr std::array<std::pair<std::string_view, std::string_view>, 5> kProblemCodes{{
    {"failing", "program_failing"},
    {"dropping", "program_dropping"},
    {"behind", "program_behind"},
    {"stuck", "stalled_program"},
    {"absent", "stalled_subscription"},
}};

// "the responder prices (pid 4121, user shop) on price/*"
std::string program_text(const api::Client& client) {
    if (client.problem == "absent")
        return "the durable subscription " + client.durable + " (user " + client.user + ") on " +
               some_of(client.topics);
    std::string text = std::string("the ") + name_of(client.kind);
    if (!client.name.empty()) text += ' ' + client.name;
    text += " (pid " + std::to_string(client.pid) + ", user " + client.user +
            (client.has_ended ? ", ended)" : ")");
    if (!client.queue.empty()) return text + " of the queue " + client.queue;
    if (!client.group.empty()) return text + " of the group " + client.group;
    return text + " on " + some_of(client.topics);
}

std::string trouble_text(const api::Client& client) {
    if (client.problem == "behind") return "has been behind for " + rounded(client.lag);
    if (client.problem == "stuck")
        return "finishes nothing, while " + std::to_string(client.waiting) +
               (client.kind == api::ClientKind::worker ? " jobs" : " requests") +
               " wait; its oldest is open for " + rounded(client.lag) +
               (client.kind == api::ClientKind::worker && client.cause == "timeout"
                    ? ". A job that has timed out keeps its place until the worker confirms or "
                      "releases it"
                    : "");
    if (client.problem == "absent")
        return client.dropped > 0
                   ? "has no program, and " + std::to_string(client.dropped) +
                         " of its messages have expired or exceeded api.backlog"
                   : "has no program, and a message that has waited for " + rounded(client.lag) +
                         " has less than half of its lifetime left";
    if (client.problem == "dropping")
        return client.kind == api::ClientKind::subscriber
                   ? "has lost " + std::to_string(client.dropped) + " messages"
                   : "was too busy for " + std::to_string(client.dropped) + " requests";
    return "has failed " + std::to_string(client.failed) + " of " +
           std::to_string(client.done + client.declined + client.failed) +
           (client.kind == api::ClientKind::worker ? " attempts" : " requests") +
           ", and most of the latest (" + client.cause + ")";
}

// A loss or a broken service makes `check` warn. The other problems of programs are advice.
bool has_lost_work(const api::Client& client) {
    return client.problem == "dropping" || (client.problem == "absent" && client.dropped > 0) ||
           (client.problem == "failing" && client.kind == api::ClientKind::responder);
}

Finding program_finding(std::string_view code, const api::Client& client) {
    Finding finding{code,
                    Severity::notice,
                    program_text(client) + ' ' + trouble_text(client),
                    {"hearsay clients --local --problems"},
                    !has_lost_work(client)};
    if (client.problem == "absent")
        finding.commands.push_back("hearsay unsubscribe " + client.durable +
                                   "   # as that user or root, to delete it");
    return finding;
}

}  // namespace

std::vector<Finding> find_program_problems(std::vector<api::Client> clients) {
    // Only a few are named, and a loss must be among them.
    std::stable_partition(clients.begin(), clients.end(), has_lost_work);
    std::vector<Finding> findings;
    for (const auto& [problem, code] : kProblemCodes) {
        std::size_t count = 0;
        for (const api::Client& client : clients)
            if (client.problem == problem && ++count <= kProgramsNamed)
                findings.push_back(program_finding(code, client));
        if (count > kProgramsNamed)
            findings.back().text +=
                "; likewise " + std::to_string(count - kProgramsNamed) + " more";
    }
    return findings;
}

Finding draining_finding() {
    return {"draining",
            Severity::notice,
            "this host is draining, so it leaves jobs, requests and duties to others",
            {config::hint::sudo() + "hearsay drain --undo   # to put it back to work"},
            true};
}

}  // namespace hearsay::host
