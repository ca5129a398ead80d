#include "daemon/node/program_findings.h"

#include <algorithm>

#include "config/text/hint.h"
#include "daemon/messaging/hosts/labels.h"

namespace hearsay::host {
namespace {

// Of one kind of problem. A gateway may have thousands of slow channels.
constexpr std::size_t kProgramsNamed = 3;

// "the responder prices (pid 4121, user shop) on price/*"
std::string program_text(const api::Client& client) {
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
    if (client.problem == "dropping")
        return client.kind == api::ClientKind::subscriber
                   ? "has lost " + std::to_string(client.dropped) + " messages"
                   : "was too busy for " + std::to_string(client.dropped) + " requests";
    return "has failed " + std::to_string(client.failed) + " of " +
           std::to_string(client.done + client.failed) +
           (client.kind == api::ClientKind::worker ? " attempts" : " requests") +
           ", and most of the latest (" + client.cause + ")";
}

}  // namespace

std::vector<Finding> find_program_problems(const std::vector<api::Client>& clients) {
    std::vector<Finding> findings;
    for (const std::string_view code : {"program_failing", "program_dropping", "program_behind"}) {
        std::size_t count = 0;
        for (const api::Client& client : clients)
            if (code.ends_with(client.problem) && ++count <= kProgramsNamed)
                findings.push_back({code,
                                    Severity::notice,
                                    program_text(client) + ' ' + trouble_text(client),
                                    {"hearsay clients --local --problems"},
                                    true});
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
