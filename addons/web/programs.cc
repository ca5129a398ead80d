#include "addons/web/programs.h"

#include <utility>

#include "api/clients.h"
#include "client/replies.h"

namespace hearsay::web {
namespace {

// About 350 KB in each answer to the page, which shows 500 rows and searches all.
constexpr std::size_t kProgramsMax = 1000;
// Every host sends its whole table each time.
constexpr std::chrono::seconds kProgramsPause{5};

Json no_programs() {
    return {{"programs", Json::array()}, {"unheard", Json::array()}, {"count", 0}};
}

// Key by key, so that `error` stays out whatever the daemon sends.
Json row_of(const api::HostClients& host, const api::Client& program) {
    return {{"label", host.label},
            {"self", host.is_self},
            {"draining", host.is_draining},
            {"kind", name_of(program.kind)},
            {"pid", program.pid},
            {"user", program.user},
            {"name", program.name},
            {"topics", program.topics},
            {"more_topics", program.more_topics},
            {"queue", program.queue},
            {"group", program.group},
            {"durable", program.durable},
            {"done", program.done},
            {"failed", program.failed},
            {"dropped", program.dropped},
            {"declined", program.declined},
            {"open", program.open},
            {"lag", seconds_json(program.lag)},
            {"latency", seconds_json(program.latency)},
            {"problem", program.problem},
            {"cause", program.cause},
            {"cause_age", seconds_json(program.cause_age)},
            {"ended", program.has_ended}};
}

Json list_of(const api::Clients& all) {
    Json list = no_programs();
    Json& rows = list["programs"];
    for (const bool has_problem : {true, false})
        for (const api::HostClients& host : all.hosts)
            for (const auto* const programs : {&host.clients, &host.callers})
                for (const api::Client& program : *programs)
                    if (program.problem.empty() != has_problem && rows.size() < kProgramsMax)
                        rows.push_back(row_of(host, program));
    std::uint64_t count = 0;
    for (const api::HostClients& host : all.hosts) {
        count += host.clients.size() + host.callers.size() + host.omitted;
        if (host.status != "ok")
            list["unheard"].push_back(
                {{"id", host.id}, {"label", host.label}, {"status", host.status}});
    }
    list["count"] = count;
    return list;
}

}  // namespace

Json ProgramList::json(const std::string& socket, Json& unknown) {
    if (!inquiry_)
        inquiry_.emplace(socket, std::vector{client::operation_member<api::Clients>()},
                         kProgramsPause);
    if (const auto replies = inquiry_->look()) take(replies->front());
    if (!inquiry_->is_current()) {
        unknown["programs"] = "the hosts have not answered yet";
        return no_programs();
    }
    if (!problem_.empty()) unknown["programs"] = problem_;
    return list_;
}

void ProgramList::take(const std::string& reply) {
    list_ = no_programs();
    if (const auto why = refusal_in(reply)) {
        problem_ = *why;
        return;
    }
    problem_ = "the reply of hearsayd cannot be read";  // if the next line throws
    const auto all = client::read_reply<api::Clients>(reply);
    problem_ = all.warnings.empty() ? "" : all.warnings.front();
    if (!all.is_complete) problem_ = "this host has not caught up, so hosts may be missing";
    list_ = list_of(all);
}

}  // namespace hearsay::web
